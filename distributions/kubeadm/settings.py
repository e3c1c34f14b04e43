"""Applies changed control-plane flags: kubeadm rewrites a static pod's manifest, and the kubelet restarts the pod.

An annotation in each manifest identifies its flags; it is added by a patch, so that `kubeadm init`, `join` and `upgrade` write it
too. Sources: kubernetes.io, "Reconfiguring a kubeadm cluster" (manifests by `kubeadm init phase`, and the ConfigMap for nodes
that join later), "Customizing components with the kubeadm API" (patches: `target[suffix][+patchtype].extension`).
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping

from sloth.api import (
    WHY,
    Ask,
    Cluster,
    Do,
    Facts,
    Node,
    Put,
    Retry,
    Script,
    Step,
    api_server_files,
    authentication_text,
    run_step,
)

from . import encryption
from .config import flags, render_init_config
from .etcd import with_installed_image
from .layout import CONFIG, PATCHES
from .static_pods import running

_ANNOTATION = "sloth.dev/settings"
# Static pod -> its part of the spec, and the phase that writes its manifest.
_PODS = {
    "etcd": ("etcd", "etcd local"),
    "kube-apiserver": ("apiServer", "control-plane apiserver"),
    "kube-controller-manager": ("controllerManager", "control-plane controller-manager"),
    "kube-scheduler": ("scheduler", "control-plane scheduler"),
}
# Values that YAML writes as they are, on one line. Others are known by the annotation alone.
_PLAIN = re.compile(r"[A-Za-z0-9._/:,=@%-]*[A-Za-z0-9._/,=@%-]\Z")


def hash_pod_flags(pod: str, cluster: Cluster) -> str:
    """Return a digest of a static pod's flags. The encryption of Secrets has a separate digest.

    The API server's digest includes the authentication configuration. The API server would reload that file by itself, but would
    reject an invalid file silently. A restart proves that the file is in effect.
    """
    settings = sorted(flags(_PODS[pod][0], cluster).items())
    if pod == "kube-apiserver" and cluster.spec.access.oidc:
        settings.append(("authentication", authentication_text(cluster.spec)))
    if pod == "kube-apiserver":
        settings += [(each.path, str(each.content)) for each in api_server_files(cluster)]
    return hashlib.sha256(json.dumps(settings).encode()).hexdigest()[:16]


def write_annotation_patches(cluster: Cluster) -> list[Step]:
    """Return the steps that write one patch per manifest. Each patch annotates the pod with the digest of its flags."""
    return [
        Put(
            path=f"{PATCHES}/{pod}1+strategic.json",
            content=json.dumps({"metadata": {"annotations": {_ANNOTATION: hash_pod_flags(pod, cluster)}}}),
        )
        for pod in _PODS
    ]


def has_current_flags(facts: Facts, cluster: Cluster) -> bool:
    """Return whether every manifest was written for the spec's flags and still contains the flags."""
    return all(_is_pod_up_to_date(pod, facts, cluster) for pod in _PODS)


def _is_pod_up_to_date(pod: str, facts: Facts, cluster: Cluster) -> bool:
    seen = set(facts.get(f"kube.flags.{pod}").split())
    return facts.get(f"kube.settings.{pod}") == hash_pod_flags(pod, cluster) and seen.issuperset(
        _list_unquoted_flags(pod, cluster)
    )


def _list_unquoted_flags(pod: str, cluster: Cluster) -> list[str]:
    settings: Mapping[str, str] = flags(_PODS[pod][0], cluster)
    return [f"--{name}={value}" for name, value in sorted(settings.items()) if _PLAIN.match(value)]


def apply(node: Node, cluster: Cluster) -> Script[None]:
    """Recreate each component whose flags have changed, and wait until the component works before the next is recreated."""
    checks = "; ".join(f"{{ {_render_applied_check(pod, cluster)}; }} || echo {pod}" for pod in _PODS)
    stale = (yield from run_step(Ask(title="find components with other settings", run=f"{checks}; true"))).out.split()
    if not stale:
        return
    own = Put(path=CONFIG, content=render_init_config(node, with_installed_image(node, cluster)), mode=0o600)
    shared = Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600)
    yield [
        *encryption.files(cluster),
        *write_annotation_patches(cluster),
        own,
        *(step for pod in stale for step in _rewrite_manifest(pod, node)),
        *([] if own == shared else [shared]),
        Do(
            title="update the configuration for joining nodes",
            run=f"kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null",
            retry=Retry(attempts=3, delay=2.0, reason="the API server may have just started"),
            hint="sloth up",
        ),
    ]


def _rewrite_manifest(pod: str, node: Node) -> list[Step]:
    return [
        Do(
            title=f"update the settings of {pod}",
            run=f"kubeadm init phase {_PODS[pod][1]} --config {CONFIG} >/dev/null",
            hint=f"sloth ssh {node.name} -- {WHY}",
        ),
        running(pod, node),
    ]


def _render_applied_check(pod: str, cluster: Cluster) -> str:
    """Return a shell condition that succeeds if the pod's manifest has the current digest and flags."""
    manifest = f"/etc/kubernetes/manifests/{pod}.yaml"
    marked = f"grep -q '^ *{_ANNOTATION}: \"*{hash_pod_flags(pod, cluster)}\"*$' {manifest}"
    return " && ".join([marked, *(f"grep -qx ' *- {flag}' {manifest}" for flag in _list_unquoted_flags(pod, cluster))])
