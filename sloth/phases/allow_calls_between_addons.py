"""Updates the NetworkPolicies of the addons that another addon calls, and changes nothing else in the called addons."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.definition import get_addon_namespace
from sloth.addon_manager.manifest_source_protocols import Fetcher, Object, Say, ServiceCalls
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application, get_database_name, has_own_database
from sloth.applications.build_network_policies import is_isolation_policy, read_caller_namespaces, with_callers
from sloth.applications.complete_network_policies import read_service_references
from sloth.applications.deploy_lock_and_history_store import lock_application
from sloth.applications.find_cross_namespace_calls import find_revision_references
from sloth.applications.read_and_apply_revisions import Revisions
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRequest
from sloth.model.spec import AddonSpec
from sloth.phases.find_control_plane_node import build_api_request, find_working_server

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal


@dataclass(frozen=True)
class PolicyEdit:
    """The namespaces that gain and lose access through one NetworkPolicy of an installed addon."""

    entry: AddonSpec
    policy: str
    gained: frozenset[str]
    lost: frozenset[str]


def find_policy_edits(
    callers: Sequence[AddonSpec], cluster: Cluster, fetcher: Fetcher
) -> Generator[PhaseRequest, Any, list[PolicyEdit]]:
    """Find the edits that other addons' NetworkPolicies need to match the calls that `callers` make.

    `callers` are the addons that the run applies or removes.
    """
    entries = [each for each in cluster.spec.addons if each.enabled]
    names = {each.name for each in callers}
    # A deploy deletes no secret variable, so the application may still make a call that this checkout lacks.
    settled = {get_addon_namespace(each) for each in callers if not each.is_deploy}

    def find_lost(namespaces: set[str], policy: Object) -> set[str]:
        if lost := namespaces & settled:  # another entry of the same namespace may make the same call
            others = read_service_references(entries, fetcher)
            lost -= others.list_callers(policy) | others.unknown
        return lost

    changing = [each for each in entries if each.name in names]
    return (
        yield from _compare_policies_with_calls(names, cluster, lambda _: read_service_references(changing, fetcher), find_lost)
    )


def allow_earlier_calls(
    entry: AddonSpec, read_objects: Callable[[Client], Sequence[Object]], cluster: Cluster, seal: Seal
) -> Generator[PhaseRequest, Any, None]:
    """Allow the calls of the revision to which an application rolls back. The next `up` follows the spec again."""

    def read(client: Client) -> ServiceCalls:
        return find_revision_references(entry.namespace, read_objects(client))

    edits = yield from _compare_policies_with_calls({entry.name}, cluster, read, lambda *_: set())
    yield from allow_callers(edits, cluster, seal)


def _compare_policies_with_calls(
    names: set[str], cluster: Cluster, read: Callable[[Client], ServiceCalls], find_lost: Callable[[set[str], Object], set[str]]
) -> Generator[PhaseRequest, Any, list[PolicyEdit]]:
    """Compare the other entries' NetworkPolicies with the calls that `read` returns, and list the edits.

    Among a policy's callers that `read` does not show, `find_lost` chooses the namespaces that lose access.
    """
    callees = [each for each in cluster.spec.addons if each.enabled and each.is_isolated and each.name in cluster.record.addons]
    callees = [each for each in callees if names - {each.name}]
    if not callees:
        return []

    def work(client: Client, _: Say) -> list[PolicyEdit]:
        calls = read(client)
        policies = [(each, each.name) for each in callees if each.name != get_database_name(each)]
        policies += [(each, get_database_name(each)) for each in callees if has_own_database(each)]
        found = client.look_up([(client.resource("networkpolicies"), each.namespace, name) for each, name in policies])
        edits = []
        for (entry, name), live in zip(policies, found, strict=True):
            if live and is_isolation_policy(live):
                shown, present = calls.list_callers(live), read_caller_namespaces(live)
                edits.append(PolicyEdit(entry, name, frozenset(shown - present), frozenset(find_lost(present - shown, live))))
        return edits

    edits: list[PolicyEdit] = yield build_api_request(
        "read the callers of applications", find_working_server(cluster), cluster, work, changes=False
    )
    return edits


def allow_callers(edits: Collection[PolicyEdit], cluster: Cluster, seal: Seal) -> Generator[PhaseRequest, Any, None]:
    """Open the NetworkPolicies to the namespaces that gain access.

    This runs before the calling addon is deployed, because its migration or health check may need the access.
    """
    for edit in (each for each in edits if each.gained):
        title = f"let {', '.join(sorted(edit.gained))} connect to {edit.policy}"
        yield build_api_request(
            title, find_working_server(cluster), cluster, partial(_apply_policy_edit, replace(edit, lost=frozenset()), seal)
        )


def block_callers(edits: Collection[PolicyEdit], cluster: Cluster, seal: Seal) -> Generator[PhaseRequest, Any, None]:
    """Close the NetworkPolicies to the namespaces that lose access.

    This runs after the calling addon is deployed, because its old version may still need the access.
    """
    for edit in (each for each in edits if each.lost):
        title = f"close {edit.policy} to {', '.join(sorted(edit.lost))}"
        yield build_api_request(title, find_working_server(cluster), cluster, partial(_apply_policy_edit, edit, seal))


def _apply_policy_edit(edit: PolicyEdit, seal: Seal, client: Client, say: Say) -> bool:
    app = Application.from_entry(edit.entry)
    with lock_application(app, client, say):
        revisions = Revisions(app, client, seal)
        objects = revisions.read(revisions.complete[0]) if revisions.complete else []
        for index, item in enumerate(objects):
            if is_isolation_policy(item) and name_of(item) == edit.policy:
                objects[index] = with_callers(item, (read_caller_namespaces(item) | edit.gained) - edit.lost)
                revisions.make_version(objects, app.name, Consent(), say, stores=False).apply_some([objects[index]])
                return True
    return False
