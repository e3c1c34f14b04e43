"""Sets up containerd as the container runtime for Kubernetes."""

from __future__ import annotations

from sloth.api import Cluster, Node, Put, Step, Unit, file_with_logins, logins_toml, runtime_settings, runtime_unit_lines

from .kubelet import build_kubelet_settings
from .layout import get_pinned_runc_path, image
from .placement import USUAL, ContainerdLayout, get_containerd_layout
from .text import TEXTS, text

_CTR = "/usr/local/lib/sloth/bin/ctr"  # first in the PATH of steps
_PAUSE = "registry.k8s.io/pause:3.10.2"  # what kubeadm v1.36 and containerd v2.4 agree on


def render_containerd_config(node: Node, cluster: Cluster) -> str:
    """Containerd's configuration, version 3. Kubelet and containerd must use the same cgroup driver."""
    flags = node.machine.profile.containerd
    runc = get_pinned_runc_path(cluster.delivery)
    layout = get_containerd_layout(node, cluster)
    folders = {"ROOT": layout.root, "STATE": layout.state}
    return text(
        "containerd.toml",
        **folders,
        BESIDE="" if layout == USUAL else text("containerd-beside.toml", **folders),
        SANDBOX=image(cluster.delivery, "pause") or _PAUSE,
        FLAGS="".join(f"  {key} = {str(bool(value)).lower()}\n" for key, value in sorted(flags.items())),
        RUNC=f"  BinaryName = '{runc}'\n" if runc else "",
        SYSTEMD_CGROUP=str(build_kubelet_settings(node, cluster)["cgroupDriver"] == "systemd").lower(),
    )


def steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that write containerd's configuration and systemd unit."""
    layout = get_containerd_layout(node, cluster)
    binary = f"{layout.programs}/containerd"
    unit = Unit(name=layout.unit, reads=[layout.config], binary=binary, texts=TEXTS, template="containerd.service")
    ctr = Put(path=_CTR, content=f'#!/bin/sh\nexec {layout.programs}/ctr --address {layout.socket} "$@"\n', mode=0o755)
    # Where no process may lower its OOM score (a container without that right), asking for it would stop the unit.
    oom = "0" if node.machine.profile.containerd.get("restrict_oom_score_adj") else "-999"
    spec = cluster.spec
    return [
        *runtime_settings(node, spec, unit),
        *([] if layout == USUAL else [ctr]),
        file_with_logins(layout.config, render_containerd_config(node, cluster) + logins_toml(spec), spec, mode=0o644),
        *unit.steps(OOM=oom, OUTBOUND=runtime_unit_lines(spec), START=_render_exec_start(layout)),
    ]


def _render_exec_start(layout: ContainerdLayout) -> str:
    if layout == USUAL:
        return f"ExecStart={layout.programs}/containerd"
    # It looks for its shim in PATH first, where it would find the host's.
    path = f"{layout.programs}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
    return f"Environment=PATH={path}\nExecStart={layout.programs}/containerd --config {layout.config}"
