"""Defines the paths of the systemd timer for scheduled backups, and the step that removes the timer."""

from __future__ import annotations

from sloth.model.node_step_types import Do

UNITS = "/etc/systemd/system"


OWN = "/etc/sloth/backup"  # certificate, signing key, how to send: 0700


SEND = f"{OWN}/send"


CURL = f"{OWN}/place.curl"


PRUNE = f"{OWN}/prune"


LEDGER = "/var/lib/sloth/backup/ledger"  # the backups that prune.sh may delete


UNIT = "sloth-backup"


WAL_UNIT = f"{UNIT}-wal"


def remove_timer() -> Do:
    """Return the step that removes the timer, the upload script and the upload credentials, if these files exist."""
    units = f"{UNITS}/{UNIT}.timer {UNITS}/{UNIT}.service"
    files = f"{units} {SEND} {CURL} {PRUNE} {PRUNE}.jq {LEDGER}"
    return Do(
        title="remove the schedule",
        unless=f"! ls {units} {SEND} {CURL} 2>/dev/null | grep -q .",
        run=f"systemctl disable -q --now {UNIT}.timer 2>/dev/null; rm -rf {files} && systemctl daemon-reload",
    )
