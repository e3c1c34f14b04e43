"""Validates and reads `spec.kubernetes.config`, which adds extra keys to config.yaml.

Only listed keys are accepted. The supervisor skips a key that it does not know, and reads a known one under several spellings
(`t`, `token+`), so a list of forbidden keys would let mistakes and aliases through.
Source of the keys: rancher/rke2 pkg/cli/cmds/{root,server,agent}.go, which also name every flag of K3s.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from fnmatch import fnmatchcase
from typing import Any

from sloth.errors import ConfigError
from sloth.model.node import Node
from sloth.model.secret import Reference
from sloth.model.spec import ClusterSpec

CONFIG_SCHEMA: Mapping[str, Any] = {
    "type": "object",
    "title": "Further settings",
    "description": "Further keys of config.yaml (K3s and RKE2 only). A secret is a reference, such as `{env: NAME}`.",
    "additionalProperties": {"if": {"type": "object"}, "then": {"$ref": "#/$defs/secret"}, "items": {"type": "string"}},
    "examples": [{"embedded-registry": True}],
}


@dataclass(frozen=True)
class Key:
    """A key that a spec may set."""

    kind: type
    on_workers: bool = False
    fetched: bool = False  # agents ask a server for it, once, when they start
    only: str = ""  # the variant that has it; "" = both
    choices: tuple[str, ...] = ()


KEYS: Mapping[str, Key] = {
    "airgap-extra-registry": Key(list, on_workers=True),
    "control-plane-probe-configuration": Key(list, on_workers=True, only="rke2"),  # workers have kube-proxy's pod
    "control-plane-resource-limits": Key(list, on_workers=True, only="rke2"),
    "control-plane-resource-requests": Key(list, on_workers=True, only="rke2"),
    "debug": Key(bool, on_workers=True),
    "default-runtime": Key(str, on_workers=True),
    "disable-default-registry-endpoint": Key(bool, on_workers=True),
    "egress-selector-mode": Key(str, fetched=True, choices=("agent", "cluster", "disabled", "pod")),
    "embedded-registry": Key(bool, fetched=True),
    "etcd-disable-snapshots": Key(bool),
    "etcd-expose-metrics": Key(bool),
    "etcd-s3": Key(bool),
    "etcd-s3-access-key": Key(Reference),
    "etcd-s3-bucket": Key(str),
    "etcd-s3-bucket-lookup-type": Key(str, choices=("auto", "dns", "path")),
    "etcd-s3-config-secret": Key(str),
    "etcd-s3-endpoint": Key(str),
    "etcd-s3-endpoint-ca": Key(str),
    "etcd-s3-folder": Key(str),
    "etcd-s3-region": Key(str),
    "etcd-s3-retention": Key(int),
    "etcd-s3-secret-key": Key(Reference),
    "etcd-s3-timeout": Key(str),
    "etcd-snapshot-compress": Key(bool),
    "etcd-snapshot-dir": Key(str),
    "etcd-snapshot-name": Key(str),
    "etcd-snapshot-retention": Key(int),
    "etcd-snapshot-schedule-cron": Key(str),
    "helm-job-image": Key(str),
    "image-credential-provider-bin-dir": Key(str, on_workers=True),
    "image-credential-provider-config": Key(str, on_workers=True),
    "kube-controller-manager-extra-mount": Key(list, only="rke2"),
    "kube-scheduler-extra-mount": Key(list, only="rke2"),
    "nonroot-devices": Key(bool, on_workers=True),
    "prefer-bundled-bin": Key(bool, on_workers=True, only="k3s"),
    "service-node-port-range": Key(str, fetched=True),
    "servicelb-namespace": Key(str, only="k3s"),
    "supervisor-metrics": Key(bool, fetched=True),
    "v": Key(int, on_workers=True),
    "vmodule": Key(str, on_workers=True),
}
_KINDS = {bool: "true or false", int: "a number", str: "a text", list: "a list", Reference: "a reference, such as `{env: NAME}`"}
# The tables below only explain a refusal.
_ALIASES = {"c": "config", "d": "data-dir", "i": "node-ip", "o": "write-kubeconfig", "s": "server", "t": "token"}
_FIELDS = {
    "cluster-cidr": "network.pods",
    "cluster-dns": "network.services",
    "cluster-domain": "network.dnsDomain",
    "cni": "network.cni",
    "disable": "kubernetes.disable",
    "disable-kube-proxy": "network.kubeProxy.enabled",
    "disable-network-policy": "kubernetes.disable",
    "etcd-arg": "kubernetes.etcd.args",
    "flannel-*": "network.cni",
    "ingress-controller": "kubernetes.disable",
    "kube-apiserver-arg": "kubernetes.apiServer.args",
    "kube-controller*-arg": "kubernetes.controllerManager.args",
    "kube-proxy-arg": "network.kubeProxy",
    "kube-scheduler-arg": "kubernetes.scheduler.args",
    "kubelet-arg": "kubernetes.kubelet.config",
    "node-external-ip": "network.kubeProxy.nodePortAddresses",
    "node-label": "pools[].labels",
    "node-taint": "pools[].taints",
    "private-registry": "kubernetes.registries",
    "profile": "kubernetes.hardening",
    "protect-kernel-defaults": "kubernetes.hardening",
    "resolv-conf": "network.resolver",
    "secrets-encryption": "kubernetes.encryption",
    "service-cidr": "network.services",
    "system-default-registry": "kubernetes.registries",
    "tls-san": "kubernetes.api.extraSANs",
}
_WEAKENING = (
    "write-kubeconfig*", "tls-san-security", "enable-pprof", "etcd-s3-insecure", "etcd-s3-skip-ssl-verify", "audit-policy-file",
    "pod-security-admission-config-file", "*-extra-env",
)  # fmt: skip
_MANAGED_KEYS = (
    "token*", "agent-token*", "server", "config", "data-dir", "cluster-*", "datastore-*", "node-*", "*-address", "*-port",
    "*-image", "*-path", "*-extra-mount", "disable-*",
)  # fmt: skip


def read_config(spec: ClusterSpec) -> Mapping[str, Any]:
    """Return the keys of the spec; a secret is a Reference."""
    given: Mapping[str, Any] = spec.kubernetes.options.get("config", {})
    return given


def build_extra_settings(node: Node, spec: ClusterSpec) -> dict[str, Any]:
    """Return the keys for this node, with secrets in plain text. Raises CredentialsError."""
    return {key: value.value.reveal() if isinstance(value, Reference) else value for key, value in _select_node_keys(node, spec)}


def has_secrets(node: Node, spec: ClusterSpec) -> bool:
    """Return whether the extra config.yaml keys for this node contain a secret."""
    return any(isinstance(value, Reference) for _, value in _select_node_keys(node, spec))


def _select_node_keys(node: Node, spec: ClusterSpec) -> list[tuple[str, Any]]:
    return [(key, value) for key, value in sorted(read_config(spec).items()) if node.is_control_plane or KEYS[key].on_workers]


def list_agent_fetched_settings(spec: ClusterSpec) -> dict[str, Any]:
    """Return the settings that the spec puts on servers, and that agents fetch from the servers."""
    found = {key: value for key, value in read_config(spec).items() if KEYS[key].fetched}
    return found if spec.network.kube_proxy.enabled else {**found, "disable-kube-proxy": True}


def find_config_problems(spec: ClusterSpec, variant: str) -> Iterator[ConfigError]:
    """Yield an error for each unlisted key, and each value of the wrong type. No value is shown, because it may be a secret."""
    known = {name: key for name, key in KEYS.items() if key.only in ("", variant)}
    for name, value in read_config(spec).items():
        where = f"spec.kubernetes.config.{name}"
        key = known.get(name)
        if key is None:
            why, hint = _explain_refusal(name, list(known), variant)
            yield ConfigError("kubernetes/config-key", f"spec.kubernetes.config: `{name}` {why}", where=where, hint=hint)
        elif type(value) is not key.kind or (key.choices and value not in key.choices):
            wanted = " or ".join(key.choices) or _KINDS[key.kind]
            yield ConfigError("kubernetes/config-value", f"{where} must be {wanted}", where=where, hint=f"write {wanted}")


def _explain_refusal(written: str, known: list[str], variant: str) -> tuple[str, str]:
    """Return the reason and a hint."""
    name = written.strip("-+ ")
    name = _ALIASES.get(name, name)
    if name in known:
        return "has a sign before or after its name", f"write `{name}`"
    for pattern, field in _FIELDS.items():
        if fnmatchcase(name, pattern):
            return "is set by sloth", f"use `spec.{field}`"
    if any(fnmatchcase(name, pattern) for pattern in _WEAKENING):
        return "can undo the cluster's hardening", f"remove `{written}`"
    if any(fnmatchcase(name, pattern) for pattern in _MANAGED_KEYS):
        return "changes what sloth sets or relies on", f"remove `{written}`"
    similar = get_close_matches(name, known, n=1, cutoff=0.8)
    return f"is not a supported key of {variant}", f"did you mean `{similar[0]}`?" if similar else f"remove `{written}`"
