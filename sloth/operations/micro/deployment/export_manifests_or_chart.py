"""Exports a deployment as manifests or a Helm chart for other tools. No cluster is contacted, and no private key is printed."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import msgspec

from sloth.errors import ConfigError, UsageError
from sloth.files.atomic_write import explain_write_errors
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.kube.wire import Object
from sloth.micro.gateway import export_as_gateway_api
from sloth.micro.gateway.jwt_keys_and_signing import create_key, project_issuer
from sloth.micro.gateway.settings import Jwt
from sloth.model.architecture import AMD64
from sloth.model.common_command_options import Outcome
from sloth.operations.micro.deploy_settings import TABLE
from sloth.operations.micro.deployment.build_and_find_gateway import create_gateway
from sloth.operations.micro.deployment.chart import create_chart
from sloth.operations.micro.deployment.check_asgi_apps_under_prefix import check_prefixed_apps
from sloth.operations.micro.deployment.check_removed_event_handlers import warn_of_exported_changes
from sloth.operations.micro.deployment.choose_event_broker import choose_exported_broker, warn_without_fsync
from sloth.operations.micro.deployment.choose_gateway_service_type import find_configured_service_type, require_service_type
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.database import add_database_wait, create_database
from sloth.operations.micro.deployment.database_migration_job import compute_checksum, create_migration_job
from sloth.operations.micro.deployment.ingress import create_ingress
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.route_checks import check_with_own_gateway
from sloth.operations.micro.deployment.service_objects import create_environment, create_services
from sloth.operations.micro.deployment.sharing_checks import warn_of_unknown_gateway
from sloth.operations.micro.deployment.signing_keys import KEY_FIELD, load_or_create_login_key, login_key_secret_name
from sloth.operations.micro.images.deliver_to_nodes import LOCAL_REGISTRY, RegistryDelivery
from sloth.operations.micro.images.project_files import EXPORT_HEADER


def render_manifests(release: Release) -> Outcome:
    """Render the manifests that `deploy` would apply. Raises SlothError."""
    home, _ = _prepare_export(release, gateway=release.settings.gateway)
    objects = _create_services(release, home)
    if release.settings.gateway:
        check_with_own_gateway(release, release.gateway, objects)
        require_service_type(release)
        objects += create_gateway(home, release.gateway, release.settings.gateway_replicas, find_configured_service_type(release))
    return _build_manifests_outcome(release, [*objects, *create_ingress(release, home)])


def render_gateway_api(release: Release) -> Outcome:
    """Render the services, with objects for Envoy Gateway in place of sloth's gateway. Raises SlothError."""
    if release.settings.domain:
        summary = "`domain` is for sloth's gateway: Envoy Gateway takes `hosts` and `tls` of [tool.sloth.micro.gateway]"
        raise UsageError("micro/deploy-options", summary, hint="sloth micro deploy --render")
    # Envoy Gateway runs its proxies in its own namespace, and labels them with their Gateway.
    settings = msgspec.structs.replace(
        release.settings, gateway_namespace=release.settings.gateway_namespace or "envoy-gateway-system"
    )
    home, _ = _prepare_export(replace(release, settings=settings), gateway=False)
    owner = "gateway.envoyproxy.io/owning-gateway"
    labels = {f"{owner}-name": export_as_gateway_api.NAME, f"{owner}-namespace": release.namespace}
    home = replace(home, gateway_labels=labels, gateway_mark="")
    objects = _create_services(release, home)
    routes, warnings = export_as_gateway_api.export_objects(
        check_with_own_gateway(release, release.gateway, objects), release.gateway, release.namespace
    )
    if find_configured_service_type(release) != "LoadBalancer":
        summary = "Envoy Gateway would publish the services over plain HTTP: nothing was exported"
        hint = f'set `tls` in [tool.sloth.micro.gateway], or expose = "LoadBalancer" in {TABLE}'
        raise ConfigError("micro/export-undecided", summary, hint=hint)
    for warning in warnings:
        release.options.user.warn(warning)
    return replace(_build_manifests_outcome(release, [*objects, *routes]), warnings=tuple(warnings))


def _create_services(release: Release, home: Home) -> list[Object]:
    """Return the objects of the services, the database and the migration. New pods wait for the migration Job of their version.

    A Job is immutable, so each version has its own Job.
    """
    objects = create_services(release, home, create_environment(release, home, release.gateway))
    objects += create_database(release, home, is_exported=True)
    if not release.project.migrate:
        return objects
    job = create_migration_job(release, home)
    add_database_wait(job, home)
    role = job["metadata"]["name"]
    job["metadata"]["name"] += f"-{compute_checksum(job['spec'])}"
    command = ["python3", "-m", "sloth.micro.await_job", job["metadata"]["name"]]
    names = {each.name for each in release.services}
    pods = [
        each["spec"]["template"]["spec"] for each in objects if each["kind"] == "Deployment" and each["metadata"]["name"] in names
    ]
    for pod in pods:
        gate = home.create_container("await-migration", "services", command, cpu="10m", memory="64Mi")
        pod["initContainers"] = [gate, *pod.get("initContainers", ())]
    rules = [{"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["get"]}]
    return [job, *home.grant(pods[0]["serviceAccountName"], "Role", role, rules), *objects]


def write_chart(release: Release, folder: Path) -> Outcome:
    """Write a Helm chart into a new directory, or over a chart that sloth wrote earlier. Raises SlothError."""
    ours = (folder / "Chart.yaml").is_file() and (folder / "Chart.yaml").read_bytes().startswith(EXPORT_HEADER.rstrip().encode())
    if not ours and folder.exists() and (not folder.is_dir() or any(folder.iterdir())):
        summary = f"{folder} exists, and is no chart that sloth wrote"
        raise UsageError("micro/deploy-options", summary, hint="fill in `sloth micro deploy --chart NEW-FOLDER`")
    if release.settings.gateway and "serviceType: LoadBalancer" in _read_text_if_exists(folder / "values.yaml"):
        require_service_type(release)
    earlier = _read_text_if_exists(folder / "templates/services.yaml")
    home, registry = _prepare_export(release, gateway=release.settings.gateway, earlier=earlier)
    if release.settings.gateway:
        issuer = release.gateway.jwt or project_issuer(home.project, home.namespace, create_key())  # a value may name it later
        check_with_own_gateway(release, msgspec.structs.replace(release.gateway, jwt=issuer), _create_services(release, home))
    files = create_chart(release, home, registry)
    with explain_write_errors(folder):
        (folder / "templates").mkdir(parents=True, exist_ok=True)
        (folder / "templates/gateway.yaml").unlink(missing_ok=True)
        for name, text in files.items():
            (folder / name).write_text(text, encoding="utf-8")
    text = f"{folder}: the chart of {release.project.name}\nnext: {_suggest_images_command(release)}"
    return Outcome("ServicesChart", data={"folder": str(folder), "files": list(files)}, text=text)


def _read_text_if_exists(file: Path) -> str:
    return file.read_text(encoding="utf-8", errors="replace") if file.is_file() else ""


def _prepare_export(release: Release, *, gateway: bool, earlier: str | None = None) -> tuple[Home, str]:
    """Validate the export, and return its deployment context and its registry.

    The images are built because their names derive from their content.
    """
    registry = RegistryDelivery(release.registry, release.list_registries()).registry if release.registry else LOCAL_REGISTRY
    issuer, settings = _choose_issuer(release), release.settings
    if not (issuer or release.gateway.jwt) and any(route.needs_token for each in release.services for route in each.routes):
        release.options.user.warn(
            "guarded routes are refused until an issuer is set: [tool.sloth.micro.gateway.jwt], or a chart's `auth`"
        )
    if (settings.network_policy or settings.domain) and not (gateway or settings.gateway_namespace):
        summary = "the project brings no gateway, and its NetworkPolicies or Ingress must know where that runs"
        raise ConfigError("micro/no-policy", summary, hint="set `gateway_namespace` in [tool.sloth.micro.deploy]")
    if settings.own_database is not None:
        command = release.complete_command("sloth micro deploy --namespace-only")
        release.options.user.notify(f"to create the database's password: {command}")
    check_prefixed_apps(release, None)
    if not (gateway or settings.gateway_namespace):
        warn_of_unknown_gateway(release)
    broker = choose_exported_broker(release, earlier)
    images = release.build(AMD64, gateway=gateway)
    warn_without_fsync(release, broker, images)
    warn_of_exported_changes(release, earlier or "")
    return replace(release.create_home(images, registry), issuer=issuer, broker=broker), registry


def _choose_issuer(release: Release) -> Jwt | None:
    file, name = release.request.login_key, release.project.name
    if not release.issues_tokens:
        if file:
            raise UsageError("micro/deploy-options", f"no service of {name} issues tokens", hint="leave out --login-key")
        return None
    if not file:
        summary = f"{name} issues tokens, so its objects need the public half of a key"
        raise UsageError("micro/no-key", summary, hint=f"add --login-key {release.namespace}.key, which creates that file")
    issuer = load_or_create_login_key(file, name, release.namespace)
    words = [login_key_secret_name(name), "--from-file", f"{KEY_FIELD}={file}", "--namespace", release.namespace]
    command = release.complete_command(f"sloth kube create secret generic {shlex.join(words)}")
    release.options.user.notify(f"to deliver the key: {command}")
    return issuer


def _suggest_images_command(release: Release) -> str:
    given = {"--registry": release.request.registry, "--arch": release.request.architecture}
    given["--base"] = "" if release.request.base == "auto" else release.request.base
    flags = [f"{name} {value}" for name, value in given.items() if value]
    return release.complete_command(" ".join(["sloth micro deploy --images-only", *flags]))


def _build_manifests_outcome(release: Release, objects: Sequence[Object]) -> Outcome:
    release.options.user.notify(f"to deliver the images: {_suggest_images_command(release)}")
    head = EXPORT_HEADER
    for job in (each["metadata"]["name"] for each in objects if each["kind"] == "Job"):
        # The Job cannot expire by itself: each pod that starts later waits for it.
        note = f"after you restore or empty the database, delete the Job {job} and apply this again"
        release.options.user.notify(f"the migration runs once for this version: {note}")
        head += f"# The migration runs once for this version:\n# {note}.\n"
    return Outcome("ServiceManifests", data={"objects": list(objects)}, text=head + yaml_text(*objects, width=130))
