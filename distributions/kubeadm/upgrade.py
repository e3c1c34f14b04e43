"""Upgrades a member with `kubeadm upgrade`, which continues after interruptions.

Order and commands: Kubernetes documentation, "Upgrading kubeadm clusters". kubeadm is installed first; the kubelet and the rest
follow with the preparation, when the node's control plane is upgraded already.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from shlex import quote

from sloth.api import SHELL_FACTOR, Artifact, Cluster, Do, Node, Put, Script, Step, Wait, deliver, list_node_artifacts

from . import etcd
from .config import render_init_config
from .kubelet import restart_kubelet
from .layout import ADMIN, API_ANSWERS, CONFIG, PATCHES, QUICK, WHY
from .startup import DNS_POD
from .static_pods import render_fast_pod_restart

UPGRADED = "/etc/sloth/kubeadm/upgraded"  # the version that `kubeadm upgrade` has brought this node to
# kubeadm's own checks that cannot hold for a CoreDNS that it does not know.
_DNS_IGNORED = ("CoreDNSMigration", "CoreDNSUnsupportedPlugins")
_DNS_PHASE = "addon/coredns"
_OWN_PATCHES = "/etc/sloth/kubeadm/patches-upgrade"
_LOG = "/var/lib/sloth/kubeadm-upgrade.log"
_LIMITS = "/etc/sloth/kubeadm/upgrade.json"
_MINUTES = {"upgradeManifests": 5, "kubernetesAPICall": 1, "etcdAPICall": 2}  # kubeadm's defaults (v1beta4, Timeouts)
# All patches, but without the single DNS server with which a new cluster begins.
_DNS_PATCH = quote(json.dumps({"spec": {"template": DNS_POD}}))
_COPY_PATCHES = (
    f"rm -rf {_OWN_PATCHES} && cp -r {PATCHES} {_OWN_PATCHES} && echo {_DNS_PATCH} >{_OWN_PATCHES}/corednsdeployment.json"
)


def preload(node: Node, cluster: Cluster) -> list[Step]:
    """Copy the new version's images, because the last control plane updates kube-proxy and CoreDNS on all nodes at once."""
    return [
        step
        for each in list_node_artifacts(node, cluster)
        if each.kind == "image"
        for step in _deliver_artifact(each, node, cluster)
    ]


def upgrade(node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
    """Upgrade kubeadm, then the control plane (or a worker's copy of the cluster's configuration). Records its completion."""
    kubeadm = [
        step for each in cluster.delivery.artifacts if each.name == "kubeadm" for step in _deliver_artifact(each, node, cluster)
    ]
    work = _upgrade_control_plane(node, cluster, first=first) if node.is_control_plane else [_upgrade_worker(node, cluster)]
    yield [*kubeadm, *work, _record_upgraded_version(cluster.version)]


def _deliver_artifact(artifact: Artifact, node: Node, cluster: Cluster) -> list[Step]:
    wanted = node.role in artifact.roles
    return deliver(artifact, cluster.delivery, baked=node.machine.profile.baked) if wanted else []


def _upgrade_control_plane(node: Node, cluster: Cluster, *, first: bool) -> list[Step]:
    own_dns = _is_coredns_from_source(cluster)
    ignored = ",".join([*(_DNS_IGNORED if own_dns else ()), *node.machine.profile.ignore_preflight])
    flags = "".join(
        [
            f" --ignore-preflight-errors={ignored}" if ignored else "",
            f" --skip-phases={_DNS_PHASE}" if own_dns else "",
        ]
    )
    verb = f"apply {cluster.version} --yes" if first else "node"
    answers = Wait(
        title="wait for the Kubernetes API",
        until=API_ANSWERS,
        diagnose="systemctl --no-pager status kubelet; journalctl -u kubelet -n 20 --no-pager -o cat",
        hint="journalctl -u kubelet -n 100",
    )
    config: list[Step] = [
        Do(
            title="update the cluster's configuration for the new version",
            # The images' tags and the flags of the spec; kubeadm takes them from the cluster, not from a file.
            unless=_render_upgraded_check(cluster.version),
            run=f"kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null",
            hint="kubeadm config validate",
        ),
    ]
    return [
        answers,
        Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600),
        *(config if first else []),
        *restart_kubelet(node, cluster, unless=_render_upgraded_check(cluster.version)),
        _renew_etcd_certificates(cluster.version),
        *([_wait_until_ready(node)] if first else []),
        _run_kubeadm_upgrade(f"kubeadm upgrade {verb}{flags}", cluster.version, server=True),
        *([_set_coredns_image(cluster)] if own_dns else []),
    ]


def _upgrade_worker(node: Node, cluster: Cluster) -> Do:
    ignored = ",".join(node.machine.profile.ignore_preflight)
    flags = f" --ignore-preflight-errors={ignored}" if ignored else ""
    return _run_kubeadm_upgrade(f"kubeadm upgrade node{flags}", cluster.version)


def _wait_until_ready(node: Node) -> Wait:
    """Wait until the node is Ready.

    A restarted kubelet may first report NotReady, and `kubeadm upgrade apply` checks only once.
    """
    return Wait(
        title=f"wait until {node.name} is Ready",
        until=f"sleep 1 && kubectl wait node/{node.name} --for=condition=Ready --timeout=20s {ADMIN.flags} >/dev/null",
        diagnose=WHY,
        hint="sloth status",
    )


def _renew_etcd_certificates(version: str) -> Do:
    """Renew etcd's certificates, which kubeadm skips when it skips etcd. etcd reads the files for each new connection."""
    names = ("etcd-server", "etcd-peer", "etcd-healthcheck-client")
    return Do(
        title="renew the certificates of etcd",
        unless=_render_upgraded_check(version),
        run=" && ".join(f"kubeadm certs renew {name} --config {CONFIG} >/dev/null" for name in names),
        hint="kubeadm certs check-expiration",
    )


def _run_kubeadm_upgrade(command: str, version: str, *, server: bool = False) -> Do:
    # Only its last lines are evidence; all of it is kept on the node.
    logged = f'{command} "$@" >{_LOG} 2>&1 || {{ tail -n 25 {_LOG} >&2; false; }}'
    parts = (
        [_COPY_PATCHES, _render_control_plane_args(), render_fast_pod_restart(logged)]
        if server
        else [_render_upgrade_args({}, ""), logged]
    )
    return Do(
        title=command.partition(" --")[0],
        unless=_render_upgraded_check(version),
        run=" && ".join(["mkdir -p /var/lib/sloth", *parts]),
        timeout=1200.0,
        hint=f"see {_LOG} on the node",
    )


def _render_control_plane_args() -> str:
    """Shell text that adds the patches, and keeps kubeadm from restarting an etcd that it would not change."""
    fields, flags = {"patches": {"directory": _OWN_PATCHES}}, f" --patches={_OWN_PATCHES}"
    without_etcd = _render_upgrade_args({**fields, "etcdUpgrade": False}, f"{flags} --etcd-upgrade=false")
    return f"if {etcd.render_up_to_date_check()}; then {without_etcd}; else {_render_upgrade_args(fields, flags)}; fi"


def _render_upgrade_args(fields: Mapping[str, object], flags: str) -> str:
    """Return shell code that sets further arguments for `kubeadm upgrade`.

    The arguments are `flags` or, with a timeout factor, a file with `fields` and kubeadm's multiplied timeouts. kubeadm must time
    out before the step does, because only then does kubeadm roll back. kubeadm rejects `flags` together with the file.
    """
    timeouts = dict.fromkeys(_MINUTES, "%sm")
    config = {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "UpgradeConfiguration", "apply": fields, "node": fields}
    minutes = " ".join(f"$(({each} * {SHELL_FACTOR}))" for each in _MINUTES.values())
    write = f"printf {quote(json.dumps(config | {'timeouts': timeouts}))} {minutes} >{_LIMITS}"
    return f"if [ {SHELL_FACTOR} = 1 ]; then set --{flags}; else {write} && set -- --config {_LIMITS}; fi"


def _render_upgraded_check(version: str) -> str:
    manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
    here = f"{{ ! [ -e {manifest} ] || grep -q 'kube-apiserver:{version}$' {manifest}; }}"
    return f'[ "$(cat {UPGRADED} 2>/dev/null)" = {version} ] && {here}'


def _record_upgraded_version(version: str) -> Do:
    return Do(
        title="record the new version",
        unless=f'[ "$(cat {UPGRADED} 2>/dev/null)" = {version} ]',
        run=f"mkdir -p {UPGRADED.rpartition('/')[0]} && echo {version} >{UPGRADED}.new && sync {UPGRADED}.new && "
        f"mv {UPGRADED}.new {UPGRADED}",
    )


def _is_coredns_from_source(cluster: Cluster) -> bool:
    """Return whether CoreDNS is built from source. kubeadm cannot migrate a CoreDNS newer than the version that it includes."""
    return any(each.name == "coredns" and each.origin == "source" for each in cluster.delivery.artifacts)


def _set_coredns_image(cluster: Cluster) -> Do:
    ref = next(each.ref for each in cluster.delivery.artifacts if each.name == "coredns")
    have = f"kubectl get deployment coredns -n kube-system -o jsonpath='{{.spec.template.spec.containers[0].image}}' {QUICK}"
    return Do(
        title=f"run {ref}",
        unless=f'[ "$({have})" = {quote(ref)} ]',
        run=f"kubectl set image deployment/coredns coredns={quote(ref)} -n kube-system {QUICK} >/dev/null",
        hint="kubectl -n kube-system describe deployment coredns",
    )
