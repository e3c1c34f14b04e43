"""Checks that the settings in `spec.host` and `pools[].host` do not break sloth's own setup of the nodes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from fnmatch import fnmatchcase

from sloth.config.format_validation_errors import Finding
from sloth.config.rules.context import Rule, RuleContext
from sloth.config.yaml_tree_with_positions import Path
from sloth.model.host_files_and_commands_spec import HostSetup
from sloth.node_setup.prepare_operating_system import MIN_WATCHES, OWN_SYSCTL, WATCHES_SYSCTL

Problem = tuple[Path, str, str]  # place below `host`, summary, hint
# The mesh is tested with ping, and modules are loaded on demand.
_NEEDED_SYSCTL = {**OWN_SYSCTL, "net.ipv4.icmp_echo_ignore_all": "0", "kernel.modules_disabled": "0"}
_KUBE_PROXY_SYSCTL = re.compile(r"net\.(netfilter\.)?nf_conntrack_(max|tcp_timeout_established|tcp_timeout_close_wait)")
# Patterns, each with all that is below it; why; what to do.
_RESERVED_PATHS = (
    ("*/.ssh/authorized_keys", "has the key that sloth logs in with", "use `authorizedKeys`"),
    ("/etc/localtime /etc/timezone", "is the time zone", "use `timezone`"),
    ("/proc /sys /dev /run /var/run", "does not outlast a reboot", "use `sysctl`, or a file in /etc/tmpfiles.d"),
    (
        "/etc/passwd /etc/shadow /etc/group /etc/sudoers /etc/fstab /etc/hostname /etc/machine-id /etc/ssh/ssh_host_*",
        "differs from host to host, and a wrong one locks sloth out",
        "edit it with an entry of `commands`",
    ),
    (
        "/etc/kubernetes /etc/rancher /etc/cni/net.d /etc/containerd/config.toml /etc/containerd/certs.d /etc/crictl.yaml "
        "/var/lib/kubelet /var/lib/etcd /var/lib/rancher /var/lib/containerd /var/lib/cni /opt/cni/bin "
        "/usr/local/bin/kubeadm /usr/local/bin/kubelet /usr/local/bin/kubectl /usr/local/bin/containerd* /usr/local/bin/ctr "
        "/usr/local/bin/crictl /usr/local/*bin/runc /usr/local/bin/etcd?tl /usr/local/bin/k3s /usr/local/bin/rke2 "
        "/etc/systemd/system/kubelet.service /etc/systemd/system/kubelet.service.d/10-kubeadm.conf "
        "/etc/systemd/system/containerd.service /etc/systemd/system/k3s*.service /etc/systemd/system/rke2*.service",
        "belongs to Kubernetes, which sloth sets up",
        "use the fields of `spec.kubernetes`, or a command with `when: after-join`",
    ),
    ("/etc/*sloth* /usr/*sloth* /var/lib/sloth*", "has a name that sloth keeps for its own files", "choose another path"),
)
_RESERVED_PACKAGES = {
    **dict.fromkeys(("kubelet", "kubeadm", "haproxy"), "sloth installs and runs it"),
    **dict.fromkeys(("containerd", "containerd.io", "docker.io", "docker-ce", "cri-o"), "it collides with the node's runtime"),
    "firewalld": "it starts at once and blocks the mesh",
}
_REBOOTS = re.compile(
    r"(?:^|[;&|({]|\b(?:then|else|do)\b)[ \t]*(?:(?:sudo|exec|nohup) +)*(?:(?:/usr)?/s?bin/)?"
    r"(?:(?:systemctl +(?:-\S+ +)*)?(?:reboot|poweroff)|shutdown(?! +-c))(?=$|[\s;&|)])",
    re.MULTILINE,
)
_QUOTED = re.compile(r"""<<-? *['"]?(\w+)['"]?.*?\n\s*\1$|'[^']*'|"[^"]*"|(?<!\S)#[^\n]*""", re.DOTALL | re.MULTILINE)


def check_host_setups(context: RuleContext) -> Iterator[Finding]:
    """Check the host setup of the cluster and of each pool."""
    spec = context.spec
    setups: dict[Path, HostSetup] = {("spec", "host"): spec.host}
    setups |= {context.pool_path(index, "host"): pool.host for index, pool in enumerate(spec.pools)}
    for base, setup in setups.items():
        sysctl = _check_sysctl(setup, has_kube_proxy=spec.network.kube_proxy.enabled)
        for path, summary, hint in (*_check_packages(setup), *_check_files(setup), *sysctl, *_check_commands(setup)):
            yield context.find("config/host", (*base, *path), summary, hint, rule="the host set-up must leave the node working")


def _check_packages(setup: HostSetup) -> Iterator[Problem]:
    for index, name in enumerate(setup.packages):
        if name in _RESERVED_PACKAGES:
            yield ("packages", index), f"the package {name} is refused: {_RESERVED_PACKAGES[name]}", f"remove `{name}`"


def _check_files(setup: HostSetup) -> Iterator[Problem]:
    paths = [file.path for file in setup.files]
    for index, file in enumerate(setup.files):
        field_path = ("files", index, "path")
        if {".", ".."} & set(file.path.split("/")):
            yield field_path, f"{file.path} has `.` or `..` in it", "write the path without them"
        if file.path in paths[:index]:
            yield field_path, f"{file.path} is listed twice", "remove one entry"
        for patterns, why, hint in _RESERVED_PATHS:
            if any(fnmatchcase(f"{file.path}/", f"{pattern}/*") for pattern in patterns.split()):
                yield field_path, f"{file.path} {why}", hint
                break
        yield from _check_reboot(file.on_change, ("files", index, "onChange"))


def _check_sysctl(setup: HostSetup, *, has_kube_proxy: bool) -> Iterator[Problem]:
    for key, value in setup.sysctl.items():
        field_path = ("sysctl", key)
        if _NEEDED_SYSCTL.get(key, value) != value:
            yield field_path, f"{key} is {value}, but nodes need {_NEEDED_SYSCTL[key]}", f"remove `{key}`"
        elif key == WATCHES_SYSCTL and not (value.isdigit() and int(value) >= MIN_WATCHES):
            yield field_path, f"{key} is {value}, but nodes need at least {MIN_WATCHES}", f"remove `{key}`"
        elif has_kube_proxy and _KUBE_PROXY_SYSCTL.fullmatch(key):
            yield field_path, f"{key} is set by kube-proxy at each start", f"remove `{key}`"


def _check_commands(setup: HostSetup) -> Iterator[Problem]:
    identities = [command.name or command.run for command in setup.commands]
    for index, command in enumerate(setup.commands):
        if identities[index] in identities[:index]:
            yield ("commands", index), "this command is listed twice", "give each its own `name`"
        if command.reboot and command.after_join:
            yield ("commands", index, "when"), "a command that needs a reboot runs before the join", "remove `when`"
        for name, text in (("run", command.run), ("unless", command.unless), ("undo", command.undo)):
            yield from _check_reboot(text, ("commands", index, name))


def _check_reboot(text: str, field_path: Path) -> Iterator[Problem]:
    if _REBOOTS.search(_QUOTED.sub("''", text)):
        summary = f"`{field_path[-1]}` would stop the host without a drain or a check of the quorum"
        yield field_path, summary, "remove that call; sloth reboots after a command with `reboot: true`"


RULES: tuple[Rule, ...] = (check_host_setups,)
