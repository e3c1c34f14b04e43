"""Implements `sloth micro deploy` and `sloth micro undeploy` against a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from sloth.errors import ConfigError, KubernetesError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.wire import Object
from sloth.model.architecture import AMD64
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import pluralize
from sloth.model.timeout_factor import stretched
from sloth.operations.micro.deploy_settings import read_deploy_settings
from sloth.operations.micro.deployment import (
    build_and_find_gateway,
    check_removed_event_handlers,
    choose_event_broker,
    database,
    ingress,
    plan,
    route_checks,
    sharing_checks,
    store_rollback_versions,
)
from sloth.operations.micro.deployment.broker_objects import event_mover_name, plain_nats_name
from sloth.operations.micro.deployment.check_asgi_apps_under_prefix import check_prefixed_apps
from sloth.operations.micro.deployment.choose_gateway_service_type import choose_service_type
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.database_migration_job import Migration, create_migration_job
from sloth.operations.micro.deployment.list_accepted_gateway_routes import list_deployed_routes
from sloth.operations.micro.deployment.network_policies import refuse_unprotected_trust
from sloth.operations.micro.deployment.read_project_for_deploy import Release, choose_namespace
from sloth.operations.micro.deployment.rollout import Rollout
from sloth.operations.micro.deployment.service_objects import create_environment, create_services
from sloth.operations.micro.deployment.signing_keys import ensure_login_key, trust_own_key
from sloth.operations.micro.deployment.target_cluster import Target, TargetOptions, open_target
from sloth.operations.micro.deployment.wait_for_pods import wait_for_gateway_response, wait_until_pods_gone
from sloth.operations.micro.format_gateway_routes import format_refusal
from sloth.operations.micro.images.deliver_to_nodes import (
    Delivery,
    RegistryDelivery,
    SshDelivery,
    cannot_deliver_error,
    find_image_load_tool,
)
from sloth.operations.micro.load_project import load_project
from sloth.runtime.check_network_policy_enforced import explain_unenforced
from sloth.runtime.confirmation import confirm

_SHARED_IMAGES = ("python", "sloth-micro", "envoy", "nats")
_MIGRATION_SECONDS = 300  # also with `--wait 0`: the rollout depends on it


def deploy(release: Release, *, dry_run: bool, yes: bool, wait: float, lose_events: bool = False) -> Outcome:
    """Deploy a release to the cluster. Nothing changes before the whole plan is known and shown. Raises SlothError."""
    user, name, namespace = release.options.user, release.project.name, release.namespace
    with open_target(release.options, release.request.where) as target:
        delivery, installed = _choose_delivery(release, target), build_and_find_gateway.find_gateway(target)
        shared = sharing_checks.select_shared_gateway(release, installed)
        release = ingress.resolve_ingress_settings(release, target, installed)
        _check_other_deployments(release, target, shared)
        broker = choose_event_broker.choose_broker(release, target)
        images = release.build(target.architecture, gateway=release.settings.gateway and not shared, own=target.own)
        home = replace(release.create_home(images, delivery.registry), broker=broker)
        choose_event_broker.warn_without_fsync(release, broker, images)
        route_checks.check_others_rate_limits(release, target, None if shared else installed)
        objects, serving = _create_objects(release, target, home, shared)
        job = create_migration_job(release, home) if release.project.migrate else None
        require_secrets(target, namespace, [*objects, job] if job else objects)
        ingress.refuse_taken_domains(target, objects)
        password = database.plan_database(release, target, home)
        migration = Migration(target, name, namespace, job)
        missing = [] if target.has_namespace(namespace) else [_create_namespace(namespace)]
        proposal = plan.compute_plan(target, name, namespace, [*missing, *objects])
        _check_gateway(release, target, serving, objects)
        changes = [*password, *migration.list_changes(), *plan.list_changes(proposal)]
        data: dict[str, Any] = {"cluster": target.name, "project": name, "namespace": namespace, "changes": changes}
        data["images"] = {role: image.reference(delivery.registry) for role, image in images.items()}
        data |= {"migrates": bool(job), "broker": broker and broker.stage}
        shown = "\n".join([_format_plan(release, target, home, changes), *database.describe_kept_databases(proposal)])
        _check_unhandled_events(release, target, objects, changes, is_allowed=lose_events or dry_run)
        if dry_run:
            return Outcome("ServicesPlan", data=data, text=shown)
        show_and_confirm_plan(
            release.options, target, shown, changes, installed, yes=yes or not _list_deletions_to_confirm(home, changes)
        )
        data["uploadedBytes"] = delivery.deliver(list(images.values()))
        if missing:  # it is no member of the set: others may put things there
            target.client.apply(missing[0])
        seconds = stretched(wait or _MIGRATION_SECONDS)
        if release.settings.own_database is not None:
            proposal = _recompute_plan(release, target, home, objects, changes)
            database.start_database(release, target, home, proposal, seconds, waits=bool(wait or job))
        migration.apply(seconds, user.notify)
        if missing or job or home.database:
            proposal = _recompute_plan(release, target, home, objects, changes)
        reported = route_checks.list_refusal_events(release, target)
        gateway_last = plan.changes_gateway_settings(proposal) and route_checks.can_serve_new_routes(
            release, target, installed, objects
        )
        _roll_out(release, target, home, proposal, wait, gateway_last=gateway_last)
        if home.is_moving and wait:
            data |= {"changes": [*changes, *_finish_jetstream_move(release, target, home, shared, wait)], "broker": "jetstream"}
        if shared:
            route_checks.check_refusal_events(release, target, reported, changes)
        _clean_up_after_deploy(target, name, delivery, changes)
        outcome = _build_deploy_outcome(release, target, data)
        if wait:
            _await_address(release, target, objects, changes, data["address"])
    return outcome


def _clean_up_after_deploy(target: Target, project: str, delivery: Delivery, changes: Sequence[dict[str, Any]]) -> None:
    if isinstance(delivery, SshDelivery):
        _remove_unused_images(target, project)
    if build_and_find_gateway.is_gateway_deleted(changes):
        target.open_port(None)


def _await_address(release: Release, target: Target, objects: Sequence[Object], changes: Sequence[Object], address: str) -> None:
    if release.settings.domain:
        ingress.await_certificates(release, target, objects, changes)
    elif address and not wait_for_gateway_response(address):
        release.options.user.warn(f"{address} does not respond from this machine yet")


def _check_other_deployments(release: Release, target: Target, shared: build_and_find_gateway.InstalledGateway | None) -> None:
    """Check for conflicts with other deployments on the cluster, and refuse or warn. Raises SlothError."""
    check_prefixed_apps(release, target)
    sharing_checks.warn_of_gateway_omissions(release, shared)
    sharing_checks.refuse_inherited_broker(release, target)
    sharing_checks.refuse_inherited_database(release, target)
    sharing_checks.refuse_inherited_secrets(release, target)


def _check_unhandled_events(
    release: Release, target: Target, objects: Sequence[Object], changes: Sequence[dict[str, Any]], *, is_allowed: bool
) -> None:
    """Refuse or announce each way in which a deploy leaves events unhandled. Raises SlothError."""
    choose_event_broker.refuse_lost_events(release, changes, is_allowed=is_allowed)
    check_removed_event_handlers.check_subscriptions(release, target, is_allowed=is_allowed)
    check_removed_event_handlers.warn_of_broker_change(release, target, objects)


def _format_plan(release: Release, target: Target, home: Home, changes: Sequence[dict[str, Any]]) -> str:
    lines = [f"{home.project} on {target.name}, namespace {home.namespace}:", plan.format_changes(changes) or "nothing to change"]
    if release.project.migrate and not any(each["kind"] == "Job" for each in changes):
        lines.append("The migration runs again.")
    if home.is_moving:
        lines.append("The old pods first handle the events that they hold.")
        lines.append(
            f"When all pods use JetStream, {plain_nats_name(home.project)} and {event_mover_name(home.project)} are deleted."
        )
    return "\n".join(lines)


def _list_deletions_to_confirm(home: Home, changes: Sequence[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the deletions that need the user's consent."""
    deleted = [each for each in changes if each["action"] == "delete"]
    return [each for each in deleted if not choose_event_broker.is_move_cleanup(each, home.project, home.broker)]


def _roll_out(
    release: Release, target: Target, home: Home, proposal: Proposal, wait: float, *, gateway_last: bool = False
) -> None:
    """Apply the plan and wait for the new pods. During a move to JetStream, also wait until the old pods are gone.

    Raises SlothError.
    """
    is_unfinished = home.is_moving
    is_final = any(each.entry.name == event_mover_name(home.project) for each in proposal.changes)
    rollout = Rollout(target, home.project, home.namespace, proposal, wait=wait, say=release.options.user.notify)
    try:
        rollout.run(gateway_last=gateway_last, is_final=is_final)
        if home.is_moving and wait:
            choose_event_broker.wait_for_jetstream_move(release, target, stretched(wait))
            is_unfinished = False
    finally:
        if is_unfinished:
            choose_event_broker.warn_of_unfinished_move(release)


def _finish_jetstream_move(
    release: Release, target: Target, home: Home, shared: build_and_find_gateway.InstalledGateway | None, wait: float
) -> list[dict[str, Any]]:
    """Delete the plain NATS server and the event mover after a move to JetStream, and return the changes. Raises SlothError."""
    moved = replace(home, broker=home.broker and replace(home.broker, stage="jetstream"))
    remaining, _ = _create_objects(release, target, moved, shared)
    proposal = _recompute_plan(release, target, moved, remaining, [])
    _roll_out(release, target, moved, proposal, wait)
    return plan.list_changes(proposal)


def _create_objects(
    release: Release, target: Target, home: Home, shared: build_and_find_gateway.InstalledGateway | None
) -> tuple[list[Object], build_and_find_gateway.InstalledGateway | None]:
    """Return the release's Kubernetes objects, and the gateway that will serve the release.

    Behind another project's gateway, services trust that gateway's token issuer, unless the services have their own issuer.
    """
    settings, keys = release.gateway, []
    if release.issues_tokens:
        issuer, secret = ensure_login_key(target, home)
        home = replace(home, issuer=issuer)
        keys.append(secret)
    if shared and shared.namespace:
        home = replace(home, gateway_namespace=shared.namespace, gateway_mark="1")
    if not shared and "envoy" not in home.images:
        home = replace(home, gateway_mark="")
    templated = [*database.create_database_keeping_pod(release, target, home), *ingress.create_ingress(release, home)]
    if "envoy" not in home.images:
        if shared and shared.settings and release.project.gateway and shared.project != release.project.name:
            release.options.user.warn(f"the gateway belongs to {shared.project}, whose [tool.sloth.micro.gateway] counts there")
        trusted = shared.settings if shared and shared.settings and not settings.jwt else settings
        return [*keys, *create_services(release, home, create_environment(release, home, trusted)), *templated], shared
    settings, key = (settings, []) if settings.jwt else trust_own_key(target, home, settings)
    kind = choose_service_type(release, target)
    services = create_services(release, home, create_environment(release, home, settings))
    own = build_and_find_gateway.create_gateway(home, settings, release.settings.gateway_replicas, kind, is_local=target.is_local)
    return [*keys, *services, *key, *own, *templated], build_and_find_gateway.InstalledGateway(
        home.project, home.namespace, settings
    )


def _check_gateway(
    release: Release, target: Target, serving: build_and_find_gateway.InstalledGateway | None, objects: Sequence[Object]
) -> None:
    """Check that the gateway will serve the routes, and that only the gateway can connect to the services. Raises SlothError."""
    if serving and serving.settings:
        route_checks.check_planned_routes(release, target, serving, objects)
    if not release.settings.network_policy:
        return
    if serving and not (serving.namespace or release.settings.gateway_namespace):
        summary = "you may not read where the gateway runs, so the NetworkPolicies would lock it out: nothing was changed"
        raise ConfigError("micro/no-policy", summary, hint="set `gateway_namespace` in [tool.sloth.micro.deploy]")
    if not (serving or release.settings.gateway_namespace):
        release.options.user.warn("the cluster has no gateway: deploy again once it has, or the NetworkPolicies lock it out")
    if target.own and (unenforced := explain_unenforced(target.own)):
        refuse_unprotected_trust(release, unenforced)
        release.options.user.warn(f"every pod can call the services: {unenforced}")


def _recompute_plan(
    release: Release, target: Target, home: Home, objects: Sequence[Object], shown: Sequence[dict[str, Any]]
) -> Proposal:
    """Compute the plan again, because a migration or a move to JetStream takes time.

    Raises SlothError if the new plan would lose more than the plan that was shown.
    """
    proposal = plan.compute_plan(target, release.project.name, release.namespace, objects)
    changes = plan.list_changes(proposal)
    deletions = _list_deletions_to_confirm(home, changes)
    # The Secrets are keys. One that was withdrawn meanwhile would come back.
    risky = [each for each in changes if each in deletions or each["losses"] or each["kind"] == "Secret"]
    if unannounced := [each for each in risky if each not in shown]:
        summary = f"somebody has changed {release.project.name} meanwhile: the services were not changed"
        raise KubernetesError(
            "micro/taken", summary, detail=plan.format_changes(unannounced), hint="sloth micro deploy --dry-run"
        )
    return proposal


def prepare_namespace(options: Options, where: TargetOptions) -> Outcome:
    """Create the project's namespace and the database's password, which exports do not contain. Raises SlothError."""
    project = load_project(Path())
    namespace = choose_namespace(project, where)
    settings = read_deploy_settings(project, namespace)
    with open_target(options, where) as target:
        created = not target.has_namespace(namespace)
        if created:
            target.client.apply(_create_namespace(namespace))
        if settings.own_database is not None:
            database.create_password(target, project.name, namespace, settings.get_database_name(project.name))
    data = {"cluster": target.name, "namespace": namespace, "created": created}
    return Outcome("ServicesNamespace", data=data, text=f"namespace {namespace} {'created' if created else 'exists'}")


def _create_namespace(name: str) -> Object:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def _choose_delivery(release: Release, target: Target) -> Delivery:
    if release.registry:
        return RegistryDelivery(release.registry, release.list_registries(target.own))
    if target.own:
        return SshDelivery(target.own)
    if tool := find_image_load_tool(target.nodes):
        return tool
    raise cannot_deliver_error(f"{target.name} is no cluster of sloth, kind or minikube, so it needs a registry")


def require_secrets(target: Target, namespace: str, objects: Sequence[Object]) -> None:
    """Raise KubernetesError if a Secret that the pods need is missing, because the pods would wait forever."""
    pods = [each["spec"]["template"]["spec"] for each in objects if each["kind"] in ("Deployment", "Job")]
    wanted = {
        each["secretRef"]["name"] for pod in pods for each in pod["containers"][0].get("envFrom", ()) if "secretRef" in each
    }
    wanted |= {each["secret"]["secretName"] for pod in pods for each in pod["volumes"] if "secret" in each}
    if missing := [name for name in sorted(wanted) if not target.find("secrets", name, namespace)]:
        raise KubernetesError(
            "micro/no-secret",
            f"Secret {', '.join(missing)} not found in the namespace {namespace}: nothing was changed",
            hint=f"sloth micro secret {missing[0]} {namespace}.env --namespace {namespace}",
        )


def show_and_confirm_plan(
    options: Options,
    target: Target,
    shown: str,
    changes: Sequence[dict[str, Any]],
    installed: build_and_find_gateway.InstalledGateway | None,
    *,
    yes: bool,
) -> None:
    """Show the plan, and ask if it deletes something. Raises UsageError."""
    if (
        installed
        and build_and_find_gateway.is_gateway_deleted(changes)
        and (others := build_and_find_gateway.list_other_projects_services(target, installed))
    ):
        shown += f"\nThese services of others lose the gateway: {', '.join(others)}"
    if not yes and any(each["action"] == "delete" for each in changes):
        confirm(options.user, f"{shown}\nDelete what is marked with - ?")
    elif changes:
        options.user.notify(shown)


def _remove_unused_images(target: Target, project: str) -> None:
    """Remove the project's unused images from the nodes, because the kubelet never collects loaded images.

    Images of ReplicaSets and of the history stay for a rollback.
    """
    kinds = ("pods", "replicasets", "deployments", "statefulsets", "daemonsets", "jobs", "cronjobs")
    lists, kept = list(map(target.list_all, kinds)), store_rollback_versions.list_rollback_images(target)
    if target.own and kept is not None and None not in lists:
        workloads = [each["spec"].get("jobTemplate", each) for found in lists for each in found or ()]
        specs = [each["spec"].get("template", each)["spec"] for each in workloads]
        used = {each["image"] for spec in specs for each in (*spec["containers"], *spec.get("initContainers", ()))}
        SshDelivery(target.own).remove_unused((project, *_SHARED_IMAGES), used | kept)


def _build_deploy_outcome(release: Release, target: Target, data: dict[str, Any]) -> Outcome:
    name, installed = release.project.name, build_and_find_gateway.find_gateway(target)
    sent = f"{data['uploadedBytes'] / 1e6:.2f} MB of images uploaded" if data["uploadedBytes"] else "no image uploaded"
    lines = [f"{name}: {pluralize(len(data['changes']), 'change') if data['changes'] else 'nothing to change'}, {sent}"]
    data |= {"address": "", "routes": [], "refused": []}
    if not installed or not installed.settings:
        lines.append("gateway: none that you may see")
    else:
        listed = list_deployed_routes(target, installed, release.namespace)
        data |= {"address": build_and_find_gateway.find_address(target, installed), **listed.as_data()}
        counted = f"{pluralize(len(listed.routes), 'route')} accepted"
        lines += [format_refusal(each) for each in listed.refused]
        if release.settings.domain:
            data["address"] = f"https://{release.settings.domains[0]}"
        elif hosts := installed.settings.hosts.get(release.namespace):
            counted += f" for {', '.join(hosts)}"
        if release.prefix:
            counted += f" below {release.prefix}"
        if data["address"]:
            lines.append(f"gateway: {data['address']} ({counted})")
        else:
            lines.append(f"gateway: {counted}; it has no address that this machine reaches")
            lines.append(f"next: {target.complete_hint(build_and_find_gateway.suggest_port_forward(installed))}")
    return Outcome("ServicesDeployed", data=data, text="\n".join(lines))


def deliver_images(release: Release) -> Outcome:
    """Build and deliver the images for rendered manifests and charts. With a registry, no cluster is contacted.

    Raises SlothError.
    """
    if release.registry:
        delivery: Delivery = RegistryDelivery(release.registry, release.list_registries())
        images = release.build(AMD64, gateway=release.settings.gateway)
    else:
        with open_target(release.options, release.request.where) as target:
            delivery = _choose_delivery(release, target)
            images = release.build(target.architecture, gateway=release.settings.gateway, own=target.own)
    names = {role: image.reference(delivery.registry) for role, image in images.items()}
    data = {"images": names, "uploadedBytes": delivery.deliver(list(images.values()))}
    return Outcome("ServiceImages", data=data, text="\n".join(names.values()))


def undeploy(options: Options, where: TargetOptions, *, dry_run: bool, yes: bool) -> Outcome:
    """Delete the objects that the project has deployed. The namespace stays. Raises SlothError."""
    project = load_project(Path())
    name, namespace = project.name, choose_namespace(project, where)
    with open_target(options, where) as target:
        proposal = plan.compute_plan(target, name, namespace, [])
        migration = Migration(target, name, namespace, None)
        changes = [*migration.list_changes(), *plan.list_changes(proposal)]
        data = {"cluster": target.name, "project": name, "namespace": namespace, "changes": changes}
        shown = f"{name} on {target.name}, namespace {namespace}:\n{plan.format_changes(changes) or 'nothing to delete'}"
        shown = "\n".join([shown, *database.describe_kept_databases(proposal)])
        if dry_run or not (changes or proposal.plan.before):
            return Outcome("ServicesPlan", data=data, text=shown)
        show_and_confirm_plan(options, target, shown, changes, build_and_find_gateway.find_gateway(target), yes=yes)
        migration.apply(stretched(_MIGRATION_SECONDS), options.user.notify)
        store_rollback_versions.delete_history(target, name, namespace)
        if proposal.plan.before:
            target.client.manifests.apply(proposal)
            target.client.delete("configmaps", plan.manifest_set_name(name), namespace)
        if build_and_find_gateway.is_gateway_deleted(changes):
            target.open_port(None)
        if target.own:
            wait_until_pods_gone(target.client, name, namespace)
            _remove_unused_images(target, name)
    return Outcome(
        "ServicesUndeployed", data=data, text=f"{name}: {pluralize(len(changes), 'object')} deleted; the namespace stays"
    )
