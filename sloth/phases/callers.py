"""Edits the NetworkPolicies of the entries that an addon calls, without applying anything else of those entries."""

from __future__ import annotations

from collections.abc import Callable, Collection, Generator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any

from sloth.applications.application import Application, has_own_database, name_database
from sloth.applications.calls import find_revision_calls
from sloth.applications.isolation import read_calls
from sloth.applications.journal import lock_application
from sloth.applications.network_policy import is_own_policy, read_callers, with_callers
from sloth.applications.revisions import Revisions
from sloth.catalogue.consent import Consent
from sloth.catalogue.folder import name_namespace
from sloth.catalogue.placement import name_of
from sloth.catalogue.source import Calls, Fetcher, Object, Say
from sloth.model.cluster import Cluster
from sloth.model.phase import Order
from sloth.model.spec import AddonSpec
from sloth.phases.server import api_order, working_server

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.applying.redact_secrets import Seal


@dataclass(frozen=True)
class Edit:
    """The namespaces that gain and lose access through one policy of an installed entry."""

    entry: AddonSpec
    policy: str
    gained: frozenset[str]
    lost: frozenset[str]


def find_edits(callers: Sequence[AddonSpec], cluster: Cluster, fetcher: Fetcher) -> Generator[Order, Any, list[Edit]]:
    """Compare the policies of other entries with the calls of these entries, which the run applies or removes."""
    entries = [each for each in cluster.spec.addons if each.enabled]
    names = {each.name for each in callers}
    # A deploy deletes no secret variable, so the application may still make a call that this checkout lacks.
    settled = {name_namespace(each) for each in callers if not each.is_deploy}

    def find_lost(namespaces: set[str], policy: Object) -> set[str]:
        if lost := namespaces & settled:  # another entry of the same namespace may make the same call
            others = read_calls(entries, fetcher)
            lost -= others.list_callers(policy) | others.unknown
        return lost

    changing = [each for each in entries if each.name in names]
    return (yield from _compare(names, cluster, lambda _: read_calls(changing, fetcher), find_lost))


def allow_earlier_calls(
    entry: AddonSpec, read_objects: Callable[[Client], Sequence[Object]], cluster: Cluster, seal: Seal
) -> Generator[Order, Any, None]:
    """Allow the calls of the revision to which an application rolls back. The next `up` follows the spec again."""

    def read(client: Client) -> Calls:
        return find_revision_calls(entry.namespace, read_objects(client))

    edits = yield from _compare({entry.name}, cluster, read, lambda *_: set())
    yield from allow_callers(edits, cluster, seal)


def _compare(
    names: set[str], cluster: Cluster, read: Callable[[Client], Calls], find_lost: Callable[[set[str], Object], set[str]]
) -> Generator[Order, Any, list[Edit]]:
    """Compare the other entries' NetworkPolicies with the calls that `read` returns, and list the edits.

    Among a policy's callers that `read` does not show, `find_lost` chooses the namespaces that lose access.
    """
    callees = [each for each in cluster.spec.addons if each.enabled and each.is_isolated and each.name in cluster.record.addons]
    callees = [each for each in callees if names - {each.name}]
    if not callees:
        return []

    def work(client: Client, _: Say) -> list[Edit]:
        calls = read(client)
        policies = [(each, each.name) for each in callees if each.name != name_database(each)]
        policies += [(each, name_database(each)) for each in callees if has_own_database(each)]
        found = client.look_up([(client.resource("networkpolicies"), each.namespace, name) for each, name in policies])
        edits = []
        for (entry, name), live in zip(policies, found, strict=True):
            if live and is_own_policy(live):
                shown, present = calls.list_callers(live), read_callers(live)
                edits.append(Edit(entry, name, frozenset(shown - present), frozenset(find_lost(present - shown, live))))
        return edits

    edits: list[Edit] = yield api_order("read the callers of applications", working_server(cluster), cluster, work, changes=False)
    return edits


def allow_callers(edits: Collection[Edit], cluster: Cluster, seal: Seal) -> Generator[Order, Any, None]:
    """Allow the new calls. This precedes the caller's deploy, whose migration or health check may need them."""
    for edit in (each for each in edits if each.gained):
        title = f"let {', '.join(sorted(edit.gained))} connect to {edit.policy}"
        yield api_order(title, working_server(cluster), cluster, partial(_write, replace(edit, lost=frozenset()), seal))


def block_callers(edits: Collection[Edit], cluster: Cluster, seal: Seal) -> Generator[Order, Any, None]:
    """Block the former calls. This follows the caller's deploy, because the old version may still make them."""
    for edit in (each for each in edits if each.lost):
        title = f"close {edit.policy} to {', '.join(sorted(edit.lost))}"
        yield api_order(title, working_server(cluster), cluster, partial(_write, edit, seal))


def _write(edit: Edit, seal: Seal, client: Client, say: Say) -> bool:
    app = Application.from_entry(edit.entry)
    with lock_application(app, client, say):
        revisions = Revisions(app, client, seal)
        objects = revisions.read(revisions.complete[0]) if revisions.complete else []
        for index, item in enumerate(objects):
            if is_own_policy(item) and name_of(item) == edit.policy:
                objects[index] = with_callers(item, (read_callers(item) | edit.gained) - edit.lost)
                revisions.make_version(objects, app.name, Consent(), say, stores=False).apply_some([objects[index]])
                return True
    return False
