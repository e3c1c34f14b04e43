"""Defines the phase that queries a managed cluster's API for the input of the health rules."""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.apply_set import SET_NAMESPACE
from sloth.addon_manager.definition import has_pods
from sloth.errors import Interrupted, SlothError
from sloth.health import addons, load_balancers, system_pods, system_workloads
from sloth.health.rule_input_types import Managed, ManagedClaim, PoolCount, View
from sloth.kube.workloads.object_health import count_pods
from sloth.managed.api_connection import ReachApi
from sloth.managed.cluster_phases import current_layout, list_unrecorded_pools, require_recorded_cluster
from sloth.managed.find_latest_pvc_backups import list_claims
from sloth.managed.list_and_drain_nodes import count_ready
from sloth.managed.reconcile_pools import ListMembers
from sloth.managed.saved_pool_layout import find_service_and_cloud, parse_minor_version
from sloth.managed.support_period_and_fee import find_support
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import PhaseRun
from sloth.phases.find_control_plane_node import build_api_request

if TYPE_CHECKING:
    from sloth.kube import Client


@dataclass
class ManagedProbe:
    """A phase that queries the cluster's API and keeps the responses for the health rules."""

    surveyed: bool  # the cloud was asked before
    title: str = "Check the cluster"
    api_error: SlothError | None = None
    addon_rows: list[list[str]] | None = None
    system_objects: list[dict[str, Any]] | None = None
    services: Sequence[dict[str, Any]] = ()
    events: Sequence[dict[str, Any]] = ()
    claims: Sequence[ManagedClaim] = ()

    def run(self, cluster: Cluster) -> PhaseRun:
        """Query the API. A failure to reach the API is stored as a result instead of being raised."""
        try:
            if self.surveyed:
                require_recorded_cluster(cluster)
            cluster = yield from ReachApi().run(cluster)
            cluster = yield from ListMembers().run(cluster)
            self.addon_rows = yield build_api_request(
                "list workloads of addons", None, cluster, _list_addon_workloads, changes=False
            )
            self.system_objects = yield build_api_request(
                "list system workloads", None, cluster, _list_system_objects, changes=False
            )
            self.services, self.events = yield build_api_request(
                "list load balancers", None, cluster, _list_balancers, changes=False
            )
            self.claims = yield build_api_request("list PVCs and their backups", None, cluster, list_claims, changes=False)
        except Interrupted:
            raise
        except SlothError as error:
            self.api_error = error
        return cluster

    def build_health_view(self, cluster: Cluster) -> View:
        """Return the input of the health rules, after this phase has run."""
        return View(
            leases=(),
            running=frozenset(),
            version=cluster.version,
            now=time.time(),
            addons=cluster.record.addons,
            without_pods=frozenset(name for name in cluster.record.addons if not has_pods(name)),
            spec=cluster.spec,
            record=cluster.record,
            managed=replace(
                _describe_cluster(cluster),
                api_error=self.api_error,
                addon_rows=self.addon_rows,
                system_objects=self.system_objects,
                balancers=self.services,
                balancer_events=self.events,
                claims=self.claims,
            ),
        )


def _describe_cluster(cluster: Cluster) -> Managed:
    layout = current_layout(cluster)
    service, provider = find_service_and_cloud(cluster.spec)
    support = find_support(cluster.spec, layout.version) if layout.version else None
    pools = [
        PoolCount(
            name=pool.name,
            wanted=pool.count,
            present=sum(member.group == pool.name for member in cluster.members),
            ready=count_ready(cluster.members, pool),
            minor=pool.version,
            is_leaving=pool.name in layout.leaving,
        )
        for pool in layout.pools
    ]
    return Managed(
        service=service.title,
        provider=provider.name,
        at_cloud=cluster.seen.cluster,
        members=cluster.members,
        pools=pools,
        strange_pools=tuple(list_unrecorded_pools(cluster, layout)),
        minor=layout.version,
        asked_minor=parse_minor_version(cluster.spec.kubernetes.version),
        support_term=support.term if support else "",
        is_support_ending=bool(support and support.is_ending),
    )


def _list_system_objects(client: Client, _say: object) -> list[dict[str, Any]]:
    return [item for kind in system_workloads.KINDS for item in client.list(kind, system_pods.NAMESPACE)]


def _list_balancers(client: Client, _say: object) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
    services = client.list("services", "*", fields=load_balancers.SERVICE_FIELDS)
    return services, client.list("events", "*", fields=load_balancers.EVENT_FIELDS) if services else []


def _list_addon_workloads(client: Client, _say: object) -> list[list[str]]:
    """List the addons' workloads as rows, in the format that `addons.build_addons_query` prints."""
    rows = []
    for kind in addons.KINDS.split(","):
        for item in client.list(kind, "*", labels=addons.LABEL):
            meta = item["metadata"]
            ready, wanted = count_pods(item)
            name = client.resource(kind).kind
            own = [entry.get("fieldsV1", {}) for entry in meta.get("managedFields", ()) if entry["manager"] == client.manager]
            applied = "yes" if any("f:replicas" in fields.get("f:spec", {}) for fields in own) else ""
            identity = [meta["labels"][addons.LABEL], name, meta["namespace"], meta["name"]]
            rows.append([*identity, str(wanted), str(ready), applied, meta["labels"].get(addons.HOLD_LABEL, "")])
    sets = client.list("configmaps", SET_NAMESPACE, labels=addons.SET_LABEL)
    return [*rows, *([item["metadata"]["name"], item.get("data", {}).get("members", "")] for item in sets)]
