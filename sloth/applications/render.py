"""Renders the Kubernetes objects of an addon entry that uses the template `app` or `postgres`."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping, Sequence
from typing import Any

from sloth.addon_manager.definition import APP, POSTGRES, read_template
from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.render_manifest_templates import DATABASE, KEEP
from sloth.applications.application import get_database_name, get_database_values, has_own_database, list_workers
from sloth.applications.build_network_policies import build_ingress_peers, build_namespace_peer, render_policy
from sloth.applications.find_workloads_and_pods import SECOND_POD
from sloth.applications.postgres import OPERATOR, OPERATOR_NAMESPACE, has_replicas, render_database
from sloth.applications.render_site_ingress import (
    choose_request_host,
    get_path,
    list_domains,
    list_redirects,
    render_ingress_objects,
)
from sloth.applications.s3_bucket_settings import render_bucket_env_var
from sloth.applications.template_manifests import render_template_manifest
from sloth.applications.variable_resolution import Secrets, Variables, escape_for_pod_spec, has_reference, list_resolution_errors
from sloth.applications.volume_layout import (
    DISCARD,
    IMAGE_FOLDERS,
    Layout,
    encode_layout,
    extend_layout,
    list_mounts,
    list_volume_directories,
    normalize_path,
    render_fill_command,
)
from sloth.model.autoscaler_server_placement import forbid_eviction
from sloth.model.bundled_components import format_entry_point_name
from sloth.model.replicated_volumes import COPY_OF
from sloth.model.spec import EMPTY, AddonSpec

PART_OF = "app.kubernetes.io/part-of"
COMPONENT = "app.kubernetes.io/component"
MAX_NAME = 52  # of a CronJob
_VOLUME_GROUP = 1000


def render_entry(
    entry: AddonSpec,
    secrets: Mapping[str, str],
    files: Mapping[str, bytes] | None = None,
    layout: Layout | None = None,
    declared: Sequence[str] = (),
    *,
    env_file: Secrets = EMPTY,
) -> list[Object]:
    """Return all Kubernetes objects of an application or database. The only Job is the migration. Raises ConfigError.

    `files` maps paths in the container to their contents. `layout` is the directory layout of the existing PVC. `declared` lists
    the image's VOLUMEs that the PVC stores. `env_file` holds further secret variables that values may refer to, and is None if
    this computer lacks the `envFile`.
    """
    known = None if env_file is None else {**env_file, **secrets}
    objects = _AppRenderer(entry, layout or {}, known, declared).render(secrets, files or {}) if entry.use == APP else []
    if has_own_database(entry):
        name, values = get_database_name(entry), get_database_values(entry)
        objects += render_database(name, entry.namespace, values, {PART_OF: entry.name})
        if entry.is_isolated:
            objects.append(_render_database_policy(entry, name, values))
    return objects


def _render_database_policy(entry: AddonSpec, name: str, values: Mapping[str, Any]) -> Object:
    value = "allowFrom" if entry.use == POSTGRES else "database.allowFrom"
    peers = [build_namespace_peer(OPERATOR_NAMESPACE, {"app.kubernetes.io/name": OPERATOR})] if has_replicas(values) else []
    policy = render_policy(name, entry.namespace, {DATABASE: name}, values.get("allowFrom", ()), value=value, peers=peers)
    if has_replicas(values):
        policy["spec"]["podSelector"] = {"matchLabels": {COPY_OF: name}}
        policy["metadata"]["annotations"][KEEP] = "true"  # the servers outlast the removal of the entry
    return policy


def build_pod_selector(name: str) -> dict[str, str]:
    """Return the labels that the pods of site, workers and jobs share."""
    return {"app.kubernetes.io/name": name, "app.kubernetes.io/instance": f"{APP}-{name}"}


def list_ports(values: Mapping[str, Any]) -> dict[str, Mapping[str, int]]:
    """Return all ports by name, each with `port` and perhaps `public`."""
    ports = ({"http": values["port"]} if values.get("port") else {}) | dict(values.get("ports", {}))
    return {name: given if isinstance(given, Mapping) else {"port": given} for name, given in sorted(ports.items())}


def list_public_ports(values: Mapping[str, Any]) -> list[int]:
    return [given["public"] for given in list_ports(values).values() if "public" in given]


def derive_file_secret_key(path: str) -> str:
    """Return the key of a file in the Secret `NAME-files`."""
    name = re.sub(r"[^-.\w]", "_", path.rpartition("/")[2], flags=re.ASCII)[:100]
    return f"{hashlib.sha256(path.encode()).hexdigest()[:8]}-{name}"


def render_database_env_var(variable: str, database: str, key: str = "url") -> Object:
    """Return the item of a container's `env` for a key of the database's Secret."""
    return {"name": variable, "valueFrom": {"secretKeyRef": {"name": database, "key": key}}}


def render_cron_job(
    name: str, namespace: str, labels: Mapping[str, str], pod: Object, *, schedule: str, zone: str = ""
) -> Object:
    """Return the CronJob that runs this pod template."""
    timing = {"schedule": schedule, "timeZone": zone or "Etc/UTC"}
    return render_template_manifest(
        APP, "job", name=name, namespace=namespace, labels=labels, pod=forbid_eviction(pod), **timing
    )[0]


class _AppRenderer:
    """Fills the parts of the template with one entry's values."""

    def __init__(self, entry: AddonSpec, layout: Layout, secrets: Secrets, declared: Sequence[str]) -> None:
        for error in list_resolution_errors(entry, secrets).values():
            raise error
        self._secrets = secrets
        template = read_template(APP)
        self._entry = entry
        self._domains = list_domains(entry.values)
        self._ports = list_ports(entry.values)
        self._all_pods = build_pod_selector(entry.name)
        self._values = {**template.defaults(), **entry.values, "name": entry.name, "namespace": entry.namespace}
        volume = self._values["volume"]
        self._values |= {
            key: field.get("default") for key, field in template.values["properties"]["volume"]["properties"].items()
        }
        self._values |= volume if isinstance(volume, Mapping) else {}
        folders = list_volume_directories(entry.values)
        declared = [] if volume == DISCARD else sorted(set(declared) - set(map(normalize_path, folders)))
        layout = extend_layout(layout, folders, declared)
        folders += declared
        self._values |= {
            "declared": DISCARD if volume == DISCARD else " ".join(declared),
            "fill": render_fill_command(layout, declared),
        }
        files = [
            {"name": "files", "mountPath": path, "subPath": derive_file_secret_key(path), "readOnly": True}
            for path in sorted(entry.config_files)
        ]
        self._values |= {"hasVolume": bool(folders), "hasFiles": bool(files), "layout": encode_layout(layout)}
        self._values["mounts"] = [*list_mounts(layout, sorted(folders)), *files]
        # Two versions that write to the same files, such as an embedded database, may damage them.
        self._overlaps = not folders or self._values["shared"]

    def render(self, secrets: Mapping[str, str], files: Mapping[str, bytes]) -> list[Object]:
        values, name, namespace = self._values, self._entry.name, self._entry.namespace
        contents = {derive_file_secret_key(path): base64.b64encode(content).decode() for path, content in files.items()}
        objects = self._render("data", labels={PART_OF: name}, secrets=dict(secrets), contents=contents)
        if values["migrate"]:
            pod = self._render_pod("migration", {"command": values["migrate"]}, restart="Never")
            objects += self._render("migration", name=f"{name}-migration", labels=self._build_labels("migration"), pod=pod)
        replicas = self._entry.values.get("replicas", 1 if values["hasVolume"] else self._entry.default_replicas)
        objects += self._render_process(name, self._render_pod("web", {"command": values["command"]}), replicas)
        for worker, settings in list_workers(values).items():
            pod = self._render_pod(f"worker-{worker}", settings)
            objects += self._render_process(f"{name}-{worker}", pod, settings.get("replicas", 1))
        for job, settings in values["jobs"].items():
            pod = self._render_pod(f"job-{job}", settings, restart="Never")
            timing = {"schedule": settings["schedule"], "zone": settings.get("timeZone", "")}
            objects.append(render_cron_job(f"{name}-{job}", namespace, pod["metadata"]["labels"], pod, **timing))
        if self._entry.is_isolated and not self._entry.unknown_controller:
            peers = build_ingress_peers()
            objects.append(render_policy(name, namespace, self._all_pods, values["allowFrom"], value="allowFrom", peers=peers))
        return [*objects, *self._render_routes()]

    def _render_routes(self) -> list[Object]:
        values, name = self._values, self._entry.name
        # By name, so that old and new pods may listen on different ports.
        ports = [{"name": key, "port": given["port"], "targetPort": key} for key, given in self._ports.items()]
        objects = self._render("service", labels=self._build_labels("web"), servicePorts=ports) if ports else []
        for key, given in self._ports.items():
            if "public" in given:
                route = {"portName": key, "port": given["port"], "entryPoint": format_entry_point_name(given["public"])}
                objects += self._render("route", labels={PART_OF: name}, **route)
        if self._domains:
            site = {"issuer": values["issuer"], "ingress_class": values["ingressClass"], "path": get_path(self._entry.values)}
            site |= {"redirects": list_redirects(values), "tls_secret": values["tlsSecret"], "retries": True}
            objects += render_ingress_objects(name, self._entry.namespace, {PART_OF: name}, self._domains, service=name, **site)
        return objects

    def _render(self, part: str, **more: Any) -> list[Object]:
        return render_template_manifest(APP, part, **self._values | more)

    def _build_labels(self, component: str) -> dict[str, str]:
        return {**self._all_pods, PART_OF: self._entry.name, COMPONENT: component}

    def _render_process(self, name: str, pod: Object, replicas: int) -> list[Object]:
        annotations = {IMAGE_FOLDERS: self._values["declared"]} if self._values["declared"] else {}
        if name == self._entry.name and replicas > 1 and "replicas" not in self._entry.values:
            annotations[SECOND_POD] = "true"
        return self._render(
            "process",
            name=name,
            labels=pod["metadata"]["labels"],
            pod=pod,
            replicas=replicas,
            metadata={"annotations": annotations} if annotations else {},
            overlaps=self._overlaps,
            strategy="RollingUpdate" if self._overlaps else "Recreate",
            isSpread=replicas > 1 and not self._values["hasVolume"],  # on one node, a budget would block its drain
        )

    def _render_pod(self, component: str, own: Mapping[str, Any], *, restart: str = "Always") -> Object:
        """Render a process's pod template. `own` holds the process's command and the values that override the entry's."""
        values = self._values
        is_web = component == "web"
        port = values["port"] if is_web else 0
        variables = Variables(self._entry, self._secrets, own)
        words = [*variables.resolve_command(values["entrypoint"] or ()), *variables.resolve_command(own["command"])]
        return self._render(
            "pod",
            labels=self._build_labels(component),
            allPods=self._all_pods,
            hasNeighbours=bool(values["hasVolume"] and (not is_web or self._overlaps or values["workers"])),
            opensVolume=values["hasVolume"] and not values["user"],
            preparesVolume=bool(values["fill"] or (values["hasVolume"] and not values["user"])),
            restartPolicy=restart,
            failsOver=has_own_database(self._entry) and has_replicas(get_database_values(self._entry)),
            dropsRaw=self._entry.is_isolated,
            context=self._render_context() or "",
            **{"command": [], "args": []}
            | {"args" if values["entrypoint"] is None else "command": list(map(escape_for_pod_spec, words))},
            env=self._list_variables(variables),
            health=variables.resolve_path(values["health"]) if is_web else "",
            port=port,
            containerPorts=[{"name": key, "containerPort": given["port"]} for key, given in self._ports.items() if is_web],
            probesPort=not values["health"],
            drains=bool(port) and self._overlaps,
            host=choose_request_host(next(iter(self._domains), "")),
            group=values["user"] or _VOLUME_GROUP,
            **{key: own.get(key, values[key]) for key in ("cpu", "memory", "memoryLimit")},
        )[0]

    def _render_context(self) -> Object:
        """Return the container's security context. With raw sockets, a pod could forge the address that a policy allows."""
        if user := self._values["user"]:
            identity = {"runAsUser": user, "runAsGroup": user, "runAsNonRoot": True, "allowPrivilegeEscalation": False}
            return {**identity, "capabilities": {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]}}
        return {"capabilities": {"drop": ["NET_RAW"]}} if self._entry.is_isolated else {}

    def _list_variables(self, variables: Variables) -> list[Object]:
        listed = []
        for name, value in sorted(variables.written.items()):  # the record keeps no order
            if isinstance(value, Mapping) and "bucket" in value:
                listed.append(render_bucket_env_var(name, self._entry, value["bucket"]))
            elif isinstance(value, Mapping):
                listed.append(render_database_env_var(name, value.get("from", get_database_name(self._entry)), value["database"]))
            else:
                listed.append({"name": name, "value": escape_for_pod_spec(variables.resolve_variable(name))})
        # The kubelet resolves only references to earlier variables.
        return sorted(listed, key=lambda item: has_reference(item.get("value", "")))
