"""The flows of `sloth addons`. `sloth up` installs addons with the same phase as `apply`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from sloth.catalogue.removal import RemovalPreview
from sloth.catalogue.rollback_target import Target
from sloth.cluster.versions import Versions
from sloth.model.addon_plan import AddonPlan
from sloth.model.phase import Phase
from sloth.model.spec import AddonSpec
from sloth.operations.addons.phase_compare import CompareAddons
from sloth.operations.addons.phase_remove import DescribeRemoval, RemoveAddon
from sloth.operations.addons.phase_versions import FindPrevious, ListRevisions, RollBack
from sloth.phases.addons import Addons, DomainOwners
from sloth.phases.connect import Connect
from sloth.phases.inspect import Inspect
from sloth.phases.looks import api_phases, connect_phases
from sloth.phases.prepare import Prepare
from sloth.phases.survey import Survey
from sloth.phases.tools import Tools
from sloth.phases.unpin_images import UnpinImages


def compare(tools: Tools, names: Collection[str], report: Callable[[AddonPlan], None]) -> list[Phase]:
    """Compare addons with the cluster; each plan goes to `report`. Changes nothing."""
    # The pod network's MTU depends on the links of all nodes.
    return [
        *(tools.reach or [*connect_phases(tools), Inspect(tools.distribution, lenient=True)]),
        CompareAddons(names, report, tools.fetcher),
    ]


def apply(tools: Tools, names: Collection[str], *asking: Phase) -> list[Phase]:
    """Bring the images to all nodes, then install. `asking` comes before the first change."""
    addons = Addons(tools.seal, tools.fetcher, names, insist=True)
    return [*_prepared(tools, *asking), addons, DomainOwners(), UnpinImages(tools.distribution)]


def deploy(tools: Tools, names: Collection[str], *asking: Phase) -> list[Phase]:
    """Like `apply`, for applications: no node is changed."""
    return [*api_phases(tools, checked=True), *asking, Addons(tools.seal, tools.fetcher, names, insist=True), DomainOwners()]


def _prepared(tools: Tools, *asking: Phase) -> list[Phase]:
    """The nodes that answer, with all images."""
    if tools.reach:
        return [*tools.reach, *asking]
    return [
        Survey(keeps_stopped=True),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, skips_silent=True),
        Versions(),
        *asking,
        Prepare(tools.distribution),
    ]


def list_history(tools: Tools, name: str, report: Callable[[list[dict[str, Any]]], None]) -> list[Phase]:
    """List an addon's revisions. Changes nothing."""
    return [*api_phases(tools, checked=True), ListRevisions(name, report)]


def find_previous(
    tools: Tools, spec: AddonSpec, number: int, report: Callable[[Mapping[str, Any]], None], *, secrets: bool = False
) -> list[Phase]:
    """Find the state that a rollback leads to. Changes nothing."""
    assert tools.seal  # noqa: S101  every run has one
    return [*api_phases(tools, checked=True), FindPrevious(spec, number, report, tools.seal, secrets)]


def rollback(tools: Tools, spec: AddonSpec, target: Target, *, secrets: bool = False) -> list[Phase]:
    """Bring the images of an earlier state to all nodes, then install it."""
    assert tools.seal  # noqa: S101  every run has one
    if spec.use:
        return [*api_phases(tools, checked=True), RollBack(spec, target, tools.seal, secrets), DomainOwners()]
    return [*_prepared(tools), RollBack(spec, target, tools.seal), UnpinImages(tools.distribution)]


def describe_removal(
    tools: Tools, name: str, kinds: Collection[str], report: Callable[[RemovalPreview], None], *, hooks: bool
) -> list[Phase]:
    """Find the hooks that a removal runs, what it destroys and what it keeps. Changes nothing."""
    return [*api_phases(tools, checked=True), DescribeRemoval(name, kinds, hooks, report)]


def remove(tools: Tools, name: str, kinds: Collection[str], *, hooks: bool = True) -> list[Phase]:
    """Delete an addon's objects, and these custom kinds with all of theirs."""
    return [*api_phases(tools, checked=True), RemoveAddon(tools, name, kinds, hooks), DomainOwners()]
