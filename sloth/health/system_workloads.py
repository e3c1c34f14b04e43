"""Rules for the workloads of kube-system: those that the spec needs exist, and all have the pods that they want."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime

from sloth.health import system_pods
from sloth.health.addons import LABEL as ADDON
from sloth.health.finding_constructors import critical, healthy, unknown, warning
from sloth.health.rule_input_types import SYSTEM, View
from sloth.kube.workloads.object_health import count_pods, is_sick, read_state
from sloth.kube.workloads.typed_view_base import Map, part, text
from sloth.kube.workloads.unhealthy_state_to_finding import state_to_finding
from sloth.model.bundled_components import parse_disable_list
from sloth.model.finding import Finding
from sloth.model.severity import Severity
from sloth.model.text_formatting import pluralize

AREA = system_pods.AREA
KINDS = ("deployments", "daemonsets", "statefulsets", "services")
_API_SERVICE = "APIService"
_API_SERVICE_GRACE = 120  # seconds, because an APIService is unavailable while its server starts
END = "end"  # the last line of a complete answer, which may have no other
# The fields that the judge reads. Whole objects would be many times as large. kubectl prints maps as JSON.
_FIELDS = (".apiVersion", ".kind", ".metadata.name", ".metadata.labels", ".metadata.generation", ".spec.replicas", ".status")
COLUMNS = '{"\\t"}'.join(f"{{{field}}}" for field in _FIELDS) + '{"\\n"}'
# kubeadm, K3s, RKE2, EKS, GKE and AKS all put this label on their DNS servers, whatever those are called.
DNS_LABELS = {"k8s-app": "kube-dns"}
_DNS_NAMES = ("coredns", "kube-dns", "rke2-coredns-rke2-coredns")


def build_workloads_query(kubectl: str) -> str:
    """Return the command that lists the objects of `KINDS`, and the APIServices."""
    kinds = ",".join([*KINDS, "apiservices"])
    template = f"{{range .items[*]}}{COLUMNS}{{end}}"
    return f"{kubectl} get {kinds} -n {system_pods.NAMESPACE} -o jsonpath='{template}' 2>/dev/null && echo {END}"


def read_system_objects(view: View) -> Sequence[Map] | None:
    """Return the workloads and Services of kube-system; None if they could not be listed."""
    if view.managed:
        return view.managed.system_objects
    for _, answer in view.spoken(SYSTEM):
        *lines, last = answer.rstrip().split("\n")
        rows = [line.split("\t") for line in lines]
        try:
            if last == END:
                return [_parse_object(row) for row in rows if len(row) == len(_FIELDS)]
        except ValueError:
            continue
    return None


def _parse_object(row: Sequence[str]) -> Map:
    version, kind, name, labels, generation, replicas, status = row
    meta = {"name": name, "labels": json.loads(labels or "{}"), "generation": int(generation or 0)}
    spec = {"replicas": int(replicas)} if replicas else {}
    return {"apiVersion": version, "kind": kind, "metadata": meta, "spec": spec, "status": json.loads(status or "{}")}


def check_kube_system(view: View) -> Iterator[Finding]:
    """Check kube-system by its pods, which show the current state, and by its workloads, which show what is missing."""
    is_asked = not view.managed.api_error if view.managed else view.kubectl
    if not is_asked:
        return
    of_pods = list(system_pods.check_system_pods(view))
    found = [finding for finding in of_pods if finding.severity != Severity.HEALTHY]
    objects = read_system_objects(view)
    if objects is not None:
        workloads = [item for item in objects if item["kind"] not in ("Service", _API_SERVICE)]
        found += [
            *_check_dns(view, objects),
            *_check_kube_proxy(view, workloads),
            *_check_workload_states(view, workloads, found),
        ]
        found += _check_api_services(view, objects)
        yield from found or of_pods or [healthy(AREA, "", f"{pluralize(len(workloads), 'workload')} in kube-system, all ready")]
        return
    yield from found
    if not any(finding.code == "api-not-read" for finding in found):
        yield unknown(AREA, "", "the workloads of kube-system could not be listed", "sloth health", code="api-not-read")


def find_dns_outage(server: Map) -> Finding | None:
    """Return a finding if a workload of the cluster's DNS has no ready pod, and otherwise None."""
    ready, wanted = count_pods(server)
    if wanted and ready:
        return None
    if wanted or server["kind"] == "DaemonSet":
        return critical(
            AREA,
            _format_object_name(server),
            "no pod of the cluster's DNS is ready",
            _build_describe_command(server),
            code="dns-down",
        )
    hint = f"sloth kube scale {server['kind'].lower()}/{server['metadata']['name']} -n {system_pods.NAMESPACE} --replicas 2"
    return critical(
        AREA, _format_object_name(server), "the cluster's DNS is scaled to 0, so no name is resolved", hint, code="dns-down"
    )


def _check_dns(view: View, objects: Sequence[Map]) -> Iterator[Finding]:
    if any(name.endswith("coredns") for name in parse_disable_list(view.spec)):  # DNS is the owner's business
        return
    own = [item for item in objects if _is_dns(item)]
    servers = [item for item in own if item["kind"] != "Service"]
    if not servers:
        yield _report_missing("DNS", "the cluster has no DNS server, so no name is resolved")
    elif len(servers) == len(own):
        yield _report_missing("DNS", "the Service of the cluster's DNS is not found, so no name is resolved")
    # Where pods are wanted and not ready, the other rules say so, and why.
    if not any(count_pods(server)[1] for server in servers):
        yield from filter(None, map(find_dns_outage, servers))


def _is_dns(item: Map) -> bool:
    meta = part(item, "metadata")
    return DNS_LABELS.items() <= part(meta, "labels").items() or text(meta, "name") in _DNS_NAMES


def _check_api_services(view: View, objects: Sequence[Map]) -> Iterator[Finding]:
    """Report the extension APIs that the API server cannot reach. No namespace can be deleted while an API is unavailable."""
    for item in objects:
        conditions = part(item, "status").get("conditions", ()) if item["kind"] == _API_SERVICE else ()
        for condition in conditions:
            if condition.get("type") != "Available" or condition.get("status") == "True":
                continue
            since = condition.get("lastTransitionTime")
            if not since or view.cluster_now - datetime.fromisoformat(since).timestamp() >= _API_SERVICE_GRACE:
                summary = f"it is unavailable ({condition.get('reason', 'no reason given')}), so deleted namespaces stay"
                hint = f"sloth kube describe apiservice {item['metadata']['name']}"
                yield warning(AREA, _format_object_name(item), summary, hint, code="api-service-unavailable")


def _check_kube_proxy(view: View, workloads: Sequence[Map]) -> Iterator[Finding]:
    """Check that the DaemonSet kube-proxy has pods.

    Only kubeadm always has this DaemonSet, and another pod network may replace kube-proxy.
    """
    network = view.spec.network
    if view.spec.kubernetes.distribution != "kubeadm" or not network.kube_proxy.enabled or network.cni != "mesh":
        return
    proxy = next((item for item in workloads if _format_object_name(item) == "DaemonSet kube-proxy"), None)
    if proxy is None or not count_pods(proxy)[1]:
        state = "is not found" if proxy is None else "selects no node"
        yield _report_missing("DaemonSet kube-proxy", f"it {state}, so Services do not follow their pods")


def _report_missing(subject: str, summary: str) -> Finding:
    return critical(AREA, subject, summary, "sloth explain system-workload-missing", code="system-workload-missing")


def _check_workload_states(view: View, workloads: Sequence[Map], of_pods: Sequence[Finding]) -> Iterator[Finding]:
    """Report the unhealthy workloads that neither their pods' findings nor their addon's rule already report."""
    for item in workloads:
        state = read_state(item)
        if not is_sick(state.tone) or state.code not in system_pods.WORKLOAD_CODES:
            continue
        finding = replace(
            state_to_finding(item, state), area=AREA, subject=_format_object_name(item), hint=_build_describe_command(item)
        )
        is_addon = part(part(item, "metadata"), "labels").get(ADDON) in view.addons
        is_said = any(
            system_pods.get_owning_workload(said.subject) == finding.subject and said.severity >= finding.severity
            for said in of_pods
        )
        if not is_said and not (is_addon and state.code == "pods-not-ready"):
            yield replace(
                finding,
                nodes=system_pods.find_nodes_of_unready_pods(view, finding.subject) if state.code == "pods-not-ready" else (),
            )


def _format_object_name(item: Map) -> str:
    return f"{item['kind']} {item['metadata']['name']}"


def _build_describe_command(item: Map) -> str:
    return f"sloth kube describe {item['kind'].lower()} {item['metadata']['name']} --namespace {system_pods.NAMESPACE}"
