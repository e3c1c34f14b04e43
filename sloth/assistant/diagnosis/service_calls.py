"""Diagnoses why a pod cannot call a Service: the name, the port, a NetworkPolicy, DNS, or the Service's pods."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, Evidence
from sloth.assistant.diagnosis.network_policies import (
    check_dns_policy,
    check_external_egress,
    check_policies,
    list_service_pods,
    resolve_target_port,
)
from sloth.assistant.diagnosis.pod_context_and_fix_builders import DNS, DNS_LOGS, NETWORK, Case, Fix, to_target
from sloth.assistant.diagnosis.read_container_variables import read_variables
from sloth.assistant.object_lookup import find_similar_name
from sloth.health.logs.error_lines import is_error
from sloth.health.logs.known_errors import is_connection_failure
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import part, parts, text

# As Go, glibc, musl, BusyBox, curl, Node, Java and PostgreSQL's client say it.
_UNRESOLVED = re.compile(
    r"no such host|bad address|(?:not|n't|unable to) (?:resolve(?! depend| module| type| import| artifact)|translate host)"
    r"|failed to resolve '|\b(?:NXDOMAIN|ENOTFOUND|EAI_AGAIN)\b"
    r"|UnknownHost|name or service not known|failure in name resolution|name does not resolve|host not found"
    r"|lookup \S+ on |lookup \S+: |no servers could be reached",
    re.IGNORECASE,
)
# These tell of a call only in an error line that names a Service.
_MAYBE_UNANSWERED = re.compile(r"time[ -]?out|connect|no (?:response|answer)|not respond", re.IGNORECASE)
_ANSWERED_BADLY = re.compile(r"\b5\d\d\b|unavailable|upstream|returned|(?:call|request) to", re.IGNORECASE)
_OWN_POD = re.compile(r"localhost|127\.0\.0\.1|\[::1\]")
_DOMAIN = re.compile(r"//[a-z0-9-]+\.[a-z]|\.(?:com|net|org|io|example|internal)\b")
_ADDRESS = re.compile(r"(?<![\w.-])([a-z0-9][a-z0-9.-]{0,252})(?:(?::| port )(\d{1,5}))?(?![\w-])")
_NAMED_HOST = re.compile(
    r"(?:lookup|bad address|resolve(?: host(?:name)?)?:?|can't find|host name|ENOTFOUND|EAI_AGAIN"
    r"|UnknownHostException:|upstream|host=)"
    r" ?['\"]?([a-z0-9][a-z0-9.-]*)"
)
_CALLED_HOST = re.compile(r"(?:://|(?:connect(?:ing|ion)? to|reach) (?=\S+:\d))([a-z][a-z0-9.-]*)(?![^ /]*@)")
_NO_HOSTS = ("address", "error", "failed", "failure", "for", "host", "hostname", "name", "of", "service", "the", "timed")
_IN_CLUSTER = re.compile(r"([a-z0-9-]+)(?:\.([a-z0-9-]+)(\.svc(?:\..*)?)?)?")


async def explain_failed_call(case: Case, line: str, evidence: Sequence[Evidence]) -> Cause | None:
    """Return the cause of the failed call that a log line reports, or None if the line reports no failed call."""
    unresolved, unanswered = bool(_UNRESOLVED.search(line)), bool(is_connection_failure(line))
    services = await list_services(case) if unresolved or unanswered or is_error(line) else None
    if services is None:
        return None
    called = _find_mentioned_services(case, line, services)
    if unresolved:
        cause = await _explain_unresolved(case, line, services)
    elif unanswered or (called and _MAYBE_UNANSWERED.search(line)):
        cause = await _explain_unanswered(case, line, services)
    elif called and _ANSWERED_BADLY.search(line):
        leads = tuple(to_target(service) for service, _ in called.values())
        cause = case.conclude("call-failed", f"{case.who} gets errors from {' or '.join(called)}", leads=leads)
    else:
        return None
    return cause and replace(cause, evidence=(*cause.evidence, *evidence))


def reports_unanswered_call(case: Case, line: str, service: Object) -> bool:
    """Return whether a log line says that a call to this Service got no response."""
    return bool(is_connection_failure(line) and _find_mentioned_services(case, line, [service]))


async def list_services(case: Case) -> list[Object] | None:
    """Return all Services, or only those in the pod's namespace if the user may not list all namespaces."""
    services = await case.reader.try_list("services")
    return services if services is not None else await case.reader.try_list("services", case.namespace)


async def _explain_unresolved(case: Case, line: str, services: Sequence[Object]) -> Cause | None:
    named = _NAMED_HOST.search(line) or _CALLED_HOST.search(line)
    host = named[1] if named and named[1] not in _NO_HOSTS else ""
    if host and not find_service(case, host, services) and (found := await explain_unknown_service(case, host, services, ())):
        return found
    if found := await check_dns_policy(case):
        return found
    if found := check_resolver(case):
        return (
            found if _find_mentioned_services(case, line, services) else replace(found, doubt="the name is not that of a Service")
        )
    sets = await case.reader.list("statefulsets.apps", case.namespace)
    leads = (DNS, DNS_LOGS, *(to_target(each) for each in sets if host.startswith(f"{each['metadata']['name']}-")))
    summary = f"{case.who} cannot resolve a name"
    return case.conclude("name-not-resolved", summary, advice="Check the name that its log shows.", leads=leads)


async def _explain_unanswered(case: Case, line: str, services: Sequence[Object]) -> Cause | None:
    is_refused = "refused" in line.lower()
    if _OWN_POD.search(line) and is_refused:
        summary = f"{case.who} calls localhost, which is its own pod, and nothing listens on that port"
        advice = "If it means another workload, give it the name of that Service."
        return case.conclude("calls-localhost", summary, advice=advice, doubt="whom it should call is not known")
    settings, named = await _join_env_and_arguments(case), _find_mentioned_services(case, line, services)
    called = named or ({} if _DOMAIN.search(line) else _find_mentioned_services(case, settings, services, addresses_only=True))
    causes = [each for service, port in called.values() for each in await check_path_to_service(case, service, port)]
    blocked = None if is_refused else await check_dns_policy(case)
    if blocked and not causes:
        return blocked if called or not case.status.get("ready") else replace(blocked, doubt="its log names no failed lookup")
    if not called:
        return await check_external_egress(case)
    if causes and not named and len(called) > 1:
        return replace(causes[0], doubt="its log does not say which call fails")
    if causes:
        # Only the spec is trusted to say whom the pod should reach.
        trusted = called.keys() <= _find_mentioned_services(case, settings, services).keys()
        return causes[0] if trusted else replace(causes[0], fix=None, guess=causes[0].fix.title if causes[0].fix else "")
    targets = [to_target(service) for service, _ in called.values()]
    leads = (*targets, *([] if is_refused else [DNS, replace(NETWORK, name=text(case.spec, "nodeName"))]))
    return case.conclude("call-failed", f"{case.who} gets no response from {' or '.join(called)}", leads=leads)


def check_resolver(case: Case) -> Cause | None:
    """Find a pod that does not ask the cluster's DNS (kubernetes.io, "DNS for Services and Pods", Pod's DNS policy)."""
    policy = case.spec.get("dnsPolicy", "ClusterFirst")
    if policy == "None":
        servers = ", ".join(part(case.spec, "dnsConfig").get("nameservers") or ())
        summary = f"its dnsPolicy is None, so it asks only {servers}, with the search domains of its dnsConfig"
        return case.conclude("dns-policy", summary, doubt="that server may know the cluster's names")
    on_host = case.spec.get("hostNetwork")
    if policy != "Default" and not (on_host and policy == "ClusterFirst"):
        return None
    right = "ClusterFirstWithHostNet" if on_host else "ClusterFirst"
    summary = f"with dnsPolicy {policy}{' and hostNetwork' if on_host else ''} it asks its node's DNS, which knows no Services"
    fix = Fix(f"Set the dnsPolicy of {case.label} to {right}", lambda spec: spec.update(dnsPolicy=right))
    return case.conclude("dns-policy", summary, (), fix)


async def check_path_to_service(case: Case, service: Object, port: int | None) -> list[Cause]:
    """Return the causes that keep the pod from reaching a Service. Without `port`, one open port is enough."""
    for alias in parts(case.spec, "hostAliases"):
        is_elsewhere = alias.get("ip") != service["spec"].get("clusterIP")
        if is_elsewhere and any(find_service(case, host, [service]) for host in alias.get("hostnames") or ()):
            return [case.conclude("host-alias", f"its hostAliases send the name of {to_target(service)} to {alias.get('ip')}")]
    ports = parts(service["spec"], "ports")
    wanted = [each for each in ports if port in (None, each["port"])]
    if ports and not wanted and service["spec"].get("clusterIP") not in ("None", None):
        summary = f"it calls {to_target(service)} on port {port}, but that has {', '.join(str(x['port']) for x in ports)}"
        return [case.conclude("wrong-port", summary, advice="Call the Service's port, which need not be the container's.")]
    pods = await list_service_pods(case.reader, service)
    if not pods:
        return []
    found = [await check_policies(case, pods[0], resolve_target_port(x, pods[0]), x.get("protocol", "TCP")) for x in wanted]
    return found[0] if found and all(found) else []


async def _join_env_and_arguments(case: Case) -> str:
    container, variables = case.container, await read_variables(case)
    hosts = [f"//{value}" for name, value in variables.items() if re.search(r"HOST|ADDR|SERVER", name.upper())]
    return " ".join([*variables.values(), *hosts, *container.get("command", ()), *container.get("args", ())])


def find_service(case: Case, host: str, services: Sequence[Object]) -> Object | None:
    name = _IN_CLUSTER.fullmatch(host.rstrip("."))
    wanted = (name[1], name[2] or case.namespace) if name else None
    found = (
        x for x in services if (x["metadata"]["name"], x["metadata"]["namespace"]) == wanted or x["spec"].get("clusterIP") == host
    )
    return next(found, None)


def _find_mentioned_services(
    case: Case, words: str, services: Sequence[Object], *, addresses_only: bool = False
) -> dict[str, tuple[Object, int | None]]:
    """Find the Services that a text names, each with its port if the text gives a port."""
    called: dict[str, tuple[Object, int | None]] = {}
    for each in list(_ADDRESS.finditer(words))[:200]:
        is_address = each[2] or "." in each[1] or words[: each.start()].endswith(("//", "@"))
        service = find_service(case, each[1], services) if is_address or not addresses_only else None
        # A program often writes its own name into each line.
        if service and (is_address or service["metadata"]["name"] != case.owner["metadata"]["name"]):
            known = called.get(str(to_target(service)), (service, None))[1]
            called[str(to_target(service))] = service, int(each[2]) if each[2] else known
    return called


async def explain_unknown_service(
    case: Case, host: str, services: Sequence[Object], evidence: Sequence[Evidence]
) -> Cause | None:
    """Return the cause for a call to a host name that no Service has, or None if the name is outside the cluster."""
    name = _IN_CLUSTER.fullmatch(host.rstrip("."))
    namespaces = {each["metadata"]["namespace"] for each in services}
    if name is None or host == "localhost" or (name[2] and not name[3] and name[2] not in namespaces):
        return None
    namespace = name[2] or case.namespace
    if await case.reader.try_list("services", namespace) is None:
        return None
    near = find_similar_name(name[1], [x["metadata"]["name"] for x in services if x["metadata"]["namespace"] == namespace])
    elsewhere = [x["metadata"]["namespace"] for x in services if x["metadata"]["name"] == name[1]]
    summary = f"{case.who} calls a name that no Service has"
    if not near and len(elsewhere) != 1:
        return case.conclude("unknown-service", summary, evidence, advice="Create that Service, or correct the name.")
    meant = f"{name[1]}.{elsewhere[0]}" if len(elsewhere) == 1 else f"{near}.{namespace}"
    meant = meant.removesuffix(f".{case.namespace}")
    where = " in that namespace" if elsewhere else ""
    return case.conclude("unknown-service", f"{summary}{where}; {meant} exists", evidence, guess=f"Let {case.label} call {meant}")
