"""Renders a cluster's nodes for SSH, Ansible, Prometheus and Terraform. The output contains no secrets."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.node import Login, Node


@dataclass(frozen=True)
class Cluster:
    """The data from which the formats are rendered. `server` and `authority` are the address and CA of the Kubernetes API."""

    name: str
    nodes: tuple[tuple[Node, Login], ...]
    version: str = ""
    server: str = ""
    authority: str = ""

    def alias(self, login: Login) -> str:
        """Return the host's name for ssh. A bastion's name contains its address, so characters special to ssh are replaced."""
        return f"{re.sub(r'[^A-Za-z0-9_.-]', '-', login.node)}.{self.name}"

    def host_key_alias(self, login: Login) -> str:
        """Return the name under which ssh checks the host's key. A host certificate must contain this name."""
        return login.certified_name if login.host_authorities else self.alias(login)

    def logins(self) -> dict[str, Login]:
        """Return the login of each host by name: the nodes, and the bastions through which the nodes are reached."""
        found: dict[str, Login] = {}
        for _, login in self.nodes:
            each: Login | None = login
            while each:
                found.setdefault(each.node, each)
                each = each.bastion
        return found


@dataclass(frozen=True)
class SshFiles:
    """The files that were written for ssh. They are named after the cluster, because the directory may be ~/.ssh.

    `identities`: name of a host -> file with its private key.
    """

    folder: Path
    name: str
    identities: Mapping[str, Path]

    @property
    def config(self) -> Path:
        """The path of the configuration file, for `ssh -F`."""
        return self.folder / f"{self.name}.config"

    @property
    def known_hosts(self) -> Path:
        """The path of the file with the host keys."""
        return self.folder / f"{self.name}.known_hosts"


def render_ssh_config(cluster: Cluster, ssh: SshFiles | None) -> str:
    """Render a configuration for `ssh -F` or `Include` (ssh_config(5)), with each node as `NODE.CLUSTER`."""
    blocks = [_render_host_block(cluster, login, ssh) for login in cluster.logins().values()]
    return "\n".join(blocks)


def _render_host_block(cluster: Cluster, login: Login, ssh: SshFiles | None) -> str:
    alias = cluster.alias(login)
    options: dict[str, Any] = {"HostName": login.address, "Port": login.port, "User": login.user}
    options["HostKeyAlias"] = cluster.host_key_alias(login)
    if ssh:
        options |= {"UserKnownHostsFile": _quote_for_ssh_config(ssh.known_hosts), "StrictHostKeyChecking": "yes"}
    identity = ssh.identities.get(login.node) if ssh else None
    if identity or login.key_file:
        options |= {"IdentityFile": _quote_for_ssh_config(identity or login.key_file), "IdentitiesOnly": "yes"}
    if login.bastion:
        options["ProxyJump"] = cluster.alias(login.bastion)
    elif login.proxy_command:
        options["ProxyCommand"] = login.proxy_command.replace("%", "%%")
    lines = [*options.items(), *_list_identities(login)]
    return "".join([f"Host {alias}\n", *(f"  {name} {value}\n" for name, value in lines)])


def _list_identities(login: Login) -> list[tuple[str, str]]:
    """Return the ssh options for the keys that the user's own ssh configuration has for this host under another name."""
    own = login.identities
    lines = [("IdentityFile", _quote_for_ssh_config(path)) for path in (() if login.key or login.key_file else own.files)]
    lines += [("CertificateFile", _quote_for_ssh_config(path)) for path in own.certificates]
    lines += [("IdentityAgent", _quote_for_ssh_config(own.agent))] if own.agent else []
    return [*lines, ("IdentitiesOnly", "yes")] if own.only else lines


def _quote_for_ssh_config(path: Path | str) -> str:
    """Quote a path for ssh_config, and double each `%`, which would begin a token."""
    return '"' + re.sub(r'(["\\])', r"\\\1", str(path)).replace("%", "%%") + '"'


def render_ansible_inventory(cluster: Cluster, ssh: SshFiles | None) -> str:
    """Render a YAML inventory with groups for roles and pools. With `ssh`, that configuration says how to reach the nodes."""
    hosts: dict[str, Any] = {}
    groups: dict[str, dict[str, Any]] = {}
    for node, login in cluster.nodes:
        way: dict[str, Any]
        if ssh:
            way = {"ansible_host": cluster.alias(login), "ansible_ssh_common_args": f"-F {shlex.quote(str(ssh.config))}"}
        else:
            way = {"ansible_host": login.address, "ansible_port": login.port, **_build_proxy_jump_vars(login)}
        become = {"ansible_become": True} if login.sudo else {}
        hosts[node.name] = {**way, "ansible_user": login.user, **become, "mesh_address": node.mesh_address}
        for group in (node.role.replace("-", "_"), f"pool_{re.sub(r'[^A-Za-z0-9_]', '_', node.lease.pool)}"):
            groups.setdefault(group, {"hosts": {}})["hosts"][node.name] = {}
    return yaml_text({"all": {"hosts": hosts, "children": groups}})


def _build_proxy_jump_vars(login: Login) -> dict[str, str]:
    if login.bastion is None:
        return {}
    address = f"[{login.bastion.address}]" if ":" in login.bastion.address else login.bastion.address
    way = f"{login.bastion.user}@{address}:{login.bastion.port}"
    return {"ansible_ssh_common_args": f"-o ProxyJump={shlex.quote(way)}"}


def render_prometheus_targets(cluster: Cluster, port: int) -> str:
    """Targets for `file_sd_configs`: the nodes' addresses in the mesh, with labels."""
    groups = [
        {
            "targets": [f"{node.mesh_address}:{port}"],
            "labels": {"cluster": cluster.name, "node": node.name, "role": node.role, "pool": node.lease.pool},
        }
        for node, _ in cluster.nodes
    ]
    return json.dumps(groups, indent=2)


def render_terraform_vars(cluster: Cluster) -> str:
    """Values for a variable `cluster` (`*.tfvars.json`)."""
    nodes = {
        node.name: {
            "address": login.address,
            "mesh_address": node.mesh_address,
            "role": node.role,
            "pool": node.lease.pool,
            "provider": node.lease.provider,
        }
        for node, login in cluster.nodes
    }
    about = {
        "name": cluster.name,
        "kubernetes_version": cluster.version,
        "api": cluster.server,
        "ca_certificate": cluster.authority,
    }
    return json.dumps({"cluster": {**about, "nodes": nodes}}, indent=2)
