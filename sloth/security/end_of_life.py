"""Finds component versions that no longer get security fixes, or soon will not."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import date, timedelta

from sloth.model.kubernetes_version_rules import parse_version_numbers
from sloth.security.finding_types import NotChecked, ScanFinding
from sloth.security.list_software_versions import Component
from sloth.versions.load_release_data import version_data

_NOTICE = timedelta(days=90)


def check_end_of_life(components: Iterable[Component], today: date) -> Iterator[ScanFinding | NotChecked]:
    """Report the components whose support has ended or ends soon.

    A release older than all listed ones ended before the oldest.
    """
    support = version_data().support
    releases = {(each.name, ".".join(each.version.split(".")[:2])): each for each in components if each.name in support}
    for (name, release), component in releases.items():
        ends = support[name]
        oldest = min(ends, key=parse_version_numbers)
        end = ends.get(release) or (ends[oldest] if parse_version_numbers(release) < parse_version_numbers(oldest) else "")
        if not end:
            yield NotChecked("support", f"this sloth knows no end of support for {name} {release}", failed=False)
        elif date.fromisoformat(end) < today + _NOTICE:
            ended = date.fromisoformat(end) < today
            yield ScanFinding(
                check="support/ended" if ended else "support/ends-soon",
                severity="high" if ended else "low",
                title=f"A version {'gets no more' if ended else 'will soon get no more'} security fixes",
                subject=f"{name} {release}",
                detail=f"its project's support {'ended' if ended else 'ends'} {'on' if release in ends else 'before'} {end}",
                mend=f"Upgrade: {component.how}. If a vendor supports it for longer, add an exception.",
            )
