"""Implements `sloth micro secret`. kubectl's `--from-env-file` would keep quotes and comments in the values."""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from sloth.addon_manager.render_manifest_templates import list_config_references
from sloth.errors import KubernetesError
from sloth.files.env_file import read_secret_file
from sloth.kube.wire import Object
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.common_command_options import Options, Outcome
from sloth.model.overridable_refusal import Waiver
from sloth.model.shared_cli_flag_names import ALLOW_DATA_LOSS
from sloth.operations.micro.deployment.actions import prepare_namespace
from sloth.operations.micro.deployment.read_project_for_deploy import choose_namespace
from sloth.operations.micro.deployment.target_cluster import Target, TargetOptions, open_target, unless_forbidden
from sloth.operations.micro.load_project import load_project
from sloth.runtime.prompt_for_override_flags import ask_waiver

# Written with the values and removed after the last restart, so that the next run finishes an interrupted one.
_RESTART_DUE = "micro.sloth.dev/restart-due"
_RESTARTED = "kubectl.kubernetes.io/restartedAt"
_WORKLOADS = ("deployment", "statefulset", "daemonset")


def store_secret(options: Options, where: TargetOptions, name: str, file: Path, *, dry_run: bool, may_replace: bool) -> Outcome:
    """Put a file's keys into the Secret, and restart the project's pods that use it. Raises SlothError."""
    values = {key: base64.b64encode(value.encode()).decode() for key, value in read_secret_file(file).items()}
    project = load_project(Path())
    namespace = choose_namespace(project, where)
    if not dry_run:
        prepare_namespace(options, where)
    with open_target(options, where) as target:
        existing = target.find("secrets", name, namespace) or {}
        data: dict[str, Any] = {"cluster": target.name, "namespace": namespace, "name": name, "keys": sorted(values)}
        data |= {"created": not existing, **_compare_keys(existing.get("data") or {}, values)}
        is_changed = bool(data["added"] or data["replaced"])
        due = existing.get("metadata", {}).get("annotations", {}).get(_RESTART_DUE)
        users = _find_workloads_using_secret(options, target, name, namespace) if is_changed or due else {}
        own = [title for title, item in users.items() if item["metadata"].get("labels", {}).get(PROJECT_LABEL) == project.name]
        data |= {"restarted": own, "notRestarted": [title for title in users if title not in own]}
        if dry_run:
            return Outcome("ServicesSecretPlan", data=data, text=_format_plan(data, needs_flag=not may_replace))
        if data["replaced"] and not may_replace:
            _require_consent(options, project.name, data)
        if is_changed:
            due = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}" if own else due
            _write_values(target, name, namespace, existing, values, due=due)
        if due:
            _restart_workloads(options, target, namespace, {title: users[title] for title in own}, due)
            target.client.patch("secrets", name, {"metadata": {"annotations": {_RESTART_DUE: None}}}, namespace)
        for title in data["notRestarted"]:
            command = target.complete_hint(f"sloth kube rollout restart {title} --namespace {namespace}")
            options.user.warn(f"{title} uses the Secret, but is no part of {project.name}; to restart it: {command}")
        return Outcome("ServicesSecret", data=data, text=_format_result(target, data))


def _compare_keys(stored: Mapping[str, str], values: Mapping[str, str]) -> dict[str, list[str]]:
    return {
        "added": sorted(values.keys() - stored.keys()),
        "replaced": sorted(key for key in values.keys() & stored.keys() if values[key] != (stored[key] or "")),
        "kept": sorted(stored.keys() - values.keys()),
    }


def _find_workloads_using_secret(options: Options, target: Target, name: str, namespace: str) -> dict[str, Object]:
    """Return the workloads whose pods use the Secret, by `kind/name`."""
    users = {}
    for kind in _WORKLOADS:
        items = unless_forbidden(partial(target.client.list, kind, namespace))
        if items is None:
            options.user.warn(f"you may not list {kind}s, so none is restarted")
        for item in items or ():
            if ("Secret", name) in list_config_references(item):
                users[f"{kind}/{item['metadata']['name']}"] = item
    return users


def _require_consent(options: Options, project: str, data: Mapping[str, Any]) -> None:
    """Ask before values are replaced, because the Secret may be their only copy. Raises KubernetesError."""
    if not ask_waiver(options, Waiver(ALLOW_DATA_LOSS, _format_plan(data, needs_flag=False), project)):
        raise KubernetesError(
            "micro/secret-exists",
            f"replacing values of the Secret {data['name']} in the namespace {data['namespace']} needs --allow-data-loss: "
            "nothing was changed",
            detail=f"these keys differ: {', '.join(data['replaced'])}",
            hint="sloth explain micro/secret-exists",
        )


def _write_values(
    target: Target, name: str, namespace: str, existing: Object, values: Mapping[str, str], *, due: str | None
) -> None:
    metadata: Object = {"name": name, "annotations": {_RESTART_DUE: due} if due else {}}
    if existing:
        metadata["resourceVersion"] = existing["metadata"]["resourceVersion"]  # consent covers only what was compared
        target.client.patch("secrets", name, {"metadata": metadata, "data": values}, namespace)
    else:
        target.client.create({"metadata": metadata, "data": values}, namespace, kind="secrets")


def _restart_workloads(options: Options, target: Target, namespace: str, workloads: Mapping[str, Object], due: str) -> None:
    """Start a rollout of each workload. Repeating the call with the same `due` timestamp starts no new rollout."""
    patch = {"spec": {"template": {"metadata": {"annotations": {_RESTARTED: due}}}}}
    for title, item in workloads.items():
        kind, name = title.split("/")
        target.client.patch(kind, name, patch, namespace)
        if item["spec"].get("paused"):
            options.user.warn(f"{title} is paused: its pods restart when it is resumed")


def _format_plan(data: Mapping[str, Any], *, needs_flag: bool) -> str:
    labels = {"added": "add", "replaced": "replace, and lose the old value", "kept": "keep", "restarted": "restart"}
    lines = [f"Secret {data['name']} on {data['cluster']}, namespace {data['namespace']}:"]
    lines += _format_labelled_names(data, labels) or ["nothing to change"]
    if needs_flag and data["replaced"]:
        lines.append("Without a terminal, this needs --allow-data-loss.")
    return "\n".join(lines)


def _format_result(target: Target, data: Mapping[str, Any]) -> str:
    state = "changed" if data["added"] or data["replaced"] else "exists"
    lines = [f"Secret {data['name']} {'created' if data['created'] else state} on {target.name}, namespace {data['namespace']}"]
    labels = {"added": "added", "replaced": "replaced", "kept": "kept, though not in the file", "restarted": "restarting"}
    lines += _format_labelled_names(data, labels)
    if data["restarted"]:
        command = f"sloth kube rollout status {' '.join(data['restarted'])} --namespace {data['namespace']}"
        lines.append(f"next: {target.complete_hint(command)}")
    return "\n".join(lines)


def _format_labelled_names(data: Mapping[str, Sequence[str]], labels: Mapping[str, str]) -> list[str]:
    return [f"  {label}: {', '.join(data[field])}" for field, label in labels.items() if data[field]]
