"""Installs, configures or deletes kube-proxy in a running cluster.

sloth changes only the ConfigMap fields that the spec defines. `kubeadm init phase addon kube-proxy` would also reset the fields
that the cluster's owner has edited.
"""

from __future__ import annotations

import json
from shlex import quote
from typing import Any

import yaml

from sloth.api import (
    WHY,
    Ask,
    Cluster,
    Do,
    Node,
    Put,
    Retry,
    Script,
    Step,
    StepError,
    Wait,
    has_kube_proxy_field,
    kube_proxy_settings,
    merged,
    run_steps,
    yaml_text,
)

from .config import render_init_config
from .layout import ADMIN, CONFIG, QUICK

_KUBECTL = f"kubectl -n kube-system {QUICK}"
_FILE = "config.conf"
_PENDING = "sloth.dev/restart-pending"  # annotation of the ConfigMap: pods may still have its earlier content
# Annotation of kube-system: the spec had the field. Backups have it too. `kubeadm upgrade` would drop it from the ConfigMap.
_FROM_SPEC = "sloth.dev/kube-proxy"
_API_RETRY = Retry(attempts=5, delay=3.0, reason="the API server may have just started")


def update(server: Node, cluster: Cluster) -> Script[None]:
    """Install, reconfigure or delete kube-proxy so that it matches the spec."""
    results = yield from run_steps(
        [_read_object("configmap", "json"), _read_object("daemonset", "name"), _read_from_spec_annotation()]
    )
    config_map, daemon_set, from_spec = (result.out.strip() for result in results)
    if not from_spec and not has_kube_proxy_field(cluster):  # any difference is the owner's
        return
    steps: list[Step]
    if not cluster.spec.network.kube_proxy.enabled:
        delete = _retrying_step(
            "delete kube-proxy", f"{_KUBECTL} delete daemonset,configmap kube-proxy --ignore-not-found --wait=false"
        )
        steps = [*_upload_kubeadm_config(server, cluster), delete] if config_map or daemon_set else []
    elif config_map and daemon_set:
        steps = _reconfigure_steps(json.loads(config_map), server, cluster)
    else:
        install = _retrying_step("install kube-proxy", f"kubeadm init phase addon kube-proxy --config {CONFIG}")
        steps = [*_upload_kubeadm_config(server, cluster), install, _wait_for_rollout()]
    annotate = f"{_KUBECTL} annotate namespace kube-system --overwrite {_FROM_SPEC}"
    is_default = cluster.spec.network.kube_proxy.is_default
    if is_default and from_spec:
        steps.append(_retrying_step("record that kube-proxy has left the spec", f"{annotate}-"))
    elif not is_default and not from_spec:
        steps.insert(0, _retrying_step("record that kube-proxy follows the spec", f"{annotate}=spec"))
    if steps:
        yield steps


def _reconfigure_steps(config_map: dict[str, Any], server: Node, cluster: Cluster) -> list[Step]:
    have = _parse_config_map(config_map)
    settings = kube_proxy_settings(server, cluster)
    wanted = merged(have, {key: settings[key] for key in ("mode", "iptables") if key in settings})
    networks = settings.get("nodePortAddresses", [])
    if networks != (have.get("nodePortAddresses") or []):
        wanted["nodePortAddresses"] = networks
    restart: list[Step] = [
        _retrying_step("restart kube-proxy, one node at a time", f"{_KUBECTL} rollout restart daemonset/kube-proxy"),
        _wait_for_rollout(len(cluster.nodes)),
        _retrying_step("record kube-proxy's restart", f"{_KUBECTL} annotate configmap kube-proxy {_PENDING}-"),
    ]
    if wanted == have:
        return restart if _PENDING in config_map["metadata"].get("annotations", {}) else []
    patch = json.dumps({"metadata": {"annotations": {_PENDING: "true"}}, "data": {_FILE: yaml_text(wanted)}})
    title = f"set kube-proxy to {settings['mode']}, with NodePorts in {', '.join(networks) or 'the mesh'}"
    return [_retrying_step(title, f"{_KUBECTL} patch configmap kube-proxy --type merge -p {quote(patch)}"), *restart]


def _parse_config_map(config_map: dict[str, Any]) -> dict[str, Any]:
    try:
        found = yaml.safe_load(config_map.get("data", {}).get(_FILE, ""))
    except yaml.YAMLError:
        found = None
    if not isinstance(found, dict):
        raise StepError(
            "kubernetes/kube-proxy-config",
            f"ConfigMap kube-system/kube-proxy: `{_FILE}` is not a YAML map",
            hint="sloth kube get configmap kube-proxy -n kube-system -o yaml",
        )
    return found


def _upload_kubeadm_config(server: Node, cluster: Cluster) -> list[Step]:
    """Upload kubeadm's configuration to the cluster, where `kubeadm upgrade` reads whether kube-proxy is enabled."""
    return [
        Put(path=CONFIG, content=render_init_config(server, cluster), mode=0o600),
        _retrying_step("update kubeadm's configuration", f"kubeadm init phase upload-config kubeadm --config {CONFIG}"),
    ]


def _read_object(kind: str, output: str) -> Ask:
    run = f"{_KUBECTL} get {kind} kube-proxy --ignore-not-found -o {output}"
    return Ask(title=f"read kube-proxy's {kind}", run=run, retry=_API_RETRY)


def _read_from_spec_annotation() -> Ask:
    key = _FROM_SPEC.replace(".", r"\.")
    run = f"{_KUBECTL} get namespace kube-system -o jsonpath='{{.metadata.annotations.{key}}}'"
    return Ask(title="read whether kube-proxy follows the spec", run=run, retry=_API_RETRY)


def _retrying_step(title: str, command: str) -> Do:
    return Do(title=title, run=f"{command} >/dev/null", retry=_API_RETRY, hint="sloth up")


def _wait_for_rollout(node_count: int = 1) -> Wait:
    return Wait(
        title="wait for kube-proxy",
        until=f"kubectl rollout status daemonset/kube-proxy -n kube-system --timeout=20s {ADMIN.flags} >/dev/null",
        timeout=180.0 + 30 * node_count,
        diagnose=WHY,
        hint="sloth kube logs daemonset/kube-proxy -n kube-system",
    )
