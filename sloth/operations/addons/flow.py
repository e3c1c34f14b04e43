"""The flows of `sloth addons`. `sloth up` installs addons with the same phase as `addons apply`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from sloth.addon_manager.removal import RemovalPreview
from sloth.addon_manager.rollback_target import Target
from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.model.addon_plan import AddonPlan
from sloth.model.phase_and_request_types import Phase
from sloth.model.spec import AddonSpec
from sloth.operations.addons.phase_compare import CompareAddons
from sloth.operations.addons.phase_history_and_rollback import FindRollbackTarget, ListRevisions, RollBack
from sloth.operations.addons.phase_remove import DescribeRemoval, RemoveAddon
from sloth.phases.addons.apply import Addons, DomainOwners
from sloth.phases.discovery import api_phases, connect_phases
from sloth.phases.find_machines import Survey
from sloth.phases.gather_node_facts import Inspect
from sloth.phases.hosts.unpin_images import UnpinImages
from sloth.phases.injected_tools import Tools
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.phases.prepare_hosts_for_kubernetes import Prepare


def compare_phases(tools: Tools, names: Collection[str], report: Callable[[AddonPlan], None]) -> list[Phase]:
    """Return the phases that compare addons with the cluster and pass each plan to `report`. They change nothing."""
    # The pod network's MTU depends on the links of all nodes.
    return [
        *(tools.reach or [*connect_phases(tools), Inspect(tools.distribution, lenient=True)]),
        CompareAddons(names, report, tools.fetcher),
    ]


def apply_phases(tools: Tools, names: Collection[str], *asking: Phase) -> list[Phase]:
    """Return the phases that bring the images to all nodes and install the addons. `asking` runs before the first change."""
    addons = Addons(tools.seal, tools.fetcher, names, insist=True)
    return [*_prepare_node_phases(tools, *asking), addons, DomainOwners(), UnpinImages(tools.distribution)]


def deploy_phases(tools: Tools, names: Collection[str], *asking: Phase) -> list[Phase]:
    """Return the phases that deploy applications. They change no node."""
    return [*api_phases(tools, checked=True), *asking, Addons(tools.seal, tools.fetcher, names, insist=True), DomainOwners()]


def _prepare_node_phases(tools: Tools, *asking: Phase) -> list[Phase]:
    """Return the phases that connect to the reachable nodes and bring all images to those nodes."""
    if tools.reach:
        return [*tools.reach, *asking]
    return [
        Survey(keeps_stopped=True),
        Connect(tools.login_for, rotate=False),
        Inspect(tools.distribution, skips_silent=True),
        SelectNodeVersions(),
        *asking,
        Prepare(tools.distribution),
    ]


def history_phases(tools: Tools, name: str, report: Callable[[list[dict[str, Any]]], None]) -> list[Phase]:
    """Return the phases that list an addon's revisions. They change nothing."""
    return [*api_phases(tools, checked=True), ListRevisions(name, report)]


def rollback_target_phases(
    tools: Tools, spec: AddonSpec, number: int, report: Callable[[Mapping[str, Any]], None], *, secrets: bool = False
) -> list[Phase]:
    """Return the phases that find the target revision of a rollback. They change nothing."""
    assert tools.seal  # noqa: S101  every run has one
    return [*api_phases(tools, checked=True), FindRollbackTarget(spec, number, report, tools.seal, secrets)]


def rollback_phases(tools: Tools, spec: AddonSpec, target: Target, *, secrets: bool = False) -> list[Phase]:
    """Return the phases that bring the images of an earlier revision to all nodes and install that revision."""
    assert tools.seal  # noqa: S101  every run has one
    if spec.use:
        return [*api_phases(tools, checked=True), RollBack(spec, target, tools.seal, secrets), DomainOwners()]
    return [*_prepare_node_phases(tools), RollBack(spec, target, tools.seal), UnpinImages(tools.distribution)]


def removal_preview_phases(
    tools: Tools, name: str, kinds: Collection[str], report: Callable[[RemovalPreview], None], *, hooks: bool
) -> list[Phase]:
    """Return read-only phases that find the hooks an addon's removal would run, and the objects it would delete or keep."""
    return [*api_phases(tools, checked=True), DescribeRemoval(name, kinds, hooks, report)]


def removal_phases(tools: Tools, name: str, kinds: Collection[str], *, hooks: bool = True) -> list[Phase]:
    """Return the phases that delete an addon's objects, and the custom `kinds` with all their objects."""
    return [*api_phases(tools, checked=True), RemoveAddon(tools, name, kinds, hooks), DomainOwners()]
