"""Checks the Services that are named in a container's variables or in the question, even if no log shows a failure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.cluster_reader import get_labels
from sloth.assistant.diagnosis.find_causes_in_logs import is_irrelevant_telemetry
from sloth.assistant.diagnosis.network_policies import check_dns_policy
from sloth.assistant.diagnosis.pod_context_and_fix_builders import Case, to_target
from sloth.assistant.diagnosis.read_container_variables import read_variables
from sloth.assistant.diagnosis.service_calls import (
    check_path_to_service,
    check_resolver,
    explain_unknown_service,
    find_service,
    list_services,
    reports_unanswered_call,
)
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import part

_NAMES_HOST = re.compile(r"(?:HOST|HOSTNAME|ADDR|ADDRESS|SERVERS?|URL|URI|ENDPOINT|BROKERS?|DSN|UPSTREAM|BACKEND)$")
_HOST = re.compile(r"(?:([a-z+:]+)://(?:[^/]*@)?)?([a-z][a-z0-9.-]*)(?::(\d{1,5}))?(?:[/?,].*)?")
_PORTS = {"http": 80, "https": 443}
_MOST_CALLS = 8


async def check_dependencies(case: Case, errors: Sequence[str]) -> list[Cause]:
    """Check the Services that the container is configured to call. `errors` are the container's current error lines."""
    addresses, complaint = await _list_addresses(case), case.reader.complaint
    services = await list_services(case) if addresses or complaint.is_about_calls else []
    found = [await check_dns_policy(case), check_resolver(case)] if services else []
    called: list[tuple[Object, int | None]] = []
    proved: list[Cause] = []
    for variable, host, port in addresses if services else ():
        if service := find_service(case, host, services or ()):
            called.append((service, port))
            if said := create_evidence("log", *(line for line in errors if reports_unanswered_call(case, line, service))):
                proved += [
                    replace(each, evidence=(*each.evidence, said[0])) for each in await check_path_to_service(case, service, port)
                ]
        else:
            found.append(
                await explain_unknown_service(case, host, services or (), create_evidence("env", f"{variable} names {host}"))
            )
    if complaint.is_about_calls and to_target(case.owner) == case.reader.asked:
        places = (case.namespace, *complaint.words)
        named = [x for x in services or () if x["metadata"]["name"] in complaint.words and x["metadata"]["namespace"] in places]
        called += [(each, None) for each in named]
    leads = []
    for service, port in called:
        selector = part(service["spec"], "selector")
        if not selector or not selector.items() <= get_labels(case.pod).items():
            found += await check_path_to_service(case, service, port)
            leads.append(to_target(service))
    doubt = "its errors may be about another call" if errors else "no log shows that this call is made"
    causes = proved + [replace(each, doubt=doubt, weight="suspicion") for each in found if each]
    return causes + [case.conclude("depends", f"it is set to call {x}", leads=(x,), weight="passing", doubt=doubt) for x in leads]


async def _list_addresses(case: Case) -> list[tuple[str, str, int | None]]:
    """Return the variable, host and port of each address in the environment. The port of DB_HOST is read from DB_PORT."""
    variables, addresses = await read_variables(case), []
    for name, value in variables.items():
        found = _HOST.fullmatch(value[:500])
        if not found or not _NAMES_HOST.search(name.upper()) or is_irrelevant_telemetry(case, f"{name} {value}"):
            continue
        scheme, host, port = found.groups("")
        if scheme in ("s3", "gs", "file", "sqlite") or not (scheme or port or "HOST" in name.upper()):
            continue
        port = port or variables.get(name.removesuffix("HOST") + "PORT", "")
        addresses.append((name, host, int(port) if re.fullmatch(r"[0-9]{1,5}", port) else _PORTS.get(scheme)))
    return addresses[:_MOST_CALLS]
