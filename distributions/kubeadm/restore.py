"""Restores a control plane's data, or continues with one surviving member.

Facts: kubeadm uses existing authorities in /etc/kubernetes/pki (kubernetes.io, “Certificate Management with kubeadm”, custom
certificates), and etcd ignores `--initial-cluster` if it has data (etcd.io, “Configuration options”, clustering). Revisions are
raised and older ones marked compacted, because watchers ahead of the snapshot would otherwise wait forever
(kubernetes.io, “Operating etcd clusters”, restoring; etcdutl README, SNAPSHOT RESTORE). A member whose others are lost continues
with `--force-new-cluster` (etcd.io, “Configuration options”, unsafe features).
"""

from __future__ import annotations

from shlex import quote

from sloth.api import (
    SHELL_FACTOR,
    Ask,
    Cluster,
    Do,
    Node,
    Put,
    Script,
    Step,
    Wait,
    keep_copy_step,
    revision_bump,
    run_step,
    scratch_folder,
    set_aside_step,
)

from .config import render_init_config
from .encryption import files
from .failure import kubeadm, run_and_diagnose
from .joining import AS_KUBELET
from .layout import CONFIG, ENCRYPTION, ETCD_PKI, OWN_API_ANSWERS, QUICK, WHY, image
from .leaving import ETCD
from .reset import describe_node_state
from .server import member

PATHS = (
    "/etc/kubernetes/pki/ca.crt",
    "/etc/kubernetes/pki/ca.key",
    "/etc/kubernetes/pki/front-proxy-ca.crt",
    "/etc/kubernetes/pki/front-proxy-ca.key",
    "/etc/kubernetes/pki/sa.key",
    "/etc/kubernetes/pki/sa.pub",
    f"{ETCD_PKI}/ca.crt",
    f"{ETCD_PKI}/ca.key",
    ENCRYPTION,  # the record takes its keys over, and says what is in force
)


def halt(node: Node, cluster: Cluster) -> Script[None]:
    """Stop the node, and move etcd's data, the keys and the manifests aside."""
    yield set_aside_step(describe_node_state(node, cluster), node, cluster)


def restore(node: Node, cluster: Cluster, snapshot: str) -> Script[None]:
    """Restore the backup on a halted node."""
    scratch = scratch_folder(describe_node_state(node, cluster))
    name = f"{node.name}=https://{node.mesh_address}:2380"
    data = (
        f"rm -rf {scratch} && (umask 077; mkdir -p {scratch}) && "
        f"etcdutl snapshot restore {snapshot}/etcd.db --data-dir {scratch} "
        f"--name {node.name} --initial-cluster {name} --initial-advertise-peer-urls {name.partition('=')[2]} "
        # With the default token the cluster would get its old ID, and accept members that return with the old data.
        '--initial-cluster-token "$(cat /proc/sys/kernel/random/uuid)" '
        f"--bump-revision {revision_bump(cluster.record)} --mark-compacted >/dev/null 2>{snapshot}/said || "
        f"{{ cat {snapshot}/said >&2; rm -rf {scratch}; false; }}"
    )
    move_data = f"mv -T {scratch}/member /var/lib/etcd/member && rmdir {scratch}"  # it fails rather than replace data
    unpack = f"tar -C / --no-overwrite-dir --exclude={ENCRYPTION.lstrip('/')} -xpf {snapshot}/files.tar"
    steps: list[Step] = [
        *files(cluster),
        Do(title="restore the cluster's keys", run=f"(umask 022; mkdir -p {ETCD_PKI}) && {unpack}"),
        Do(title="restore the snapshot", run=data, timeout=600.0, hint=f"sloth ssh {node.name} -- df -h"),
        Do(title="switch etcd to the restored data", run=move_data),
        Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600),
        # CoreDNS came with the data; kubeadm takes it for one to migrate, which it cannot from a version newer than its own.
        kubeadm(
            "kubeadm init on the restored data",
            f"kubeadm init --config {CONFIG} --ignore-preflight-errors=DirAvailable--var-lib-etcd "
            "--skip-phases=addon/coredns --skip-token-print --skip-certificate-key-print",
            hint="sloth backup restore",
        ),
        # Their holders are gone. Until a lease expires, Services would lead to the addresses that pods had at the backup.
        Do(
            title="end the leases of the former leaders",
            run=f"kubectl delete lease -n kube-system kube-controller-manager kube-scheduler --ignore-not-found {QUICK}",
        ),
        *_update_provider_id(node),
        *_clear_stale_pod_cidr(node, cluster),
        member("restored"),
    ]
    yield from run_and_diagnose(steps, node.name)


def _update_provider_id(node: Node) -> list[Step]:
    """Register the node again if the restored data has another machine's id, because `spec.providerID` is immutable."""
    known = node.machine.provider_id
    return [_register_again("register the node with the id of its new machine", node, "providerID", known)] if known else []


def _clear_stale_pod_cidr(node: Node, cluster: Cluster) -> list[Step]:
    """Register the node again if the backup has a different pod CIDR for the node.

    Only the pod network `mesh` ignores a node's pod CIDR.
    """
    if cluster.spec.network.cni == "mesh":
        return []
    return [_register_again("register the node without its former pod CIDR", node, "podCIDR", node.lease.pod_cidr)]


def _register_again(title: str, node: Node, field: str, wanted: str) -> Do:
    """Return a step that recreates the Node if the immutable `field` of its spec differs from `wanted`."""
    get = f"kubectl get node {node.name} {QUICK}"
    return Do(
        title=title,
        unless=f"id=$({get} -o jsonpath='{{.spec.{field}}}') && [ \"${{id:-{wanted}}}\" = {quote(wanted)} ]",
        run=f"kubectl delete node {node.name} {QUICK} >/dev/null && systemctl restart kubelet && "
        f"n=0; until {get} >/dev/null 2>&1; do n=$((n + 1)); [ $n -lt $((60 * {SHELL_FACTOR})) ] || exit 1; sleep 1; done; "
        f"kubeadm init phase mark-control-plane --config {CONFIG} >/dev/null",
        timeout=180.0,
        hint=f"sloth ssh {node.name} -- journalctl -u kubelet -n 50",
    )


def force_alone(node: Node, cluster: Cluster) -> Script[None]:
    """Make this node the only etcd member with `--force-new-cluster`.

    The flag is removed from the manifest afterwards, because every restart would force a new cluster again.
    """
    flags = ETCD.flags(node.mesh_address)
    only = f'[ "$(etcdctl member list -w simple {flags} 2>/dev/null | wc -l)" = 1 ]'
    manifest = "/etc/kubernetes/manifests/etcd.yaml"
    forced = "pgrep -fx 'etcd .*--force-new-cluster.*' >/dev/null"
    running = f"etcdctl endpoint health {flags} >/dev/null 2>&1 && {only}"
    result = yield from run_step(
        Ask(title="check whether etcd has a single member", run=f"test -s {manifest} && {running}", check=False)
    )
    if not result.ok:
        yield [
            keep_copy_step(describe_node_state(node, cluster), node, cluster),
            Do(
                title="restart etcd with a single member",
                unless=f"grep -q -- --force-new-cluster {manifest}",
                run=_render_manifest_edit(r"s/^\( *\)- etcd$/&\n\1- --force-new-cluster=true/", manifest)
                + f" && grep -q force-new {manifest}",
            ),
            # The kubelet restarts etcd within seconds, unless it has not reached the API server since its own start, as after a
            # power cut: then it never ends the pod of the old manifest. A restarted one needs minutes without an API server.
            Do(
                title="start etcd with the new manifest",
                unless=forced,
                run=f"n=0; while [ $n -lt $((60 * {SHELL_FACTOR})) ] && ! {forced}; do sleep 1; n=$((n + 1)); done; {forced} || "
                "{ systemctl stop kubelet; pkill -x etcd; systemctl start kubelet; }",
                timeout=120.0,
            ),
            Wait(
                title="wait until etcd has a single member",
                until=running,
                timeout=300.0,
                diagnose=WHY,
                hint=f"sloth ssh {node.name} -- journalctl -u kubelet -n 50",
            ),
        ]
    yield [
        Do(
            title="restore etcd's normal start",
            unless=f"! grep -q -- --force-new-cluster {manifest}",
            run=_render_manifest_edit("/--force-new-cluster/d", manifest),
        ),
        Wait(
            title="wait for the API server of this node",
            until=f"{running} && {OWN_API_ANSWERS}",
            timeout=240.0,
            diagnose=WHY,
            hint="journalctl -u kubelet -n 100",
        ),
    ]


def scratch_etcd(cluster: Cluster) -> tuple[str, str]:
    """Return the shell code that temporarily unpacks etcd's static binary from its image, and the code that cleans up."""
    ref = image(cluster.delivery, "etcd")
    find = f"ref={ref}" if ref else "ref=$(sed -n 's/^ *image: //p' /etc/kubernetes/manifests/etcd.yaml)"
    begin = f'{find}; mkdir -p "$work/image" && ctr -n k8s.io images mount "$ref" "$work/image" >/dev/null || exit 1\n'
    begin += 'etcd="$work/image/usr/local/bin/etcd"'
    return begin, 'ctr -n k8s.io images unmount --rm "$work/image" >/dev/null 2>&1'


def render_api_server_mount() -> tuple[str, str]:
    """Return the shell code that mounts the API server's image for its static binary, and the code that unmounts the image."""
    find = "ref=$(sed -n 's/^ *image: //p' /etc/kubernetes/manifests/kube-apiserver.yaml)"
    begin = f'{find}; mkdir -p "$work/server" && ctr -n k8s.io images mount "$ref" "$work/server" >/dev/null || exit 1\n'
    begin += 'server="$work/server/usr/local/bin/kube-apiserver"'
    return begin, 'ctr -n k8s.io images unmount --rm "$work/server" >/dev/null 2>&1'


def _render_manifest_edit(change: str, manifest: str) -> str:
    """Return shell code that edits a copy of the manifest elsewhere and moves it back.

    The kubelet runs every file in the manifest directory.
    """
    aside = "/etc/kubernetes/sloth-etcd.new"
    return f"(umask 077; sed '{change}' {manifest} >{aside}) && mv {aside} {manifest}"


def reregister_kubelet(node: Node, cluster: Cluster) -> Script[None]:
    """Restart the kubelet, which registers its node only when it starts."""
    yield Do(title="register the kubelet again", run="systemctl restart kubelet")


def belongs(node: Node) -> Script[bool]:
    """Return whether the node and the cluster trust each other's CA, by calling the API with the kubelet's own certificate."""
    ask = f"said=$(kubectl get --raw /api {AS_KUBELET} 2>&1) && break"
    refused = "case $said in *x509*|*nauthorized*|*'must be logged in'*) exit 1 ;; esac"
    result = yield from run_step(
        Ask(
            title="check whether the node is trusted",
            run=f"for try in $(seq 10); do {ask}; {refused}; sleep 1; done",  # no answer at all says nothing of trust
            check=False,
        )
    )
    return result.ok
