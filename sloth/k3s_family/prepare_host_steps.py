"""Prepares a host for the supervisor: one list of steps, one round trip, no changes when repeated.

Facts: the settings in the units of K3s and RKE2 (k3s-io/k3s install.sh, rancher/rke2 bundle/lib/systemd/system); images are in
agent/images of the data directory and imported again only if they changed and `.cache.json` exists (docs.k3s.io and docs.rke2.io,
"Air-Gap Install"); with `flannel-backend: none` or `cni: none` containerd uses /etc/cni/net.d and /opt/cni/bin; a drop-in folder
for containerd (docs.k3s.io "Advanced Options").
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from shlex import quote
from typing import Any

from sloth.certificates.node_certificate_file_type import LIFETIME_DAYS
from sloth.contracts.artifact_install_steps import IMPORT, deliver
from sloth.k3s_family.cis_hardening import build_hardening_steps, build_health_check, refuses_anonymous
from sloth.k3s_family.containerd_http_proxy import build_proxy_steps
from sloth.k3s_family.extra_config import has_secrets, read_config
from sloth.k3s_family.join_load_balancer import list_balancer_ports, list_join_address_steps
from sloth.k3s_family.node_membership_steps import build_removed_condition
from sloth.k3s_family.releases import keeps_images_pinned
from sloth.k3s_family.render_config_files import (
    AUTHENTICATION,
    build_kubelet_config,
    render_config_yaml,
    render_containerd_config,
    render_kubelet_config,
)
from sloth.k3s_family.restart_outdated_agents import record_agent_settings
from sloth.k3s_family.variant import CONTAINERD, K3sVariant
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.secret import Secret
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.node_setup.api_server_auth_config import authentication_text
from sloth.node_setup.file_templates import HOSTING, Texts
from sloth.node_setup.hardening import api_server_files, private_mode
from sloth.node_setup.kubelet_credential_provider import credential_provider_files, credential_provider_steps
from sloth.node_setup.local_api_load_balancer import balancer_steps
from sloth.node_setup.node_artifacts import list_node_artifacts
from sloth.node_setup.pod_network import pod_network_steps
from sloth.node_setup.prepare_operating_system import HOST_TOOLS, host_kernel, host_packages
from sloth.node_setup.proxy_and_certificates import runtime_unit_lines
from sloth.node_setup.registry_mirrors_and_logins import file_with_logins, render_registries_yaml
from sloth.node_setup.systemd_unit import Unit
from sloth.node_setup.wait_for_data_disks import disk_steps

TEXTS = Texts(__package__)
RESTART = "/usr/local/lib/sloth/restart-server"
_RESTART_TIMEOUT = 1500.0  # seconds, with the wait for other servers
_DATA_FOLDERS = (".", "agent", "agent/containerd", "agent/images", "data", "server", "server/db", "server/db/etcd")
_INGRESS = "-ingress-nginx"
# As RKE2's own units do. The control group tells these processes from a containerd of the host's owner.
_STOP_CHILDREN = """\
ExecStopPost=-/bin/sh -c 'for pid in $$(pgrep -x "containerd|kubelet"); do grep -qs /%n /proc/$$pid/cgroup && kill $$pid; done'
"""
# The variable is that of rancher/dynamiclistener, cert/cert.go, with which servers also sign the agents' certificates.
_LIFETIMES = f"""\
Environment=CATTLE_NEW_SIGNED_CERT_EXPIRATION_DAYS={LIFETIME_DAYS}
# The API server has a certificate in its memory that expires three years after its start.
RuntimeMaxSec=1000d
"""
_MEMBER = """\
# etcd leaves this file where its member was taken out. Started again, the node would join anew by itself.
ConditionPathExists=!{}
"""


def build_prepare_steps(
    node: Node, cluster: Cluster, variant: K3sVariant, *, own: Mapping[str, Any], host: Sequence[Step], sysctl: Mapping[str, str]
) -> list[Step]:
    """Return all steps that prepare a host for the supervisor, in order.

    `own`: the variant's keys of config.yaml; `host`, `sysctl`: its additional requirements for the host.
    """
    swap = not build_kubelet_config(node, cluster).get("failSwapOn", True)
    unit = build_supervisor_unit(node, cluster, variant)
    write_unit, start_unit = unit.steps(**_build_unit_variables(node, variant), OUTBOUND=runtime_unit_lines(cluster.spec))
    return [
        *_refuse_linked_etcd(node, variant),
        *disk_steps(node, cluster, [unit.name], [f"{variant.data}/{folder}" for folder in _DATA_FOLDERS]),
        *host_packages(node, HOST_TOOLS),
        *build_artifact_steps(node, cluster),
        *build_addon_image_steps(node, cluster, variant),
        _link_kubectl(variant),
        Put(path=WHY, content=_render_diagnosis_script(node, variant), mode=0o755),
        *host_kernel(swap=swap, more=sysctl, shared=node.machine.profile.shared_kernel, unit=unit.name),
        *host,
        *pod_network_steps(node, cluster, restart=_render_kube_proxy_restart(node, variant)),
        *build_hardening_steps(node, cluster, variant),
        *balancer_steps(cluster, list_balancer_ports(node, variant), build_health_check(node, cluster, variant)),
        *record_agent_settings(node, cluster, variant),
        *credential_provider_steps(node, cluster),
        *_write_config_files(node, cluster, variant, own),
        *build_proxy_steps(node, cluster.spec, variant, unit),
        write_unit,
        _reload_unit(unit),
        *list_join_address_steps(node, variant, unit),
        start_unit,
        record_binary_version(variant),
    ]


def build_artifact_steps(node: Node, cluster: Cluster, *, below: str = "") -> list[Step]:
    """Return the steps that install the binaries and image archives of the cluster's version.

    The artifacts of an older ingress controller are included if that controller is in use. `below` limits the steps to the files
    in that directory.
    """
    delivery, baked = cluster.delivery, node.machine.profile.baked
    used = {cluster.fact(server.name).get("kube.ingress") for server in cluster.control_plane}
    wanted = [
        each
        for each in delivery.artifacts
        if each.kind == "binary"
        and node.role in each.roles
        and each.path.startswith(below)
        and (not each.name.endswith(_INGRESS) or _INGRESS.strip("-") in used)
    ]
    return [
        step
        for artifact in wanted
        for step in (*deliver(artifact, delivery, baked=baked), *_truncate_archive_mtime(artifact.path))
    ]


def _truncate_archive_mtime(path: str) -> list[Step]:
    """Round an archive's mtime to whole seconds. Up to 1.37.2, `.cache.json` has no fractions, so other times look changed."""
    if "/agent/images/" not in path:
        return []
    is_round = f'[ "$(date -r {path} +%N)" = 000000000 ]'
    touch = f'touch -c -d "@$(stat -c %Y {path})" {path}'
    return [Do(title=f"round the time of {path}", unless=is_round, run=touch, hint=f"ls -l {path}")]


def build_addon_image_steps(node: Node, cluster: Cluster, variant: K3sVariant) -> list[Step]:
    """Return the steps that install addon images as archives, which are imported at the node's start, or at once if it runs."""
    steps: list[Step] = []
    for image in list_node_artifacts(node, cluster):
        if image.kind == "image":
            archive = replace(image, kind="binary", path=f"{variant.data}/agent/images/{image.name}.tar")
            there = f"! [ -S {CONTAINERD} ] || {variant.containerd} images ls -q name=={quote(image.ref)} | grep -q ."
            steps += [*deliver(archive, cluster.delivery), *_truncate_archive_mtime(archive.path)]
            steps.append(Do(title=f"import {image.ref}", unless=there, run=f"{variant.containerd} {IMPORT} {archive.path}"))
    return steps


def build_supervisor_unit(node: Node, cluster: Cluster, variant: K3sVariant) -> Unit:
    """Return the node's systemd unit for K3s or RKE2.

    The unit is first started when the node creates or joins the cluster. Control-plane nodes restart only one at a time.
    """
    server = node.is_control_plane
    reads = [
        variant.config,
        f"{variant.etc}/registries.yaml",
        _get_kubelet_config_path(variant),
        _get_containerd_config_path(variant),
    ]
    reads += credential_provider_files(node, cluster)
    return Unit(
        name=variant.unit(server=server),
        reads=[*reads, AUTHENTICATION, *(each.path for each in api_server_files(cluster))] if server else reads,
        binary=variant.binary,
        when=f"[ -s {variant.note} ] && ! {build_removed_condition(variant)}",
        restart=f"{RESTART} try" if server else "",
        timeout=_RESTART_TIMEOUT,
        texts=TEXTS,
        mode=private_mode(cluster),
        template="supervisor.service",
    )


def build_restart_step(node: Node, variant: K3sVariant, change: str, *, unless: str = "") -> Do:
    """Restart the supervisor and wait for it. A server waits for its turn, and refuses if etcd would lose quorum."""
    unit = variant.unit(server=node.is_control_plane)
    return Do(
        title=f"restart {unit} with {change}",
        unless=unless,
        run=RESTART if node.is_control_plane else f"systemctl restart {unit}",
        timeout=_RESTART_TIMEOUT,
        hint=f"journalctl -u {unit} -n 100",
    )


def record_binary_version(variant: K3sVariant) -> Do:
    """Record the binary's version with its size and time."""
    here = f"$(stat -c %s:%Y {variant.binary})"
    version = f"$({variant.binary} --version | sed -n 's/^{variant.name} version \\([^ ]*\\).*/\\1/p')"
    return Do(
        title=f"record the version of {variant.name}",
        unless=f'grep -qF "{here} " {variant.version_note}',
        run=f'mkdir -p /etc/sloth/{variant.name} && v={version} && [ -n "$v" ] && echo "{here} $v" >{variant.version_note}',
        hint=f"{variant.binary} --version",
    )


def _refuse_linked_etcd(node: Node, variant: K3sVariant) -> list[Step]:
    """Refuse a new RKE2 control-plane node whose etcd directory is a symbolic link.

    At a restart, RKE2 would copy the link instead of the database, which etcd's pod still locks (k3s-io/k3s
    pkg/etcd/store/store.go). RKE2's profile would not give the files to the user `etcd` (rancher/rke2 pkg/executor/staticpod).
    """
    if not (variant.static_pods and node.is_control_plane):
        return []
    folder = variant.etcd.data_dir
    problem = f"{variant.name} cannot use a symbolic link at {folder}: mount the disk there, or link the parent folder"
    return [
        Do(
            title="check that etcd's directory is not a symlink",
            unless=f"[ ! -L {folder} ] || [ -s {variant.note} ]",
            run=f"echo {quote(problem)} >&2; false",
            hint=f"sloth ssh {node.name} -- ls -ld {folder}",
        )
    ]


def _reload_unit(unit: Unit) -> Do:
    """Make systemd reload a changed unit. After a failed join nothing else would, and the next join would use the old unit."""
    return Do(
        title=f"reload the unit {unit.name}",
        unless=f'[ "$(systemctl show -P NeedDaemonReload {unit.name})" != yes ]',
        run="systemctl daemon-reload",
        hint=f"systemctl status {unit.name}",
    )


def _build_unit_variables(node: Node, variant: K3sVariant) -> dict[str, str]:
    server = node.is_control_plane
    return {
        "NAME": variant.name,
        "ROLE": "server" if server else "agent",
        "DOCS": f"https://docs.{variant.name}.io",
        "MEMBERSHIP": variant.membership,
        "MEMBER": _MEMBER.format(variant.tombstone) if variant.tombstone else "",
        "LIFETIMES": _LIFETIMES if server else "",
        "BINARY": variant.binary,
        "DATA": variant.data,
        "STOP": _STOP_CHILDREN if variant.static_pods else "",
    }


def _render_kube_proxy_restart(node: Node, variant: K3sVariant) -> str:
    """Return the shell text that restarts kube-proxy or kube-router inside the supervisor; "" if they are pods."""
    if variant.static_pods:
        return ""
    unit = variant.unit(server=node.is_control_plane)
    command = f"systemctl try-restart --no-block {unit}"
    if node.is_control_plane:
        # Firewalls of all servers may reload at once. The wait for its turn is a unit, so that the watcher goes on.
        command = f"systemd-run --quiet --collect --unit sloth-restore-rules {RESTART} unattended"
    return TEXTS.text("restart-embedded.sh", UNIT=unit, CONFIG=variant.config, COMMAND=command)


def _render_diagnosis_script(node: Node, variant: K3sVariant) -> str:
    unit = variant.unit(server=node.is_control_plane)
    admin = variant.admin.flags
    return TEXTS.text(
        "kube-why.sh",
        UNIT=unit,
        DATA=variant.data,
        KUBECONFIG=variant.kubeconfig,
        ADMIN=admin,
        TAKEN_OUT=build_removed_condition(variant),
        EVIDENCE=HOSTING.text("evidence.sh"),
    )


def _link_kubectl(variant: K3sVariant) -> Do:
    return Do(
        title="put kubectl into PATH",
        unless=f'[ "$(readlink /usr/local/bin/kubectl)" = {variant.kubectl} ]',
        run=f"ln -sfn {variant.kubectl} /usr/local/bin/kubectl",
        hint="ls -l /usr/local/bin/kubectl",
        installs="/usr/local/bin/kubectl",
    )


def _get_kubelet_config_path(variant: K3sVariant) -> str:
    return f"{variant.data}/agent/etc/kubelet.conf.d/10-sloth.conf"


def _get_containerd_config_path(variant: K3sVariant) -> str:
    return f"{variant.data}/agent/etc/containerd/config-v3.toml.d/10-sloth.toml"


def _write_config_files(node: Node, cluster: Cluster, variant: K3sVariant, own: Mapping[str, Any]) -> list[Step]:
    config = render_config_yaml(node, cluster, variant, own)
    registries = render_registries_yaml(cluster.spec, shared=read_config(cluster.spec).get("embedded-registry", False))
    steps: list[Step] = [
        file_with_logins(f"{variant.etc}/registries.yaml", registries, cluster.spec),
        Put(path=_get_kubelet_config_path(variant), content=render_kubelet_config(node, cluster), mode=private_mode(cluster)),
        Put(path=_get_containerd_config_path(variant), content=render_containerd_config(node)),
        _configure_image_cache(cluster.version, variant),
        Put(path=variant.config, content=Secret(config, known=False) if has_secrets(node, cluster.spec) else config, mode=0o600),
    ]
    if node.is_control_plane:
        restart = _render_restart_script(node, variant)
        authentication = authentication_text(cluster.spec, anonymous=not refuses_anonymous(cluster))
        steps += [
            Put(path=AUTHENTICATION, content=authentication, mode=0o600),
            *api_server_files(cluster, variant.exempt_namespaces),
            Put(path=RESTART, content=restart, mode=0o755),
        ]
    return steps


def _render_restart_script(node: Node, variant: K3sVariant) -> str:
    etcd = variant.etcd
    return TEXTS.text(
        "restart-server.sh",
        UNIT=variant.server_unit,
        NODE=node.name,
        ADMIN=variant.admin.flags,
        ASK_READY=variant.admin.ask_ready(seconds="$((2 * factor))"),
        OWN=etcd.flags(node.mesh_address),
        CREDENTIALS=etcd.credentials(seconds=5, indirect=True),
    )


def _configure_image_cache(version: str, variant: K3sVariant) -> Do:
    """Cache image imports, or import all archives at every start if skipping would expose images to garbage collection."""
    folder = f"{variant.data}/agent/images"
    if not keeps_images_pinned(version):
        return Do(
            title="import image archives at every start",
            unless=f"! [ -e {folder}/.cache.json ]",
            run=f"rm -f {folder}/.cache.json",
            hint=f"ls -la {folder}",
        )
    return Do(
        title="import image archives only when they changed",
        unless=f"[ -e {folder}/.cache.json ]",
        run=f"mkdir -p {folder} && touch {folder}/.cache.json",
        hint=f"ls -la {folder}",
    )
