"""The timer with which a node keeps its own history of disks, memory, CPU, containers and requests."""

from __future__ import annotations

import shlex

from sloth.model.node_step_types import Ask, Do, Put, Step
from sloth.node_setup.file_templates import HOSTING

FOLDER = "/var/lib/sloth/history"
SCRIPT = "/usr/local/lib/sloth/history"
TIMER = "sloth-history.timer"
_UNITS = "/etc/systemd/system"


def history_steps() -> list[Step]:
    """Return the steps that install the history timer, which are the same for every distribution.

    Nothing else is restarted, and systemd reloads only if it has read the old units.
    """
    reload = f"! systemctl is-active -q {TIMER} || systemctl daemon-reload"
    return [
        Put(path=SCRIPT, content=HOSTING.text("history.sh"), mode=0o755),
        Put(path=f"{_UNITS}/sloth-history.service", content=HOSTING.text("sloth-history.service", SCRIPT=SCRIPT), then=reload),
        Put(path=f"{_UNITS}/{TIMER}", content=HOSTING.text(TIMER), then=reload),
        Do(
            title="keep a history of disks, memory and CPU (40 MiB at most)",
            unless=f"systemctl is-enabled -q {TIMER} 2>/dev/null && systemctl is-active -q {TIMER}",
            run=f"systemctl enable -q --no-reload {TIMER} && systemctl start --no-block {TIMER}",
            hint=f"systemctl status {TIMER}",
        ),
    ]


def ask_history(seconds: int, folder: str = FOLDER) -> Ask:
    """Return a step that reads the last `seconds` of history for `sloth.analytics.parse_usage_history`.

    Containers are included only for a span of more than a day.
    """
    return Ask(title="read the history", run=HOSTING.text("read-history.sh", FOLDER=folder, SPAN=str(seconds)), timeout=30.0)


def ask_samples(file: str, span: int, step: int, namespace: str, *, most_bytes: int) -> Ask:
    """Return a step that reads one file for `sloth.analytics.resample_usage_for_graphs`.

    Beyond `most_bytes`, the oldest lines are omitted.
    """
    script = HOSTING.text(
        "read-samples.sh",
        FOLDER=FOLDER,
        FILES=f"pods {file}" if file in ("nodes", "traffic") else file,  # restarts are noted with the pods
        SPAN=str(span),
        STEP=str(step),
        NAMESPACE=shlex.quote(namespace),
        BYTES=str(most_bytes),
    )
    return Ask(title="read the history", run=script, timeout=30.0)
