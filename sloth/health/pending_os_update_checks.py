"""Rules for waiting security updates and reboots. `sloth health` shows them, but they do not count for its exit code."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from sloth.health.finding_constructors import healthy, unknown, warning
from sloth.health.rule_input_types import View
from sloth.model.finding import Finding
from sloth.model.os_updates import Updates
from sloth.model.text_formatting import pluralize

AREA = "updates"
STALE_DAYS = 7
_SHOWN = 5  # packages
_PREVIEW = "sloth nodes update --dry-run"


def check_updates(view: View) -> Iterator[Finding]:
    """Report each node's pending security updates and reboots. Old package lists can show updates, but not rule them out."""
    for name in view.names:
        if not view.answered(name):
            yield unknown(AREA, name, "not read: the node is unreachable", f"sloth ssh {name}")
            continue
        updates = Updates.read(view.fact(name))
        found = [*_check_pending_updates(name, updates), *_check_package_lists(name, updates)]
        others = f"; {pluralize(len(updates.packages), 'other update')} available" if updates.packages else ""
        yield from found or [healthy(AREA, name, f"no security update and no reboot waits{others}")]


def _check_pending_updates(name: str, updates: Updates) -> Iterator[Finding]:
    installable = [package for package in updates.security if package in updates.packages]
    kept = [package for package in updates.security if package in updates.kept]
    if installable:
        yield warning(AREA, name, _describe_updates(installable, "waiting"), _PREVIEW, code="updates-waiting")
    if kept:
        yield warning(
            AREA, name, _describe_updates(kept, "kept back"), f"sloth ssh {name} -- apt-mark showhold", code="updates-held"
        )
    if updates.reboot:
        yield warning(AREA, name, f"it needs a reboot: {updates.reboot}", _PREVIEW, code="reboot-needed")


def _check_package_lists(name: str, updates: Updates) -> Iterator[Finding]:
    if updates.unfinished:
        yield unknown(AREA, name, "an installation of packages runs, or was interrupted", f"sloth ssh {name} -- dpkg --audit")
    elif updates.error:
        yield unknown(AREA, name, updates.error, _PREVIEW)
    elif updates.age is None:
        yield unknown(AREA, name, "cannot read the age of its package lists", _PREVIEW)
    elif updates.age > STALE_DAYS * 86400:
        yield unknown(AREA, name, f"its package lists are {updates.age // 86400} days old", _PREVIEW)


def _describe_updates(packages: Sequence[str], state: str) -> str:
    more = f" and {len(packages) - _SHOWN} more" if len(packages) > _SHOWN else ""
    return f"{pluralize(len(packages), 'security update')} {state}: {', '.join(packages[:_SHOWN])}{more}"
