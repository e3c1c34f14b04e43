"""Installs Debian packages on a host."""

from __future__ import annotations

from collections.abc import Mapping

from sloth.model.step import Do
from sloth.node_setup.inventory import LIST
from sloth.node_setup.text import HOSTING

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
        hint="apt-get update",
    )
