"""Builds the steps that prepare a host for kubeadm. The steps take one round trip and change nothing when repeated."""

from __future__ import annotations

from functools import lru_cache
from shlex import quote

from sloth.api import (
    Artifact,
    Cluster,
    Delivery,
    Do,
    Node,
    Put,
    Step,
    Unit,
    api_server_files,
    authentication_text,
    balancer_steps,
    credential_provider_files,
    credential_provider_flags,
    credential_provider_steps,
    deliver,
    disk_steps,
    list_node_artifacts,
    pod_network_steps,
    private_mode,
    registries_steps,
)

from . import hardening, host, runtime, settings, startup
from .config import list_api_server_sans, render_init_config, write_sans_file
from .kubelet import remove_outdated_flags, render_config_drop_in
from .layout import API_FILES, CONFIG, FRONT, JOINED_MARKER, SANS_FILE
from .placement import ContainerdLayout, get_containerd_layout
from .text import TEXTS, text

_DROP_IN = "/etc/sloth/kubelet.d/10-sloth.conf"
_KUBEADM_DROP_IN = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf"


def steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return all steps that prepare a host, in order."""
    layout = get_containerd_layout(node, cluster)
    return [
        *disk_steps(node, cluster, [layout.unit, "kubelet"], [layout.root, "/var/lib/etcd", "/etc/kubernetes"]),
        *host.install_packages(node, cluster),
        *remove_outdated_flags(node, cluster),
        *_deliver_artifacts(node, cluster, "binary"),
        *host.configure_kernel(node, cluster),
        *runtime.steps(node, cluster),
        *registries_steps(cluster.spec),
        *_deliver_artifacts(node, cluster, "image"),
        *pod_network_steps(node, cluster),
        *balancer_steps(cluster, [FRONT]),
        *(_control_plane_files(node, cluster) if node.is_control_plane else []),
        *hardening.host_steps(node, cluster),
        *credential_provider_steps(node, cluster),
        *_install_kubelet_service(node, cluster),
    ]


def _deliver_artifacts(node: Node, cluster: Cluster, kind: str) -> tuple[Step, ...]:
    wanted = tuple(each for each in list_node_artifacts(node, cluster) if each.kind == kind)
    return _build_deliveries(wanted, cluster.delivery, get_containerd_layout(node, cluster), baked=node.machine.profile.baked)


@lru_cache(maxsize=32)  # the nodes of a pool get the same
def _build_deliveries(
    wanted: tuple[Artifact, ...], delivery: Delivery, layout: ContainerdLayout, *, baked: bool
) -> tuple[Step, ...]:
    return tuple(step for artifact in wanted for step in deliver(layout.placed(artifact), delivery, baked=baked))


def _control_plane_files(node: Node, cluster: Cluster) -> list[Step]:
    return [
        Put(path=f"{API_FILES}/authentication.yaml", content=authentication_text(cluster.spec), mode=0o600),
        *api_server_files(cluster),
        *startup.write_startup_patches(node, cluster),
        *settings.write_annotation_patches(cluster),
        Put(path=CONFIG, content=render_init_config(node, cluster), mode=0o600),
        Do(
            title="renew the API server's certificate for its names",
            # The API server reads a new certificate by itself; nothing restarts.
            unless=f"! [ -s {JOINED_MARKER} ] || "
            f'[ "$(cat {SANS_FILE} 2>/dev/null)" = {quote(" ".join(list_api_server_sans(cluster)))} ]',
            run="rm -f /etc/kubernetes/pki/apiserver.crt /etc/kubernetes/pki/apiserver.key && "
            f"kubeadm init phase certs apiserver --config {CONFIG} >/dev/null",
            hint="kubeadm certs check-expiration",
        ),
        write_sans_file(cluster),
    ]


def _render_kubelet_unit_drop_in(node: Node, cluster: Cluster) -> str:
    flags = "".join(f" --{name}={value}" for name, value in credential_provider_flags(node, cluster).items())
    unit = text("10-kubeadm.conf").replace(" $KUBELET_EXTRA_ARGS", f"{flags} $KUBELET_EXTRA_ARGS")
    return hardening.with_kubelet_flags(unit, node, cluster)


def _install_kubelet_service(node: Node, cluster: Cluster) -> list[Step]:
    unit = Unit(
        name="kubelet",
        reads=[_DROP_IN, _KUBEADM_DROP_IN, *credential_provider_files(node, cluster)],
        binary="/usr/local/bin/kubelet",
        when="[ -e /var/lib/kubelet/config.yaml ]",
        texts=TEXTS,
        mode=private_mode(cluster),
    )
    here = "$(stat -c %s:%Y /usr/local/bin/kubelet)"
    return [
        Put(path=_DROP_IN, content=render_config_drop_in(node, cluster), mode=unit.mode),
        Put(path=_KUBEADM_DROP_IN, content=_render_kubelet_unit_drop_in(node, cluster), mode=unit.mode),
        *unit.steps(),
        Do(
            title="record the kubelet's version",
            # Running the binary costs 0.1 s of CPU; a no-op run reads this note instead.
            unless=f'grep -qF "{here} " /etc/sloth/kubeadm/kubelet-version',
            run="mkdir -p /etc/sloth/kubeadm && v=$(/usr/local/bin/kubelet --version) && "
            f'echo "{here} ${{v#Kubernetes }}" >/etc/sloth/kubeadm/kubelet-version',
        ),
    ]
