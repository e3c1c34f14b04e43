"""The work of `sloth micro deploy` and `undeploy` on a cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from sloth.artifacts.image import Image
from sloth.errors import KubernetesError
from sloth.kube.wire import Object
from sloth.model.architecture import AMD64
from sloth.model.limits import stretched
from sloth.model.options import Options, Outcome
from sloth.model.words import pluralize
from sloth.operations.micro.deployment import gateway, plan
from sloth.operations.micro.deployment.key import trust_own_key
from sloth.operations.micro.deployment.readiness import wait_for_answer, wait_gone, wait_ready
from sloth.operations.micro.deployment.release import Release, choose_namespace
from sloth.operations.micro.deployment.routes import list_deployed
from sloth.operations.micro.deployment.services import create_environment, create_services
from sloth.operations.micro.deployment.target import Target, Where, open_target
from sloth.operations.micro.images.delivery import Delivery, ToNodes, ToRegistry, find_tool, no_way
from sloth.operations.micro.project import load_project
from sloth.operations.micro.route_list import format_refusal
from sloth.runtime.confirmation import confirm

_SHARED_IMAGES = ("python", "sloth-micro", "envoy", "nats")


def deploy(release: Release, *, dry_run: bool, yes: bool, wait: float) -> Outcome:
    """Nothing changes before the whole plan is known and shown. Raises SlothError."""
    user, name, namespace = release.options.user, release.project.name, release.namespace
    with open_target(release.options, release.request.where) as target:
        delivery, installed = _choose_delivery(release, target), gateway.find_gateway(target)
        shared = installed if installed and not installed.belongs_to(name, namespace) else None
        images = release.build(target.architecture, gateway=release.settings.gateway and not shared, own=target.own)
        objects = _create_objects(release, target, images, delivery.registry, shared)
        _require_secrets(target, namespace, objects)
        missing = [] if target.has_namespace(namespace) else [_create_namespace(namespace)]
        proposal = plan.compare(target, name, namespace, [*missing, *objects])
        changes = plan.list_changes(proposal)
        data: dict[str, Any] = {"cluster": target.name, "project": name, "namespace": namespace, "changes": changes}
        data["images"] = {role: image.reference(delivery.registry) for role, image in images.items()}
        shown = f"{name} on {target.name}, namespace {namespace}:\n{plan.format_changes(changes) or 'nothing to change'}"
        if dry_run:
            return Outcome("ServicesPlan", data=data, text=shown)
        _announce(release.options, target, shown, changes, installed, yes=yes)
        data["uploadedBytes"] = delivery.deliver(list(images.values()))
        if missing:  # it is no member of the set: others may put things there
            target.client.apply(missing[0])
            proposal = plan.compare(target, name, namespace, objects)
        if changes:
            target.client.manifests.apply(proposal)
        if wait:
            deployments = [each["metadata"]["name"] for each in objects if each["kind"] == "Deployment"]
            wait_ready(target.client, name, namespace, deployments, seconds=stretched(wait), say=user.notify)
        if isinstance(delivery, ToNodes):
            _remove_unused(target, name)
        if gateway.is_deleted(changes):
            target.open_port(None)
        outcome = _report(release, target, data)
    if wait and data["address"] and not wait_for_answer(data["address"]):
        user.warn(f"{data['address']} does not answer from this machine yet")
    return outcome


def _create_objects(
    release: Release, target: Target, images: Mapping[str, Image], registry: str, shared: gateway.Installed | None
) -> list[Object]:
    """Behind another project's gateway, services trust what that trusts, unless they have an issuer of their own."""
    home, settings = release.create_home(images, registry), release.gateway
    if "envoy" not in images:
        if shared and shared.settings and release.project.gateway:
            release.options.user.warn(f"the gateway belongs to {shared.project}, whose [tool.sloth.micro.gateway] counts there")
        trusted = shared.settings if shared and shared.settings and not settings.jwt else settings
        return create_services(release, home, create_environment(release, trusted))
    settings, key = (settings, []) if settings.jwt else trust_own_key(target, home, settings)
    kind = release.settings.expose or ("NodePort" if target.is_local else "LoadBalancer")
    services = create_services(release, home, create_environment(release, settings))
    return [*services, *key, *gateway.create_gateway(home, settings, release.settings.gateway_replicas, kind)]


def _create_namespace(name: str) -> Object:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def _choose_delivery(release: Release, target: Target) -> Delivery:
    if release.registry:
        return ToRegistry(release.registry, release.list_registries(target.own))
    if target.own:
        return ToNodes(target.own)
    if tool := find_tool(target.nodes):
        return tool
    raise no_way(f"{target.name} is no cluster of sloth, kind or minikube, so it needs a registry")


def _require_secrets(target: Target, namespace: str, objects: Sequence[Object]) -> None:
    """Without them, pods would wait for ever."""
    pods = [each["spec"]["template"]["spec"] for each in objects if each["kind"] == "Deployment"]
    wanted = {each["secretRef"]["name"] for pod in pods for each in pod["containers"][0].get("envFrom", ())}
    wanted |= {each["secret"]["secretName"] for pod in pods for each in pod["volumes"] if "secret" in each}
    if missing := [name for name in sorted(wanted) if not target.find("secrets", name, namespace)]:
        create = f"sloth kube create secret generic {missing[0]} --from-env-file .env --namespace {namespace}"
        raise KubernetesError(
            "micro/no-secret",
            f"Secret {', '.join(missing)} not found in the namespace {namespace}: nothing was changed",
            hint=create if target.has_namespace(namespace) else f"sloth kube create namespace {namespace}",
        )


def _announce(
    options: Options,
    target: Target,
    shown: str,
    changes: Sequence[dict[str, Any]],
    installed: gateway.Installed | None,
    *,
    yes: bool,
) -> None:
    """Show the plan, and ask if it deletes something. Raises UsageError."""
    if installed and gateway.is_deleted(changes) and (others := gateway.list_guests(target, installed)):
        shown += f"\nThese services of others lose the gateway: {', '.join(others)}"
    if not yes and any(each["action"] == "delete" for each in changes):
        confirm(options.user, f"{shown}\nDelete what is marked with - ?")
    elif changes:
        options.user.notify(shown)


def _remove_unused(target: Target, project: str) -> None:
    """The kubelet never collects loaded images. Those of ReplicaSets stay, for a rollback."""
    sets, pods = target.list_all("replicasets"), target.list_all("pods")
    deployments = target.list_all("deployments")
    if target.own and sets is not None and pods is not None and deployments is not None:
        specs = [*(each["spec"]["template"]["spec"] for each in (*sets, *deployments)), *(each["spec"] for each in pods)]
        used = {each["image"] for spec in specs for each in (*spec["containers"], *spec.get("initContainers", ()))}
        ToNodes(target.own).remove_unused((project, *_SHARED_IMAGES), used)


def _report(release: Release, target: Target, data: dict[str, Any]) -> Outcome:
    name, installed = release.project.name, gateway.find_gateway(target)
    sent = f"{data['uploadedBytes'] / 1e6:.2f} MB of images uploaded" if data["uploadedBytes"] else "no image uploaded"
    lines = [f"{name}: {pluralize(len(data['changes']), 'change') if data['changes'] else 'nothing to change'}, {sent}"]
    data |= {"address": "", "routes": [], "refused": []}
    if not installed or not installed.settings:
        lines.append("gateway: none that you may see")
    else:
        listed = list_deployed(target, installed, release.namespace)
        data |= {"address": gateway.find_address(target, installed), **listed.as_data()}
        counted = f"{pluralize(len(listed.routes), 'route')} accepted"
        lines += [format_refusal(each) for each in listed.refused]
        if data["address"]:
            lines.append(f"gateway: {data['address']} ({counted})")
        else:
            lines.append(f"gateway: {counted}; it has no address that this machine reaches")
            lines.append(f"next: {gateway.suggest_port_forward(installed)}")
    return Outcome("ServicesDeployed", data=data, text="\n".join(lines))


def deliver_images(release: Release) -> Outcome:
    """For rendered manifests and charts. With a registry, no cluster is asked. Raises SlothError."""
    if release.registry:
        delivery: Delivery = ToRegistry(release.registry, release.list_registries())
        images = release.build(AMD64, gateway=release.settings.gateway)
    else:
        with open_target(release.options, release.request.where) as target:
            delivery = _choose_delivery(release, target)
            images = release.build(target.architecture, gateway=release.settings.gateway, own=target.own)
    names = {role: image.reference(delivery.registry) for role, image in images.items()}
    data = {"images": names, "uploadedBytes": delivery.deliver(list(images.values()))}
    return Outcome("ServiceImages", data=data, text="\n".join(names.values()))


def undeploy(options: Options, where: Where, *, dry_run: bool, yes: bool) -> Outcome:
    """Delete the members of the project's set. Its namespace stays. Raises SlothError."""
    project = load_project(Path())
    name, namespace = project.name, choose_namespace(project, where)
    with open_target(options, where) as target:
        proposal = plan.compare(target, name, namespace, [])
        changes = plan.list_changes(proposal)
        data = {"cluster": target.name, "project": name, "namespace": namespace, "changes": changes}
        shown = f"{name} on {target.name}, namespace {namespace}:\n{plan.format_changes(changes) or 'nothing to delete'}"
        if dry_run or not proposal.plan.before:
            return Outcome("ServicesPlan", data=data, text=shown)
        _announce(options, target, shown, changes, gateway.find_gateway(target), yes=yes)
        target.client.manifests.apply(proposal)
        target.client.delete("configmaps", plan.set_name(name), namespace)
        if gateway.is_deleted(changes):
            target.open_port(None)
        if target.own:
            wait_gone(target.client, name, namespace)
            _remove_unused(target, name)
    return Outcome(
        "ServicesUndeployed", data=data, text=f"{name}: {pluralize(len(changes), 'object')} deleted; the namespace stays"
    )
