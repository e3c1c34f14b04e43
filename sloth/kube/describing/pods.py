"""Describes pods and pod templates."""

from __future__ import annotations

import shlex
from datetime import datetime

from sloth.kube.describing.description_blocks import Link, Text, flatten, humanize_field_name, omit_keys
from sloth.kube.describing.related_objects import RelatedObjects
from sloth.kube.wire import Object
from sloth.kube.workloads.times import format_age
from sloth.kube.workloads.typed_view_base import Map, part, parts

_CONTAINERS = (
    ("Init container", "initContainers", "initContainerStatuses"),
    ("Container", "containers", "containerStatuses"),
    ("Ephemeral container", "ephemeralContainers", "ephemeralContainerStatuses"),
)
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_PROBE_SETTINGS = {
    "periodSeconds": "every {} s",
    "initialDelaySeconds": "delay {} s",
    "timeoutSeconds": "timeout {} s",
    "failureThreshold": "fails after {}",
    "successThreshold": "passes after {}",
}
_SOURCES = {"configMapKeyRef": "ConfigMap", "configMapRef": "ConfigMap", "secretKeyRef": "Secret", "secretRef": "Secret"}


def describe_pod(item: Object, around: RelatedObjects, out: Text, now: datetime) -> None:
    """Add the pod's node, and each container's state, last state, restarts, resources, environment and mounts."""
    spec, status = part(item, "spec"), part(item, "status")
    out.fields(
        [
            ("Node", Link("nodes", spec["nodeName"]) if spec.get("nodeName") else "not scheduled"),
            ("Phase", status.get("phase")),
            ("Reason", status.get("reason")),
            ("Message", status.get("message")),
            ("Addresses", [each.get("ip") for each in parts(status, "podIPs")] or status.get("podIP")),
            ("QoS class", status.get("qosClass")),
        ]
    )
    _add_pod_spec(out, omit_keys(spec, "nodeName"), status, now)
    states = [key for _, _, key in _CONTAINERS]
    out.rest("Other status", status, "phase", "reason", "message", "podIP", "podIPs", "qosClass", "conditions", *states)


def add_pod_template(out: Text, template: Map, now: datetime) -> None:
    """Add the template of a workload's pods."""
    inner = Text()
    inner.fields((humanize_field_name(key), value) for key, value in part(template, "metadata").items())
    _add_pod_spec(inner, part(template, "spec"), {}, now)
    out.part("Pod template", inner)


def _add_pod_spec(out: Text, spec: Map, status: Map, now: datetime) -> None:
    account = spec.get("serviceAccountName")
    out.fields(
        [
            ("Service account", account and Link("serviceaccounts", account)),
            ("Priority", spec.get("priorityClassName")),
            ("Node selector", spec.get("nodeSelector")),
            ("Tolerations", [_format_toleration(each) for each in parts(spec, "tolerations")]),
        ]
    )
    for title, containers, states in _CONTAINERS:
        found = {each["name"]: each for each in parts(status, states)}
        for each in parts(spec, containers):
            out.part(f"{title} {each['name']}", _describe_container(each, found.get(each["name"]) or {}, now))
    out.table("Volumes", [["NAME", "SOURCE"], *(row for each in parts(spec, "volumes") for row in _list_volume_rows(each))])
    shown = ("serviceAccountName", "serviceAccount", "priorityClassName", "nodeSelector", "tolerations", "volumes")
    out.rest("Other settings of the pod", spec, *shown, *(key for _, key, _ in _CONTAINERS))


def _describe_container(spec: Map, status: Map, now: datetime) -> Text:
    out = Text()
    shown = ("name", "image", "command", "args", "ports", "resources", "env", "envFrom", "volumeMounts", *_PROBES)
    in_effect = status.get("resources") if status.get("resources") != spec.get("resources") else None  # during a resize
    known = ("name", "image", "state", "lastState", "ready", "restartCount", "resources", "volumeMounts")
    out.fields(
        [
            ("Image", spec.get("image")),
            ("State", _format_state(part(status, "state"), now)),
            ("Last state", _format_state(part(status, "lastState"), now)),
            ("Ready", status.get("ready")),
            ("Restarts", status.get("restartCount")),
            ("Command", shlex.join(map(str, spec.get("command") or ()))),
            ("Arguments", spec.get("args")),
            ("Ports", [_format_port(each) for each in parts(spec, "ports")]),
            *((humanize_field_name(key), value) for key, value in omit_keys(part(spec, "resources"), "claims").items()),
            ("Claims", [" ".join(flatten(each)) for each in parts(part(spec, "resources"), "claims")]),
            ("In effect", in_effect),
            *((humanize_field_name(key), _format_probe(spec[key])) for key in _PROBES if spec.get(key)),
        ]
    )
    env = [[each["name"], _format_env_value(each)] for each in parts(spec, "env")]
    env += [[f"{each.get('prefix', '')}*", _format_env_source(each)] for each in parts(spec, "envFrom")]
    out.table("Environment", [["NAME", "VALUE"], *env])
    out.table("Mounts", [["PATH", "VOLUME", "OPTIONS"], *map(_list_mount_cells, parts(spec, "volumeMounts"))])
    out.rest("Other fields", omit_keys(spec, *shown) | omit_keys(status, *known))
    return out


def _format_state(state: Map, now: datetime) -> str:
    """Format a container's state: `Running for 3h (since …)`, `Terminated 5m ago: …`, `Waiting: CrashLoopBackOff: …`."""
    if "running" in state:
        started = part(state, "running").get("startedAt")
        return f"Running for {format_age(started, now)} (since {started})" if started else "Running"
    if end := part(state, "terminated"):
        ago = f" {format_age(end['finishedAt'], now)} ago" if end.get("finishedAt") else ""
        signal = f", signal {end['signal']}" if end.get("signal") else ""
        message = f": {end['message']}" if end.get("message") else ""
        times = " to ".join(end[key] for key in ("startedAt", "finishedAt") if end.get(key))
        summary = f"Terminated{ago}: {end.get('reason', '')}, exit code {end.get('exitCode')}{signal}{message}"
        return f"{summary} ({times})" if times else summary
    waiting = part(state, "waiting")
    return ": ".join(["Waiting", *(waiting[key] for key in ("reason", "message") if waiting.get(key))]) if state else ""


def _format_port(port: Map) -> str:
    others = flatten(omit_keys(port, "containerPort", "protocol"))
    return " ".join([f"{port['containerPort']}/{port.get('protocol', 'TCP')}", *others])


def _format_env_value(variable: Map) -> str:
    """Return an environment variable's literal value or its source. Values of Secrets are never looked up."""
    return _format_env_source(variable["valueFrom"]) if variable.get("valueFrom") else str(variable.get("value", ""))


def _format_env_source(source: Map) -> str:
    for key, kind in _SOURCES.items():
        if found := source.get(key):
            entry = f", key {found['key']}" if found.get("key") else ""
            return f"<from {kind} {found.get('name', '')}{entry}{', optional' if found.get('optional') else ''}>"
    if source.get("fieldRef"):
        return f"<field {source['fieldRef'].get('fieldPath', '')}>"
    return f"<{_format_union_field(source)}>"


def _format_union_field(choice: Map) -> str:
    """Format a union field, whose key names the chosen alternative: `configMap name=app`."""
    return " ".join(word for kind, settings in choice.items() for word in (kind, *flatten(settings)))


def _format_probe(probe: Map) -> str:
    if http := part(probe, "httpGet"):
        action = f"{http.get('scheme', 'HTTP').lower()} get {http.get('host', '')}:{http.get('port')}{http.get('path', '/')}"
        words = [action, *flatten(omit_keys(http, "scheme", "host", "port", "path"))]
    elif socket := part(probe, "tcpSocket") or part(probe, "grpc"):
        protocol = "grpc" if "grpc" in probe else "tcp"
        words = [f"{protocol} {socket.get('host', '')}:{socket.get('port')}", socket.get("service", "")]
    else:
        words = [shlex.join(part(probe, "exec").get("command") or ())]
    words += flatten(omit_keys(probe, "httpGet", "tcpSocket", "grpc", "exec", *_PROBE_SETTINGS))
    words += [form.format(probe[key]) for key, form in _PROBE_SETTINGS.items() if key in probe]
    return ", ".join(filter(None, words))


def _list_mount_cells(mount: Map) -> list[object]:
    options = ["ro" if mount.get("readOnly") else "rw", *flatten(omit_keys(mount, "mountPath", "name", "readOnly"))]
    return [mount["mountPath"], mount["name"], options]


def _list_volume_rows(volume: Map) -> list[list[str]]:
    """Return the table rows for a volume. Each source of a projected volume has its own row."""
    kinds = {kind: omit_keys(settings or {}, "sources") for kind, settings in omit_keys(volume, "name").items()}
    for settings in kinds.values():
        if "defaultMode" in settings:
            settings["defaultMode"] = f"{settings.pop('defaultMode'):04o}"
    projected = [["", _format_union_field(source)] for source in parts(part(volume, "projected"), "sources")]
    return [[volume["name"], _format_union_field(kinds)], *projected]


def _format_toleration(each: Map) -> str:
    operator = each.get("operator") or "Equal"
    condition = f"={each.get('value', '')}" if operator == "Equal" else f" {operator} {each.get('value', '')}".rstrip()
    key = f"{each['key']}{condition}" if each.get("key") else "every taint"
    effect = f": {each['effect']}" if each.get("effect") else ""
    return f"{key}{effect}" + (f" for {each['tolerationSeconds']}s" if "tolerationSeconds" in each else "")
