"""Diagnoses nodes, the control plane and DNS through the Kubernetes API."""

from __future__ import annotations

import re

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import Reader, gather_lists
from sloth.assistant.diagnosis.demote_unproven_fixes import MAY_BE_MEANT
from sloth.assistant.diagnosis.find_faults_in_running_pods import inspect_running_pods
from sloth.assistant.diagnosis.network_policies import DNS_PODS
from sloth.assistant.diagnosis.pod_context_and_fix_builders import (
    MACHINES,
    WORKLOADS,
    build_cause,
    build_patch_fix,
    build_suspicion,
    to_target,
)
from sloth.assistant.diagnosis.pods import examine_pods
from sloth.assistant.diagnosis.scheduling import explain_cordon, list_deliberate_taints
from sloth.assistant.object_lookup import Target
from sloth.assistant.probing.check_kubelet_reachable import probe_kubelet
from sloth.health.system_pods import CONTROLLERS
from sloth.health.system_workloads import find_dns_outage
from sloth.kube.object_readiness import has_ready_condition, index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import count_pods
from sloth.kube.workloads.typed_view_base import number, part, text

_PRESSURES = {
    "DiskPressure": ("disk-pressure", "it is short of disk space or inodes, so it evicts pods and takes no new ones"),
    "MemoryPressure": ("memory-pressure", "it is short of memory, so it evicts pods"),
    "PIDPressure": ("process-pressure", "it is short of process ids"),
    "NetworkUnavailable": ("node-network", "its pod network is not set up"),
}
_PROBLEM = re.compile(r"Deadlock|Read[Oo]nly|Frequent|Corrupt|Unhealthy|Problem")
_JOINING = 90  # seconds in which a new node gets ready


async def examine_node(reader: Reader, node: Object) -> list[Cause]:
    found, below = index_conditions(node), (Target(MACHINES.kind, "", node["metadata"]["name"]),)
    ready = found.get("Ready", {})
    causes = [explain_cordon(reader, node)] if part(node, "spec").get("unschedulable") else []
    if ready.get("status") != "True":
        is_unreachable = ready.get("status") != "False"
        summary = "its kubelet has stopped reporting" if is_unreachable else "its kubelet says that it is not ready"
        advice = "Check that its machine runs, and that its kubelet and container runtime run and reach the API server."
        new = reader.measure_age(node["metadata"].get("creationTimestamp")) < _JOINING and ready.get("status") != "Unknown"
        evidence, weight = create_evidence("status", text(ready, "message")), "passing" if new else "fault"
        return [*causes, build_cause(node, "node-not-ready", summary, evidence, advice=advice, leads=below, weight=weight)]
    for name, (code, summary) in _PRESSURES.items():
        if found.get(name, {}).get("status") == "True":
            leads = below if name in ("DiskPressure", "NetworkUnavailable") else ()
            causes.append(build_cause(node, code, summary, create_evidence("status", text(found[name], "message")), leads=leads))
    causes += _suspect_taints_and_conditions(node) if reader.asked == to_target(node) else []
    # Kubernetes takes most of a minute to miss a kubelet.
    return [*causes, build_cause(node, "ready", "Kubernetes has it as Ready", leads=below, weight="passing")]


def _suspect_taints_and_conditions(node: Object) -> list[Cause]:
    """Return possible causes for the node's taints, and for the conditions that node-problem-detector adds."""
    causes = []
    for name, each in index_conditions(node).items():
        if each.get("status") == "True" and _PROBLEM.search(name):
            evidence = create_evidence("status", text(each, "message"))
            causes.append(
                build_suspicion(node, "node-problem", f"it has the condition {name}", "it is ready all the same", evidence)
            )
    for taint in list_deliberate_taints({}, node):
        if not taint["key"].startswith("node-role.kubernetes.io/"):
            summary = f"its taint {taint['key']}:{taint['effect']} keeps most pods away"
            causes.append(build_suspicion(node, "taint", summary, MAY_BE_MEANT))
    return causes


async def examine_kubelet(reader: Reader, name: str) -> list[Cause]:
    """Check that the API server can reach a node's kubelet.

    A kubelet reports over its own connection, so its node stays Ready even while the kubelet is unreachable.
    """
    node = await reader.get("nodes", "", name)
    if node is None or not has_ready_condition(node):
        return []
    outcome = await reader.attempt(f"the API server's path to the kubelet of {name}", lambda: probe_kubelet(reader.client, node))
    if outcome is None or outcome.works:
        return []
    cause = build_cause(
        node,
        "kubelet-unreachable",
        f"{outcome.summary}, so logs, shells and port forwards fail",
        create_evidence("probe", outcome.detail),
        advice="Check that its machine runs; then its firewall, its address, and the kubelet's certificate.",
        doubt="" if outcome.detail else "the node may only be busy",
        leads=(Target(MACHINES.kind, "", name),),
    )
    return [cause]


async def examine_dns_logs(reader: Reader) -> list[Cause]:
    servers = await gather_lists(reader.list(kind, "kube-system", DNS_PODS) for kind in WORKLOADS)
    return await gather_lists(inspect_running_pods(reader, each) for each in servers)


async def examine_control_plane(reader: Reader) -> list[Cause]:
    """Check that the scheduler and the controller manager run: each renews its lease every few seconds while it works."""
    causes = []
    for name, effect in CONTROLLERS.items():
        spec = part(await reader.get("leases", "kube-system", name) or {}, "spec")
        if spec and reader.measure_age(spec.get("renewTime")) > 2 * number(spec, "leaseDurationSeconds", 15):
            pods = await reader.list("pods", "kube-system", {"matchLabels": {"component": name}})
            cause = Cause(
                code="control-plane-down",
                subject=name,
                summary=f"it does not run on any control-plane node, so {effect}",
                evidence=create_evidence("status", f"its lease was last renewed at {spec.get('renewTime')}"),
                advice="`sloth up` puts its manifest back." if reader.scope.reaches_nodes and not pods else "",
                leads=(*map(to_target, pods), Target(MACHINES.kind, "", "control-plane")),
            )
            causes.append(cause)
    return causes


async def examine_network(reader: Reader, node: str) -> list[Cause]:
    """Diagnose the components that carry the traffic of a node's pods: kube-proxy, the kernel, and the mesh."""
    proxies = await reader.list("pods", "kube-system", {"matchLabels": {"k8s-app": "kube-proxy"}})
    causes = await examine_pods(reader, [each for each in proxies if each["spec"].get("nodeName") == node])
    return causes + [each for each in await reader.read_machines(node) if each.code.startswith(("mesh-", "host-", "address-"))]


async def examine_dns(reader: Reader) -> list[Cause]:
    """Check that the cluster's DNS has a ready pod. Without a ready pod, no name is resolved, whatever the reason."""
    servers = await gather_lists(reader.list(kind, "kube-system", DNS_PODS) for kind in WORKLOADS)
    causes = []
    for each in servers:
        outage = find_dns_outage(each)
        if outage and (count_pods(each)[1] or each["kind"] == "DaemonSet"):
            causes.append(build_cause(each, outage.code, outage.summary, leads=(to_target(each),)))
        elif outage:
            fix = build_patch_fix(each, f"Scale kube-system/{each['metadata']['name']} to 2", {"spec": {"replicas": 2}})
            causes.append(build_cause(each, outage.code, outage.summary, fix=fix))
    if not servers:  # only the spec says whether there should be one
        return [each for each in await reader.read_machines() if each.subject == "DNS"]
    if causes:
        return causes
    service = Target("services", "kube-system", "kube-dns")
    return [build_cause(servers[0], "dns", "the cluster's DNS has ready pods", leads=(service,), weight="passing")]
