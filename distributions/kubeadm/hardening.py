"""Hardens kubeadm's hosts for the safe defaults and `hardening: cis`. Numbers refer to the CIS Kubernetes Benchmark 1.12."""

from __future__ import annotations

from shlex import quote

from sloth.api import Cluster, Do, Node, Put, Step, create_etcd_user, delete_etcd_user, is_cis

from .kubelet import build_kubelet_settings, has_custom_certificate
from .layout import KUBELET_PKI

_KUBELET_CONFIG = "/var/lib/kubelet/config.yaml"
_ETCD_DATA = "/var/lib/etcd"
_FORMER_OWNER = "/etc/sloth/kubeadm/etcd-owner"  # of the data folder, if the host had one
_KEY, _CERTIFICATE = f"{KUBELET_PKI}/kubelet.key", f"{KUBELET_PKI}/kubelet.crt"
_FIRST_CERTIFICATE = (
    f"test -s {_CERTIFICATE} || {{ mkdir -p {KUBELET_PKI} && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubelet "
    f"-keyout {_KEY} -out {_CERTIFICATE} 2>/dev/null; }}"
)


def host_steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that harden a host. No step restarts a service."""
    if not cluster.record.hardening:
        return []
    return [*_restrict_kubelet_config(), *(_set_etcd_data_owner() if is_cis(cluster) and node.is_control_plane else [])]


def _restrict_kubelet_config() -> list[Step]:
    """Make the kubelet's configuration private (CIS 4.1.9).

    kubeadm makes the file world-readable in each join and upgrade, and the kubelet starts after both.
    """
    return [
        Put(
            path="/etc/systemd/system/kubelet.service.d/30-sloth-modes.conf",
            content=f"[Service]\nExecStartPre=-/bin/chmod 600 {_KUBELET_CONFIG}\n",
            mode=0o600,
            then="! systemctl is-enabled -q kubelet 2>/dev/null || systemctl daemon-reload",
        ),
        Do(
            title="make the kubelet's configuration private",
            unless=f'! [ -e {_KUBELET_CONFIG} ] || [ "$(stat -c %a {_KUBELET_CONFIG})" = 600 ]',
            run=f"chmod 600 {_KUBELET_CONFIG}",
        ),
    ]


def _set_etcd_data_owner() -> list[Step]:
    """Make the user etcd the owner of etcd's data directory, with mode 700 (CIS 1.1.11 and 1.1.12)."""
    note = f"mkdir -p /etc/sloth/kubeadm && stat -c '%u:%g %a' {_ETCD_DATA} >{_FORMER_OWNER}"
    return [
        create_etcd_user(),
        Do(
            title="give etcd's data to the user etcd",
            unless=f"[ \"$(stat -c '%U:%G %a' {_ETCD_DATA} 2>/dev/null)\" = 'etcd:etcd 700' ]",
            run=f"mkdir -p {_ETCD_DATA} && {{ [ -s {_FORMER_OWNER} ] || {{ {note}; }}; }} && "
            f"chown etcd:etcd {_ETCD_DATA} && chmod 700 {_ETCD_DATA}",
        ),
    ]


def removal_steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps that restore the owner of etcd's data and delete the user etcd, even if `cis` is no longer set."""
    if not (cluster.record.hardening and node.is_control_plane):
        return []
    give_back = Do(
        title="restore the owner of etcd's directory",
        unless=f"! [ -s {_FORMER_OWNER} ] || ! [ -d {_ETCD_DATA} ]",
        run=f'read -r owner mode <{_FORMER_OWNER} && chown "$owner" {_ETCD_DATA} && chmod "$mode" {_ETCD_DATA}',
        hint="sloth down",
    )
    return [give_back, delete_etcd_user()]


def with_kubelet_flags(unit: str, node: Node, cluster: Cluster) -> str:
    """Add CIS 4.2.9 and 4.2.12 to 4.2.14 as flags to the kubelet's unit, because audit tools do not read `--config-dir`."""
    if not is_cis(cluster):
        return unit
    fields = build_kubelet_settings(node, cluster)
    flags = {
        "tls-cipher-suites": ",".join(fields["tlsCipherSuites"]),
        "pod-max-pids": fields["podPidsLimit"],
        "seccomp-default": str(fields["seccompDefault"]).lower(),
    }
    before = ""
    if not has_custom_certificate(node, cluster):
        flags |= {"tls-cert-file": _CERTIFICATE, "tls-private-key-file": _KEY}
        before = f"ExecStartPre=/bin/sh -c {quote(_FIRST_CERTIFICATE)}\n"  # a kubelet that is told the files does not make them
    words = " ".join(f"--{name}={value}" for name, value in flags.items() if value != "")
    return unit.replace(" $KUBELET_EXTRA_ARGS", f" {words} $KUBELET_EXTRA_ARGS") + before
