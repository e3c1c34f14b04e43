"""Upgrades a member with `kubeadm upgrade`, which continues after interruptions.

Order and commands: Kubernetes documentation, "Upgrading kubeadm clusters". kubeadm is installed first; the kubelet and the rest
follow with the preparation, when the node's control plane is upgraded already.
"""

from __future__ import annotations

import json
from shlex import quote

from sloth.api import SHELL_FACTOR, Artifact, Cluster, Do, Node, Put, Script, Step, Wait, deliver

from .config import init_text
from .layout import API_ANSWERS, CONFIG, PATCHES, QUICK

UPGRADED = "/etc/sloth/kubeadm/upgraded"  # the version that `kubeadm upgrade` has brought this node to
# kubeadm's own checks that cannot hold for a CoreDNS that it does not know.
_DNS_IGNORED = ("CoreDNSMigration", "CoreDNSUnsupportedPlugins")
_DNS_PHASE = "addon/coredns"
_OWN_PATCHES = "/etc/sloth/kubeadm/patches-upgrade"
_LIMITS = "/etc/sloth/kubeadm/upgrade.json"
_MINUTES = {"upgradeManifests": 5, "kubernetesAPICall": 1, "etcdAPICall": 2}  # kubeadm's defaults (v1beta4, Timeouts)
# All patches but the one that lets a new cluster begin with a single DNS server.
_CHOOSE = f"rm -rf {_OWN_PATCHES} && cp -r {PATCHES} {_OWN_PATCHES} && rm -f {_OWN_PATCHES}/corednsdeployment.json"


def preload(node: Node, cluster: Cluster) -> list[Step]:
    """Copy the new version's images, because the last control plane updates kube-proxy and CoreDNS on all nodes at once."""
    return [step for each in cluster.delivery.artifacts if each.kind == "image" for step in _deliver(each, node, cluster)]


def upgrade(node: Node, cluster: Cluster, *, first: bool) -> Script[None]:
    """Upgrade kubeadm, then the control plane (or a worker's copy of the cluster's configuration). Records its completion."""
    kubeadm = [step for each in cluster.delivery.artifacts if each.name == "kubeadm" for step in _deliver(each, node, cluster)]
    work = _server(node, cluster, first=first) if node.is_control_plane else [_worker(node, cluster)]
    yield [*kubeadm, *work, _note(cluster.version)]


def _deliver(artifact: Artifact, node: Node, cluster: Cluster) -> list[Step]:
    wanted = node.role in artifact.roles
    return deliver(artifact, cluster.delivery, baked=node.machine.profile.baked) if wanted else []


def _server(node: Node, cluster: Cluster, *, first: bool) -> list[Step]:
    own_dns = _own_dns(cluster)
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
        Put(path=CONFIG, content=init_text(node, cluster), mode=0o600),
        Do(
            title="update the cluster's configuration for the new version",
            # The images' tags and the flags of the spec; kubeadm takes them from the cluster, not from a file.
            unless=_done(cluster.version),
            run=f"kubeadm init phase upload-config kubeadm --config {CONFIG} >/dev/null",
            hint="kubeadm config validate",
        ),
    ]
    return [
        answers,
        *(config if first else []),
        _kubeadm(f"kubeadm upgrade {verb}{flags}", cluster.version, patches=True),
        *([_dns(cluster)] if own_dns else []),
    ]


def _worker(node: Node, cluster: Cluster) -> Do:
    ignored = ",".join(node.machine.profile.ignore_preflight)
    flags = f" --ignore-preflight-errors={ignored}" if ignored else ""
    return _kubeadm(f"kubeadm upgrade node{flags}", cluster.version)


def _kubeadm(command: str, version: str, *, patches: bool = False) -> Do:
    shown = command.partition(" --")[0]
    return Do(
        title=shown,
        unless=_done(version),
        # Only its last lines are evidence; all of it is kept on the node.
        run=f"mkdir -p /var/lib/sloth && {_CHOOSE if patches else 'true'} && {_arguments(patches=patches)} && "
        f'{command} "$@" >/var/lib/sloth/kubeadm-upgrade.log 2>&1 '
        "|| { tail -n 25 /var/lib/sloth/kubeadm-upgrade.log >&2; false; }",
        timeout=1200.0,
        hint="see /var/lib/sloth/kubeadm-upgrade.log on the node",
    )


def _arguments(*, patches: bool) -> str:
    """Shell text that sets further arguments: with a factor, a file with kubeadm's default limits multiplied by it.

    kubeadm must reach its limits before the step does, because only then it rolls back. It refuses `--patches` beside the file.
    """
    folder = {"patches": {"directory": _OWN_PATCHES}} if patches else {}
    timeouts = dict.fromkeys(_MINUTES, "%sm")
    config = {"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "UpgradeConfiguration", "apply": folder, "node": folder}
    minutes = " ".join(f"$(({each} * {SHELL_FACTOR}))" for each in _MINUTES.values())
    write = f"printf {quote(json.dumps(config | {'timeouts': timeouts}))} {minutes} >{_LIMITS}"
    plain = f" --patches={_OWN_PATCHES}" if patches else ""
    return f"if [ {SHELL_FACTOR} = 1 ]; then set --{plain}; else {write} && set -- --config {_LIMITS}; fi"


def _done(version: str) -> str:
    manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
    here = f"{{ ! [ -e {manifest} ] || grep -q 'kube-apiserver:{version}$' {manifest}; }}"
    return f'[ "$(cat {UPGRADED} 2>/dev/null)" = {version} ] && {here}'


def _note(version: str) -> Do:
    return Do(
        title="record the new version",
        unless=f'[ "$(cat {UPGRADED} 2>/dev/null)" = {version} ]',
        run=f"mkdir -p {UPGRADED.rpartition('/')[0]} && echo {version} >{UPGRADED}.new && sync {UPGRADED}.new && "
        f"mv {UPGRADED}.new {UPGRADED}",
    )


def _own_dns(cluster: Cluster) -> bool:
    """Whether kubeadm does not know this CoreDNS: its migrations end with the version that it includes."""
    return any(each.name == "coredns" and each.origin == "source" for each in cluster.delivery.artifacts)


def _dns(cluster: Cluster) -> Do:
    ref = next(each.ref for each in cluster.delivery.artifacts if each.name == "coredns")
    have = f"kubectl get deployment coredns -n kube-system -o jsonpath='{{.spec.template.spec.containers[0].image}}' {QUICK}"
    return Do(
        title=f"run {ref}",
        unless=f'[ "$({have})" = {quote(ref)} ]',
        run=f"kubectl set image deployment/coredns coredns={quote(ref)} -n kube-system {QUICK} >/dev/null",
        hint="kubectl -n kube-system describe deployment coredns",
    )
