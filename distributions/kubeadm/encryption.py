"""Configures the encryption of Secrets at rest. All control-plane nodes get the same EncryptionConfiguration.

The provider is `secretbox` (XSalsa20 and Poly1305, keys of 32 bytes). It is strong, and unlike `aesgcm` it does not limit the
number of writes per key (kubernetes.io, "Encrypting Confidential Data at Rest", table "Providers for Kubernetes encryption at
rest"). The fields follow apiserver.config.k8s.io/v1, EncryptionConfiguration.
"""

from __future__ import annotations

import hashlib
import json
from itertools import groupby

from sloth.api import IDENTITY, WHY, Cluster, Do, Encryption, Facts, Node, Put, Retry, Script, Secret, Step, parse_encryption

from .config import render_init_config
from .layout import CONFIG, ENCRYPTION, PATCHES, QUICK
from .static_pods import running

_ANNOTATION = "sloth.dev/encryption"  # of the API server's pod: another configuration makes another pod
_MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"


def state(cluster: Cluster) -> Encryption | None:
    """Return the encryption configuration from the state, or None if the cluster was never encrypted."""
    return parse_encryption(cluster.record.encryption)


def document(now: Encryption) -> Secret:
    """Render the EncryptionConfiguration as a single line of JSON (valid YAML)."""
    providers: list[dict[str, object]] = []
    for plain, names in groupby(now.providers, key=lambda name: name == IDENTITY):
        keys = [{"name": name, "secret": now.keys[name].reveal()} for name in names if not plain]
        providers.append({"identity": {}} if plain else {"secretbox": {"keys": keys}})
    resources = [{"resources": ["secrets"], "providers": providers}]
    head = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
    return Secret(json.dumps({**head, "resources": resources}))


def read(text: str) -> Encryption:
    """Parse an EncryptionConfiguration that sloth rendered. Raises ValueError, KeyError or TypeError for other input."""
    providers: list[str] = []
    keys: dict[str, Secret] = {}
    for provider in json.loads(text)["resources"][0]["providers"]:
        [(kind, settings)] = provider.items()
        if kind not in ("identity", "secretbox"):
            raise ValueError(f"unknown encryption provider {kind}")
        found = {key["name"]: Secret(key["secret"]) for key in settings.get("keys", ())}
        providers += found or [IDENTITY]
        keys.update(found)
    numbers = [int(name.removeprefix("key")) for name in keys]
    return Encryption(providers=tuple(providers), keys=keys, serial=max(numbers, default=0))


def hash_config(now: Encryption) -> str:
    """Identifies the configuration without revealing its keys."""
    return hashlib.sha256(document(now).reveal().encode()).hexdigest()[:16]


def files(cluster: Cluster) -> list[Step]:
    """Return the steps that write the encryption files before the API server starts. Empty without encryption."""
    now = state(cluster)
    if now is None:
        return []
    patch = json.dumps({"metadata": {"annotations": {_ANNOTATION: hash_config(now)}}})
    return [
        Put(path=ENCRYPTION, content=document(now), mode=0o600),
        Put(path=f"{PATCHES}/kube-apiserver0+strategic.json", content=patch),
    ]


def is_applied(facts: Facts, cluster: Cluster) -> bool:
    """Whether the API server uses the recorded configuration."""
    now = state(cluster)
    return now is None or facts.get("kube.encryption") == hash_config(now)


def apply(node: Node, cluster: Cluster) -> Script[None]:
    """Apply the encryption configuration to this node's API server, and wait until the API server responds."""
    now = state(cluster)
    if now is None:
        return
    in_force = (
        f"grep -q '^ *{_ANNOTATION}: \"*{hash_config(now)}\"*$' {_MANIFEST}"
        f" && grep -q -- '--encryption-provider-config=' {_MANIFEST}"
    )
    yield [
        *files(cluster),
        Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600),
        Do(
            title="update the API server's encryption configuration",
            unless=in_force,
            run=f"kubeadm init phase control-plane apiserver --config {CONFIG} >/dev/null",
            hint=f"sloth ssh {node.name} -- {WHY}",
        ),
        running("kube-apiserver", node),
        Do(
            title="update the configuration for joining nodes",
            unless=f"kubectl get configmap kubeadm-config -n kube-system -o jsonpath='{{.data}}' {QUICK} "
            "| grep -q encryption-provider-config",
            run=f"kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null",
            retry=Retry(attempts=3, delay=2.0, reason="the API server has just started"),
        ),
    ]


def rewrite(server: Node, cluster: Cluster) -> Script[None]:
    """Rewrite every Secret unchanged, so that the first provider encrypts it. The data stays on the node."""
    everything = f"kubectl get secrets --all-namespaces -o json {QUICK} | kubectl replace -f - {QUICK} >/dev/null"
    yield Do(
        title="rewrite all Secrets",
        run=everything,
        timeout=600.0,
        retry=Retry(attempts=5, delay=2.0, reason="a Secret that changes at that moment is refused"),
        hint="sloth up",
    )
