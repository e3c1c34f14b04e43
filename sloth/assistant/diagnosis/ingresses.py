"""Checks that an Ingress has a controller, and that its backends and certificates exist."""

from __future__ import annotations

from collections.abc import Iterator
from copy import deepcopy
from typing import Any

from sloth.assistant.diagnosis.cause import Cause, create_evidence
from sloth.assistant.diagnosis.check_ingress_certificate import check_certificate
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import build_cause, build_patch_fix, build_suspicion, to_target
from sloth.assistant.object_lookup import Target, find_similar_name
from sloth.kube.wire import Object
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

_DEFAULT = "ingressclass.kubernetes.io/is-default-class"
_ACTION = "use-annotation"  # with this port, AWS Load Balancer Controller takes the name for an annotation's, not a Service's


async def examine_ingress(reader: Reader, ingress: Object) -> list[Cause]:
    causes = await _check_class(reader, ingress)
    services = await reader.try_list("services", ingress["metadata"]["namespace"])
    backends = (each for each in list_backends(ingress["spec"]) if part(each, "port").get("name") != _ACTION)
    for backend in backends if services is not None else ():
        causes.append(_check_backend(ingress, backend, {each["metadata"]["name"]: each for each in services or ()}))
    if reader.is_thorough:
        causes += await _check_paths(reader, ingress)
        for entry in parts(ingress["spec"], "tls"):
            causes += await check_certificate(reader, ingress, entry)
    return causes + await _check_secrets(reader, ingress)


async def _check_paths(reader: Reader, ingress: Object) -> list[Cause]:
    own, causes = _list_paths(ingress), []
    for other in await reader.list("ingresses"):
        same_class = other["spec"].get("ingressClassName") == ingress["spec"].get("ingressClassName")
        shared = sorted(path for path in own.keys() & _list_paths(other) if not path.startswith("/"))
        if shared and same_class and to_target(other) != to_target(ingress):
            summary = f"{to_target(other)} also claims {shared[0]}"
            causes.append(build_suspicion(ingress, "ingress-conflict", summary, "which one wins depends on the controller"))
    if own and {"404", "404s"} & set(reader.complaint.words):
        summary = "it routes only " + ", ".join(f"{path} (pathType {how})" for path, how in list(own.items())[:8])
        causes.append(build_suspicion(ingress, "ingress-path", summary, "the program may give the 404 itself"))
    return causes


def _list_paths(ingress: Object) -> dict[str, str]:
    """Return the pathType of each host and path."""
    rules = parts(ingress["spec"], "rules")
    return {
        text(x, "host") + path.get("path", "/"): text(path, "pathType") for x in rules for path in parts(part(x, "http"), "paths")
    }


def list_backends(spec: Map) -> Iterator[Any]:
    """Yield the `service` of each backend in an Ingress's spec, with its name and port."""
    paths = [path for rule in parts(spec, "rules") for path in parts(part(rule, "http"), "paths")]
    return (each["service"] for each in (part(spec, "defaultBackend"), *(x["backend"] for x in paths)) if "service" in each)


async def _check_class(reader: Reader, ingress: Object) -> list[Cause]:
    if part(part(ingress, "status"), "loadBalancer").get("ingress"):  # a controller has taken it
        return []
    classes = await reader.try_list("ingressclasses")
    if classes is None:
        return []
    names = [each["metadata"]["name"] for each in classes]
    wanted = ingress["spec"].get("ingressClassName") or part(ingress["metadata"], "annotations").get(
        "kubernetes.io/ingress.class"
    )
    if wanted in names or (not wanted and any(part(x["metadata"], "annotations").get(_DEFAULT) == "true" for x in classes)):
        return []
    if not names:
        advice = "Install one, such as the addon traefik."
        return [
            build_cause(
                ingress, "no-ingress-controller", "the cluster has no ingress class, so no controller serves it", advice=advice
            )
        ]
    meant = names[0] if len(names) == 1 else find_similar_name(wanted or "", names)
    guess = f"Give {to_target(ingress)} the class {meant}" if meant else ""  # another class may be open to the internet
    summary = f"its class {wanted} is not found" if wanted else "it names no class, and none is the default"
    return [
        build_cause(
            ingress, "ingress-class", summary, create_evidence("status", f"ingress classes: {', '.join(names)}"), guess=guess
        )
    ]


def _check_backend(ingress: Object, backend: Map, services: dict[str, Object]) -> Cause:
    name, port = backend["name"], part(backend, "port")
    meant = name if name in services else find_similar_name(name, services)
    ports = parts(services[meant]["spec"], "ports") if meant else []
    is_alias = bool(meant) and services[meant]["spec"].get("type") == "ExternalName"  # a name in DNS: every port may be open
    fits = is_alias or not ports or any(x["port"] == port.get("number") or x.get("name", "") == port.get("name") for x in ports)
    if name in services and fits:
        return build_cause(
            ingress, "backend", f"it sends requests to {name}", leads=(to_target(services[name]),), weight="passing"
        )
    if name not in services:
        evidence = create_evidence("status", f"Services in its namespace: {', '.join(list(services)[:8]) or 'none'}")
        guess = f"Let {to_target(ingress)} send to {meant}" if meant else ""
        return build_cause(ingress, "ingress-backend", f"its backend, the Service {name}, is not found", evidence, guess=guess)
    spec, port_fix = deepcopy(ingress["spec"]), None
    if len(ports) == 1:
        for each in list_backends(spec):
            each.update({"port": {"number": ports[0]["port"]}} if each == backend else {})
        patch = {"spec": {key: spec[key] for key in ("rules", "defaultBackend") if key in spec}}
        port_fix = build_patch_fix(ingress, f"Let {to_target(ingress)} send to {name}:{ports[0]['port']}", patch)
    offered = ", ".join(str(each["port"]) for each in ports)
    summary = f"it sends to port {port.get('number') or port.get('name')} of {name}, which has {offered}"
    return build_cause(ingress, "ingress-port", summary, fix=port_fix)


async def _check_secrets(reader: Reader, ingress: Object) -> list[Cause]:
    namespace, entries = ingress["metadata"]["namespace"], parts(ingress["spec"], "tls")
    wanted = [text(each, "secretName") for each in entries if each.get("secretName")]
    existing = await reader.list_names("secrets", namespace) if wanted else None
    issued = any(key.startswith("cert-manager.io/") for key in part(ingress["metadata"], "annotations"))
    causes = []
    for name in (each for each in wanted if existing is not None and each not in existing):
        near = (
            ""
            if issued
            else find_similar_name(name, await reader.list_names("secrets", namespace, fields="type=kubernetes.io/tls") or ())
        )
        guess = f"Let {to_target(ingress)} use the Secret {near}" if near else ""
        leads = (Target("certificates.cert-manager.io", namespace, name),) if issued else ()
        causes.append(build_cause(ingress, "ingress-tls", f"its TLS Secret {name} is not found", guess=guess, leads=leads))
    return causes
