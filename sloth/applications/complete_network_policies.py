"""Completes an application's NetworkPolicies with the callers found in the spec.

Also turns on the network isolation without restarting pods.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from sloth.addon_manager.desired_installation_types import ExternalInstallation
from sloth.addon_manager.manifest_source_protocols import Fetcher, Object, ServiceCalls
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.applications.application import get_database_name, get_database_values, has_own_database, is_application
from sloth.applications.build_network_policies import (
    ALLOW_WITH,
    is_isolation_policy,
    list_allowed_namespaces,
    read_caller_namespaces,
    with_callers,
)
from sloth.applications.deployed_revision_configmap import read_configuration
from sloth.applications.find_cross_namespace_calls import find_manifest_references
from sloth.applications.find_workloads_and_pods import drops_net_raw, find_web_deployment
from sloth.applications.render import list_ports
from sloth.kube.pod_security_violations import get_pod_template
from sloth.model.addon_plan import AddonLoss
from sloth.model.addon_settings import ServiceWait
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_CONTAINERS = ("app", "open-volume", "fill-volume")  # of the template; a patch may add others
_WITHOUT_PODS = {"kube-node-lease", "kube-public"}


def read_service_references(entries: Collection[AddonSpec], fetcher: Fetcher) -> ServiceCalls:
    """Return the Service references of all these entries."""
    calls = ServiceCalls()
    for entry in entries:
        calls |= fetcher.read_calls(entry)
    return calls


class Isolation:
    """Computes the NetworkPolicies of one entry in one cluster. The constructor raises ApiError.

    `deployed` is the data of the entry's marker. `running` has its site's Deployment and its database server, if they exist.
    """

    def __init__(
        self,
        wanted: ExternalInstallation,
        objects: Sequence[Object],
        deployed: Mapping[str, str],
        running: Sequence[Object | None],
        client: Client,
    ) -> None:
        self._wanted, self._entry, self._client = wanted, wanted.spec, client
        self._configuration = read_configuration(deployed)
        policies = list(filter(is_isolation_policy, objects))
        self._live = {name_of(item): item for item in fetch_live_objects(policies, client) if item}
        self._open = (set(map(name_of, policies)) & set(map(name_of, filter(None, running)))) - self._live.keys()
        # Only a command with a plan may cut off the callers of an application that is open today.
        self.is_postponed = bool(self._open) and not self._live and self._entry.is_deploy and self._entry.is_isolated_by_default
        wait = find_wait(wanted.neighbours, wanted.wait_image)
        self.wait = self._configuration.wait if self.is_postponed and self._configuration else wait
        self.policies: dict[str, Object] = {}
        if policies and not self.is_postponed:
            calls = self._read_calls(is_new=len(self._live) < len(policies))
            services = self._list_services(objects, calls)
            self.policies = {name_of(item): self._complete_policy(item, calls, objects, services) for item in policies}

    def _read_calls(self, *, is_new: bool) -> ServiceCalls:
        if self._entry.is_deploy and not is_new:  # a deploy needs no secrets of other entries
            return ServiceCalls()
        entries = self._wanted.entries
        calls = read_service_references(entries, self._wanted.fetcher)
        if self._open and not self._live and calls.unknown:
            # A caller keeps the secrets that this computer lacks. It cannot gain access here, because the entry is still open.
            callers = [each for each in entries if is_application(each) and each.namespace in calls.unknown]
            kind = self._client.resource("secrets")
            names = [(kind, each.namespace, f"{each.name}-{part}") for each in callers for part in ("env", "files")]
            calls |= find_manifest_references("", filter(None, self._client.look_up(names)))
        return calls

    def _list_services(self, objects: Sequence[Object], calls: ServiceCalls) -> list[Object]:
        namespace = self._entry.namespace
        own = {name_of(item): item for item in objects if item["kind"] == "Service"}
        live = (item for item in self._client.list("services", namespace) if name_of(item) not in own)
        return [*own.values(), *live, *(item for item in calls.services if item["metadata"]["namespace"] == namespace)]

    def _complete_policy(
        self, policy: Object, calls: ServiceCalls, objects: Sequence[Object], services: Sequence[Object]
    ) -> Object:
        present = read_caller_namespaces(self._live.get(name_of(policy)))
        # A command for some entries may come from a checkout that lacks a newer caller.
        kept = present if self._entry.is_selected else present & calls.unknown
        is_database = has_own_database(self._entry) and name_of(policy) == get_database_name(self._entry)
        allowed = (get_database_values(self._entry) if is_database else self._entry.values).get("allowFrom", ())
        names_clients = any("/" in source for source in allowed)
        if not names_clients and (ports := _list_published_ports(policy, objects, services)):
            policy = {**policy, "spec": {**policy["spec"], "ingress": [*policy["spec"].get("ingress", ()), {"ports": ports}]}}
        return with_callers(policy, calls.list_callers(policy) | kept)

    def omit_postponed_parts(self, objects: Sequence[Object], live_web: Object | None) -> list[Object]:
        """Return the objects without the parts of the isolation that are postponed."""
        objects = [item for item in objects if not (self.is_postponed and is_isolation_policy(item))]
        if not (self._entry.is_isolated_by_default and live_web) or drops_net_raw(live_web):
            return objects
        # Dropping NET_RAW replaces the pods, so it waits for an edit of the entry that replaces them anyway.
        with_raw, before = list(map(_with_net_raw_capability, objects)), self._configuration
        if before is None or self.is_postponed:
            return with_raw
        old, new = ((find_web_deployment(self._entry.name, each) or {}).get("spec", {}) for each in (before.workloads, with_raw))
        is_same_image = before.application.image == (self._entry.written_image or self._entry.values["image"])
        return with_raw if is_same_image and old.get("template") == new.get("template") else objects

    def with_policies(self, objects: Sequence[Object]) -> list[Object]:
        """Return the objects with the completed NetworkPolicies.

        Call this method after computing the digests, so that a new caller does not count as a new version.
        """
        wanted = (item for item in objects if not (self.is_postponed and is_isolation_policy(item)))
        return [self.policies[name_of(item)] if is_isolation_policy(item) else item for item in wanted]

    def list_notes(self) -> Iterator[str]:
        """Describe the access that the policies newly allow."""
        if self.is_postponed:
            yield "it is not isolated yet; to see which namespaces would lose access: sloth plan"
        for name, policy in self.policies.items():
            live = self._live.get(name)
            if callers := sorted(read_caller_namespaces(policy) - read_caller_namespaces(live)):
                yield f"{name} accepts the namespaces whose entries name it: {', '.join(callers)}"
            if ports := sorted(_list_open_ports(policy) - _list_open_ports(live)):
                yield f"{name} accepts everybody on the ports of a LoadBalancer or NodePort Service: {', '.join(ports)}"

    def list_losses(self) -> Iterator[AddonLoss]:
        """Name the namespaces that can connect today, and cannot connect afterwards. Raises ApiError."""
        namespace = self._entry.namespace
        everybody = set(map(name_of, self._client.list("namespaces"))) - _WITHOUT_PODS if self._open else set()
        for name, policy in self.policies.items():
            before = list_allowed_namespaces(self._live[name]) if name in self._live else set()
            before |= everybody if name in self._open else set()
            if lost := sorted(before - list_allowed_namespaces(policy) - {namespace}):
                value = policy["metadata"]["annotations"][ALLOW_WITH]
                text = f"these namespaces lose access to {name}, unless you list them in `{value}`: {', '.join(lost)}"
                yield AddonLoss(kind="NetworkPolicy", namespace=namespace, name=name, text=text)


def _list_published_ports(policy: Object, objects: Sequence[Object], services: Sequence[Object]) -> list[Object]:
    """List the ports of the policy's pods to which a Service forwards connections from outside the cluster."""
    pods = [item["spec"]["template"]["metadata"]["labels"] for item in objects if item["kind"] in ("Deployment", "StatefulSet")]
    pods = [labels for labels in pods if policy["spec"]["podSelector"].get("matchLabels", {}).items() <= labels.items()]
    ports = {}
    for spec in (service.get("spec") or {} for service in services):
        is_published = spec.get("type") in ("LoadBalancer", "NodePort") or spec.get("externalIPs")
        if is_published and spec.get("selector") and any(spec["selector"].items() <= labels.items() for labels in pods):
            for port in spec.get("ports") or ():
                found = {"port": port.get("targetPort") or port.get("port"), "protocol": port.get("protocol", "TCP")}
                ports[str(found)] = found
    return [ports[key] for key in sorted(ports)]


def _list_open_ports(policy: Object | None) -> set[str]:
    rules = (policy["spec"].get("ingress") or ()) if policy else ()
    return {str(port.get("port")) for rule in rules if not rule.get("from") for port in rule.get("ports", ())}


def _with_net_raw_capability(item: Object) -> Object:
    """Return a workload of an application as it is rendered without the isolation."""
    if item["kind"] not in ("Deployment", "CronJob", "Job"):
        return item
    item = copy.deepcopy(item)
    pod = get_pod_template(item)["spec"]
    for container in (*pod["containers"], *pod.get("initContainers", ())):
        context = container.get("securityContext", {})
        if container["name"] in _CONTAINERS and context.get("capabilities", {}).get("drop") == ["NET_RAW"]:
            del context["capabilities"]["drop"]
            if not context["capabilities"]:
                del context["capabilities"]
            if not context:
                del container["securityContext"]
    return item


def find_wait(entries: Sequence[AddonSpec], image: str) -> ServiceWait | None:
    """Return the Services of these entries, or None if the nodes have no image with which to wait for them."""
    services = [f"{get_database_name(each)}:5432" for each in entries if has_own_database(each)]
    for each in entries:
        ports = list_ports(each.values)
        if ports and each.values.get("replicas", 1):  # a policy allows all ports at once, so one port is enough
            services.append(f"{each.name}:{ports.get('http', next(iter(ports.values())))['port']}")
    return ServiceWait(image, tuple(sorted(services))) if image else None
