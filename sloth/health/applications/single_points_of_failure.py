"""Finds the nodes whose failure takes an application down, and lists them in one line with edits that prevent the outage."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cache, partial
from typing import TYPE_CHECKING

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.analytics.capacity import Failure, simulate_node_failure
from sloth.analytics.node_and_pod_model import Pod, Snapshot, build_snapshot
from sloth.applications.application import get_database_name, get_database_values, has_own_database, is_application
from sloth.applications.postgres import CLUSTERS, is_primary, is_replicated
from sloth.applications.render import COMPONENT, build_pod_selector
from sloth.applications.replication_status import find_non_streaming_replicas
from sloth.applications.volume_layout import list_volume_directories
from sloth.kube.threads import together
from sloth.kube.workloads.typed_view_base import parts
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.model.text_formatting import format_age

if TYPE_CHECKING:
    from sloth.kube import Client

_KINDS = ("nodes", "pods", "persistentvolumes")
_REPLICA_OF = "cnpg.io/cluster"
_NAME_LABELS = ("app", "app.kubernetes.io/name")  # of our Traefik, and of the one in K3s
_DATA = {"database": "rows", "files": "files"}


@dataclass(frozen=True)
class Dependency:
    """A part of an application that a single node can take down. `node` is "" if the part has no node yet."""

    part: str
    node: str
    edit: str = ""  # what removes the dependency
    claim: str = ""  # NAMESPACE/NAME of a PVC whose data only that node has
    returns: bool = False  # the part starts on another node by itself


def read_dependencies(spec: ClusterSpec, client: Client) -> dict[str, list[Dependency]]:
    """Find the dependencies by simulating node failures. Replicas that do not stream are ignored. Raises SlothError."""
    lists = together([partial(client.list, kind, "*" if kind == "pods" else None) for kind in _KINDS])
    objects = dict(zip(_KINDS, lists, strict=True))
    pods = objects["pods"]
    databases = client.list(CLUSTERS, "*", labels=DATABASE) if any(is_primary(pod) and is_replicated(pod) for pod in pods) else []
    replicas = together([partial(find_non_streaming_replicas, client, each, pods) for each in databases])
    idle = {(each["metadata"]["namespace"], name) for each, names in zip(databases, replicas, strict=True) for name in names}
    objects["pods"] = [pod for pod in pods if (pod["metadata"]["namespace"], pod["metadata"]["name"]) not in idle]
    return find_dependencies(spec, build_snapshot(objects, {}))


def find_dependencies(spec: ClusterSpec, snapshot: Snapshot) -> dict[str, list[Dependency]]:
    """Return the dependencies of each application whose site and database have a ready pod."""
    simulate = cache(lambda node: simulate_node_failure(snapshot, [node]))
    ready = [pod for pod in snapshot.pods if pod.ready and pod.node in snapshot.nodes]
    proxies = {pod.node for pod in ready if pod.namespace == "kube-system" and "traefik" in map(pod.labels.get, _NAME_LABELS)}
    garage = [pod for pod in ready if (pod.namespace, pod.labels.get("app")) == ("garage", "garage")]
    found = {}
    for entry in filter(is_application, spec.addons):
        pods = [pod for pod in ready if pod.namespace == entry.namespace]
        site = [pod for pod in pods if {**build_pod_selector(entry.name), COMPONENT: "web"}.items() <= pod.labels.items()]
        database, has_replicas = get_database_name(entry), _has_replicas(entry, spec)
        servers = [pod for pod in pods if pod.labels.get(_REPLICA_OF if has_replicas else DATABASE) == database]
        if not site or (database and not servers):
            continue
        if has_replicas:  # a write needs two servers
            own = [Dependency("database", pod.node) for pod in servers if len(servers) < 3]
        else:
            own = [
                each
                for pod in servers
                for each in _find_pod_dependency("database", _suggest_database_edit(entry), pod, simulate(pod.node))
            ]
        own += _find_pod_dependency(*_describe_site_dependency(entry, site), site[0], simulate(site[0].node))
        if entry.values.get("bucket") == "garage" and len(garage) < 3:  # a request needs two pods
            own += [Dependency("bucket", pod.node) for pod in garage]
        if entry.has_domain and len(proxies) == 1 and proxies.isdisjoint(each.node for each in own):
            own.append(Dependency("Traefik", min(proxies), "run Traefik on a second node"))
        found[entry.name] = own
    return found


def _find_pod_dependency(part: str, edit: str, pod: Pod, failure: Failure) -> Iterator[Dependency]:
    """Yield the dependency if the failure of the pod's node leaves its workload without a ready pod."""
    claims = [f"{pod.namespace}/{claim}" for claim in (*pod.volumes, *pod.folders)]
    claim = next((each for each in claims if each in failure.volumes), "")
    for outage in failure.outages:
        if (outage.kind, outage.namespace, outage.name) == pod.workload:
            yield Dependency(part, pod.node, edit, claim, returns=outage.returns and part not in _DATA)


def _describe_site_dependency(entry: AddonSpec, site: Sequence[Pod]) -> tuple[str, str]:
    if any("persistentVolumeClaim" in volume for volume in parts(site[0].spec, "volumes")):
        return "files", _suggest_files_edit(entry)
    if len(site) > 1:
        return "all pods", f"spread the pods with `sloth app restart {entry.name}`"
    return "only pod", "set `replicas: 2`" if entry.values.get("replicas", 1) < 2 else ""


def _suggest_files_edit(entry: AddonSpec) -> str:
    return f"set `bucket: garage` {'in place of `volume`' if list_volume_directories(entry.values) else 'with `volume: none`'}"


def _suggest_database_edit(entry: AddonSpec) -> str:
    return "set `database: {replicas: 3}`" if has_own_database(entry) else f"give {get_database_name(entry)} `replicas: 3`"


def _has_replicas(entry: AddonSpec, spec: ClusterSpec) -> bool:
    owners = (
        each
        for each in spec.addons
        if each.use and has_own_database(each) and get_database_name(each) == get_database_name(entry)
    )
    return any(get_database_values(owner).get("replicas", 1) > 1 for owner in owners)


def predict_dependencies(entry: AddonSpec, spec: ClusterSpec) -> list[Dependency]:
    """Return the dependencies that follow from the spec entry alone, for a plan that changes the application."""
    found = []
    if get_database_name(entry) and not _has_replicas(entry, spec):
        found.append(Dependency("database", "", _suggest_database_edit(entry)))
    if list_volume_directories(entry.values):
        found.append(Dependency("files", "", _suggest_files_edit(entry)))
    elif entry.values.get("replicas", entry.default_replicas) == 1:
        found.append(Dependency("only pod", "", "set `replicas: 2`", returns=True))
    return found


def describe_dependencies(name: str, dependencies: Sequence[Dependency], *, row_loss: int | None = None) -> str:
    """Describe an application's dependencies in one line. `row_loss` is the lag of the database's backup in seconds, if known."""
    if not dependencies:
        return f"{name} keeps running if any one node fails"
    until = " until it has moved" if all(each.returns for each in dependencies) else ""
    line = f"{name} is down{until} if {_describe_failure(dependencies)}"
    lost = [_DATA[each.part] for each in dependencies if each.claim]
    losses = []
    if "rows" in lost and row_loss is not None:
        losses.append(f"up to {format_age(row_loss)} of {lost.pop(lost.index('rows'))}")
    losses += [f"the {' and '.join(lost)} that no backup has yet"] if lost else []
    line += f", which loses {' and '.join(losses)}" if losses else ""
    edits = list(dict.fromkeys(each.edit for each in dependencies if each.edit))
    return f"{line}; to avoid that, {', and '.join(edits)}" if edits else line


def _describe_failure(dependencies: Sequence[Dependency]) -> str:
    by_node: dict[str, list[str]] = {}
    for each in dependencies:
        by_node.setdefault(each.node, []).append(each.part)
    if "" in by_node:
        return f"the node of its {' or '.join(by_node[''])} fails"
    held = [" and ".join(names) + (f" on {node}" if len(by_node) > 1 else "") for node, names in by_node.items()]
    return f"{' or '.join(by_node)} fails ({', '.join(held)})"
