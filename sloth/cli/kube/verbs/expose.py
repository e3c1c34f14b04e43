"""`sloth kube expose`: a service for the pods of a workload."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Literal

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.report_changed_objects import name_of
from sloth.cli.kube.select_objects import Every, Everywhere, Fields, Filenames, Selected, Selection
from sloth.cli.kube.validate_argument_values import parse_pairs, refuse_if, split_commas
from sloth.cli.kube.verbs.patch import Overrides
from sloth.cli.kube.write_options import Creating
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

What = Annotated[list[str] | None, Argument("KIND/NAME", "Deployment, pod, service or another owner of pods.")]
_HINT = "sloth kube expose --help"
_LONGEST_NAME = 63


class ServiceOptions(msgspec.Struct, OptionGroup, frozen=True):
    """Options that override the values which the service takes from the exposed object."""

    port: Annotated[str, Option("--port", metavar="PORT", help="Port of the service. Default: the ports of the containers.")] = ""
    target_port: Annotated[
        str, Option("--target-port", metavar="PORT", help="Port of the pods, by number or name. Default: --port.")
    ] = ""
    name: Annotated[str, Option("--name", metavar="NAME", help="Name of the service. Default: that of the object.")] = ""
    type: Annotated[Literal["", "ClusterIP", "NodePort", "LoadBalancer"], Option("--type", help="Type of the service.")] = ""
    protocol: Annotated[
        Literal["", "TCP", "UDP", "SCTP"], Option("--protocol", help="Default: that of the container's port, else TCP.")
    ] = ""
    labels: Annotated[
        str, Option("--labels", "-l", metavar="A=B,C=D", help="Labels of the service. Default: those of the object.")
    ] = ""
    selector: Annotated[
        str, Option("--selector", metavar="A=B,C=D", help="Labels of the pods. Default: the selector of the object.")
    ] = ""
    cluster_ip: Annotated[
        str, Option("--cluster-ip", metavar="ADDRESS", help="Fixed cluster IP, or None for a headless service.")
    ] = ""
    external_ip: Annotated[str, Option("--external-ip", metavar="ADDRESS", help="Also accept traffic for this address.")] = ""
    balancer_ip: Annotated[str, Option("--load-balancer-ip", metavar="ADDRESS", help="Address of the load balancer.")] = ""
    affinity: Annotated[Literal["", "None", "ClientIP"], Option("--session-affinity", help="Send a client to the same pod.")] = ""

    def service(self, item: Object) -> Object:
        """Build the Service that exposes `item`. Raises UsageError."""
        labels = parse_pairs(split_commas([self.labels]), _HINT) or item["metadata"].get("labels")
        metadata = {"name": self.name or item["metadata"]["name"][:_LONGEST_NAME], **({"labels": labels} if labels else {})}
        spec = {
            "selector": parse_pairs(split_commas([self.selector]), _HINT) or _pod_selector(item),
            "ports": self._ports(item),
            "type": self.type,
            "clusterIP": self.cluster_ip,
            "externalIPs": [self.external_ip] if self.external_ip else None,
            "loadBalancerIP": self.balancer_ip,
            "sessionAffinity": self.affinity,
        }
        spec = {key: value for key, value in spec.items() if value}
        return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}

    def _ports(self, item: Object) -> list[Object]:
        """Build the service's ports from --port, or else from the object's ports, with one entry for each protocol."""
        known = _protocols_by_port(item)
        words = self.port.split(",") if self.port else [str(number) for number in known]
        problems = {
            f"`{self.port}` is not a port number": not all(word.isdecimal() for word in words),
            f"{name_of(item)} names no port: use --port NUMBER": not words and self.cluster_ip != "None",
        }
        refuse_if(problems, _HINT)
        ports = []
        for index, number in enumerate(map(int, words), 1):
            protocols = [self.protocol] if self.protocol else known.get(number, ["TCP"])
            there = int(self.target_port) if self.target_port.isdecimal() else self.target_port or number
            for protocol in protocols:
                name = f"port-{index}-{protocol.lower()}" if len(protocols) > 1 else f"port-{index}" if len(words) > 1 else ""
                ports.append({**({"name": name} if name else {}), "port": number, "protocol": protocol, "targetPort": there})
        return ports


@verb("expose", "sloth kube expose deploy/web --port 80 --target-port 8080", many=True)
def expose(
    target: KubeTarget,
    what: What = None,
    *,
    options: ServiceOptions,
    overrides: Overrides,
    files: Filenames,
    fields: Fields = "",
    every: Every = False,
    everywhere: Everywhere = False,
    writing: Creating,
) -> Outcome:
    """Create a service for the pods of a workload."""
    refuse_if({"--load-balancer-ip needs --type LoadBalancer": options.balancer_ip and options.type != "LoadBalancer"}, _HINT)
    # --selector and -l are about the service here, as in kubectl.
    selection = Selection(files.files, files.kustomize, files.recursive, "", fields, every, everywhere)
    results = writing.results(target)
    with writing.client(target) as client:

        def expose_one(each: Selected) -> None:
            service = options.service(each.manifest or each.get(client))
            if target.namespace or each.namespace != client.namespace:
                service["metadata"]["namespace"] = each.namespace
            results.add(writing.create(target, client, overrides.apply(service)), "exposed")

        results.for_each(selection.resolve(target, client, what or (), results, _HINT), expose_one)
    return results.outcome()


def _pod_selector(item: Object) -> Mapping[str, str]:
    """Return the labels that select the pods of `item`. Raises UsageError."""
    spec = item.get("spec") or {}
    if item["kind"] == "Pod":
        found, rules = item["metadata"].get("labels"), None
    else:
        # Only for this kind does the server fill in the selector from the template.
        template = (spec.get("template") or {}) if item["kind"] == "ReplicationController" else {}
        selector = spec.get("selector") or (template.get("metadata") or {}).get("labels") or {}
        found, rules = selector.get("matchLabels", selector), selector.get("matchExpressions")
    if not found or rules:
        why = "a service cannot select by expressions" if rules else "it has no labels to select its pods by"
        raise UsageError("kube/target", f"cannot expose {name_of(item)}: {why}", hint="name the labels with --selector")
    return dict(found)


def _protocols_by_port(item: Object) -> dict[int, list[str]]:
    """The protocols of each port of a service or of the containers."""
    spec = item.get("spec") or {}
    if item["kind"] == "Service":
        ports = [(each["port"], each) for each in spec.get("ports") or ()]
    else:
        pod = spec if item["kind"] == "Pod" else (spec.get("template") or {}).get("spec") or {}
        ports = [(each["containerPort"], each) for one in pod.get("containers") or () for each in one.get("ports") or ()]
    found: dict[int, list[str]] = {}
    for number, port in ports:
        found[number] = list(dict.fromkeys([*found.get(number, ()), port.get("protocol") or "TCP"]))
    return found
