"""Steps that list, download and install updates of a host's Debian packages."""

from __future__ import annotations

from shlex import quote

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, Put, Script, run_step
from sloth.model.os_updates import Updates
from sloth.model.timeout_factor import SHELL_FACTOR
from sloth.node_setup.file_templates import HOSTING

UNIT = "sloth-update"
# Touched when every source has answered. `down` removes the folder, and the dot keeps it from counting as a stage's stamp.
REFRESHED = "/var/lib/sloth/stamps/.package-lists"
_FOLDER = "/run/sloth-update"


def build_updates_query(seconds: int) -> str:
    """Return shell text that prints the facts for `Updates.read`, or as many as it finds in that time. It never fails."""
    script = _prepend_shell_functions(HOSTING.text("update-list.sh", REFRESHED=REFRESHED))
    return f"command timeout $(({seconds} * {SHELL_FACTOR})) sh -c {quote(script)} </dev/null 2>/dev/null || true\n"


def list_updates() -> Script[Updates]:
    """Read the pending updates, according to the package lists that the host already has."""
    result = yield from run_step(Ask(title="list updates", run=build_updates_query(240), timeout=300.0))
    return Updates.read(Facts.parse(result.out))


def refresh_package_lists() -> Do:
    """Fetch the package lists. A source that fails is an error, unless dpkg's unfinished work may be the cause."""
    refresh = "when_unlocked apt-get -q -o Acquire::Retries=3 -o APT::Update::Error-Mode=any update"
    run = f"if {refresh}; then install -D -m 0644 /dev/null {REFRESHED}; else is_unfinished; fi"
    return Do(
        title="refresh the package lists",
        run=_prepend_shell_functions(run),
        timeout=1200.0,
        downloads=True,
        hint="apt-get update",
    )


def download_updates() -> Do:
    """Return the step that downloads the pending updates into apt's cache."""
    run = _prepend_shell_functions("when_unlocked apt_get --download-only --with-new-pkgs upgrade")
    return Do(
        title="download updates", run=run, timeout=3600.0, downloads=True, hint="apt-get --simulate --with-new-pkgs upgrade"
    )


def install_updates() -> Script[Updates]:
    """Install the updates, remove old kernels, and return the updates that are still pending."""
    install = _prepend_shell_functions(HOSTING.text("update-kernels.sh") + HOSTING.text("update-install.sh", FOLDER=_FOLDER))
    start = _prepend_shell_functions(HOSTING.text("update-start.sh", FOLDER=_FOLDER, UNIT=UNIT))
    show_log = "tail -n 30 /var/log/dpkg.log"
    yield [
        Put(path=f"{_FOLDER}/install", content=install),
        Do(title="install updates", run=start, timeout=3600.0, hint=show_log, diagnose=show_log),
    ]
    return (yield from list_updates())


def _prepend_shell_functions(script: str) -> str:
    return HOSTING.text("update-common.sh", UNIT=UNIT) + script
