"""`sloth kube create service` and `create ingress`."""

from __future__ import annotations

import re
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import GROUPS, Option, verb
from sloth.cli.kube.validate_argument_values import parse_pairs, split_commas
from sloth.cli.kube.verbs.create import Name, create_objects
from sloth.cli.kube.write_options import Creating
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

Tcp = Annotated[list[str] | None, Option("--tcp", metavar="PORT[:TARGET]", help="Port, and that of the pods; repeatable.")]
ClusterIp = Annotated[str, Option("--clusterip", metavar="ADDRESS", help="Fixed cluster IP, or None for a headless service.")]
NodePort = Annotated[int, Option("--node-port", help="Port on each node. Default: any free one.")]
External = Annotated[str, Option("--external-name", metavar="HOST", help="DNS name that the service stands for.")]
Rules = Annotated[
    list[str] | None,
    Option("--rule", metavar="HOST/PATH=SERVICE:PORT[,tls[=SECRET]]", help="A path that ends with * is a prefix; repeatable."),
]
Class = Annotated[str, Option("--class", metavar="NAME", help="Ingress class.")]
Backend = Annotated[str, Option("--default-backend", metavar="SERVICE:PORT", help="For requests that no rule matches.")]
Notes = Annotated[list[str] | None, Option("--annotation", metavar="KEY=VALUE", help="Annotation of the Ingress; repeatable.")]
_HINT = "sloth kube create ingress --help"
_RULE = re.compile(r"(?P<host>[^/=]*)(?P<path>/[^=]*)?=(?P<backend>[^,=]+)(?P<tls>,tls(?:=(?P<secret>[^,=]*))?)?")

GROUPS["create service"] = "Create a service: clusterip, nodeport, loadbalancer or externalname."


@verb("create service clusterip", "sloth kube create service clusterip web --tcp 80:8080", many=True)
def clusterip(target: KubeTarget, name: Name, *, tcp: Tcp = None, address: ClusterIp = "", writing: Creating) -> Outcome:
    """Create a service with an address inside the cluster, for pods with the label app=NAME."""
    return _create_service(target, writing, name, "ClusterIP", tcp, clusterIP=address)


@verb("create service nodeport", "sloth kube create service nodeport web --tcp 80:8080", many=True)
def nodeport(target: KubeTarget, name: Name, *, tcp: Tcp = None, port: NodePort = 0, writing: Creating) -> Outcome:
    """Create a service with a port on each node, for pods with the label app=NAME."""
    return _create_service(target, writing, name, "NodePort", tcp, node_port=port)


@verb("create service loadbalancer", "sloth kube create service loadbalancer web --tcp 80:8080", many=True)
def loadbalancer(target: KubeTarget, name: Name, *, tcp: Tcp = None, writing: Creating) -> Outcome:
    """Create a service with a load balancer, for pods with the label app=NAME."""
    return _create_service(target, writing, name, "LoadBalancer", tcp)


@verb("create service externalname", "sloth kube create service externalname db --external-name db.example.com", many=True)
def externalname(target: KubeTarget, name: Name, *, host: External, tcp: Tcp = None, writing: Creating) -> Outcome:
    """Create a service that stands for a DNS name."""
    return _create_service(target, writing, name, "ExternalName", tcp or [], externalName=host)


def _create_service(
    target: KubeTarget, writing: Creating, name: str, kind: str, tcp: list[str] | None, *, node_port: int = 0, **more: str
) -> Outcome:
    more = {key: value for key, value in more.items() if value}
    headless = more.get("clusterIP") == "None"
    if not tcp and tcp != [] and not headless:
        raise UsageError("kube/target", "name a port with --tcp", hint="sloth kube create service --help")
    ports = [{**_parse_service_port(each), **({"nodePort": node_port} if node_port else {})} for each in split_commas(tcp)]
    spec: Object = {"type": kind, "selector": {"app": name}, **more, **({"ports": ports} if ports else {})}
    item = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}
    return create_objects(target, writing, item)


def _parse_service_port(text: str) -> Object:
    port, sign, behind = text.partition(":")
    if not port.isdecimal() or (sign and not behind):
        raise UsageError("kube/target", f"`{text}` is not PORT or PORT:TARGET", hint="sloth kube create service --help")
    there = behind or port
    return {
        "name": text.replace(":", "-"),
        "port": int(port),
        "protocol": "TCP",
        "targetPort": int(there) if there.isdecimal() else there,
    }


@verb("create ingress", "sloth kube create ingress web --class nginx --rule 'shop.example.com/*=web:80,tls=shop'", many=True)
def ingress(
    target: KubeTarget,
    name: Name,
    *,
    rules: Rules = None,
    kind: Class = "",
    backend: Backend = "",
    notes: Notes = None,
    writing: Creating,
) -> Outcome:
    """Create an Ingress."""
    if not (rules or backend):
        raise UsageError("kube/target", "name --rule or --default-backend", hint=_HINT)
    metadata: Object = {"name": name}
    if notes:
        metadata["annotations"] = parse_pairs(notes, _HINT)
    spec: Object = {"ingressClassName": kind} if kind else {}
    if backend:
        spec["defaultBackend"] = _parse_ingress_backend(backend)
    hosts: dict[str, list[Object]] = {}
    secrets: dict[str, list[str]] = {}
    for text in rules or ():
        found = _RULE.fullmatch(text)
        if found is None:
            raise UsageError("kube/target", f"`{text}` is not HOST/PATH=SERVICE:PORT", hint=_HINT)
        path = found["path"] or ""
        kind_of_path = "Prefix" if path.endswith("*") else "Exact"
        path_rule = {
            "path": path.removesuffix("*") or "/",
            "pathType": kind_of_path,
            "backend": _parse_ingress_backend(found["backend"]),
        }
        hosts.setdefault(found["host"], []).append(path_rule)
        if found["tls"]:
            named = secrets.setdefault(found["secret"] or "", [])
            named += [found["host"]] if found["host"] and found["host"] not in named else []
    spec |= (
        {"rules": [{**({"host": host} if host else {}), "http": {"paths": paths}} for host, paths in hosts.items()]}
        if hosts
        else {}
    )
    if secrets:
        spec["tls"] = [
            {**({"hosts": names} if names else {}), **({"secretName": each} if each else {})} for each, names in secrets.items()
        ]
    return create_objects(
        target, writing, {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec}
    )


def _parse_ingress_backend(text: str) -> Object:
    service, _, port = text.partition(":")
    if not service or not port:
        raise UsageError("kube/target", f"`{text}` is not SERVICE:PORT", hint=_HINT)
    return {"service": {"name": service, "port": {"number": int(port)} if port.isdecimal() else {"name": port}}}
