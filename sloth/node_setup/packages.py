"""Installs Debian packages on a host."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from shlex import join, quote

from sloth.model.node_step_types import Do
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.track_and_undo_host_changes import LIST

BEGUN = "/var/lib/sloth/packages.begun"  # names the packages of an installation until it is finished


def install_packages(title: str, tools: Mapping[str, str], *, more: str = "") -> Do:
    """Install the packages of missing `tools` (command -> package), and those that the shell text `more` prints."""
    pairs = " ".join(f"{command}:{package}" for command, package in tools.items())
    missing = f'for tool in {pairs}; do command -v "${{tool%:*}}" >/dev/null || echo "${{tool#*:}}"; done'
    missing = f"{{ {missing}; {more}; }}" if more else missing
    return Do(
        title=title,
        unless=f"! {missing} | grep -q . && [ ! -e {BEGUN} ]",
        run=f"missing=$({missing} | xargs)\n{HOSTING.text('install-packages.sh', LIST=LIST, BEGUN=BEGUN)}",
        timeout=1800.0,  # unattended-upgrades may hold the lock for long after a first boot
        downloads=True,
        hint="apt-get update",
    )


def install_named_packages(names: Sequence[str], folder: str) -> Do:
    """Install those of the user's packages that are missing, and note what was added in `folder`/packages."""
    begun = f"{folder}/packages.begun"
    present = "dpkg-query -W -f '${db:Status-Status},${Package},${Provides},\\n' | sed -n 's/^installed//p' | tr , ' '"
    missing = f'all=$({present}); for name in {join(names)}; do case $all in *" $name "*) ;; *) echo "$name" ;; esac; done'
    # apt-get would take an unknown name with `.` or `+` for a pattern, and dpkg would ask about a file that exists.
    options = 'APT::Cmd::Pattern-Only "true"; Dpkg::Options { "--force-confold"; };'
    lines = [
        f"echo {quote(options)} >{folder}/apt.conf && export APT_CONFIG={folder}/apt.conf",
        f"missing=$({{ {missing}; }} | xargs)",
        HOSTING.text("install-packages.sh", LIST=f"{folder}/packages", BEGUN=begun),
    ]
    return Do(
        title=f"install {', '.join(names)}",
        unless=f"! {{ {missing}; }} | grep -q . && [ ! -e {begun} ]",
        run="\n".join(lines),
        timeout=1800.0,
        downloads=True,
        hint=f"apt-cache policy {join(names)}",
    )
