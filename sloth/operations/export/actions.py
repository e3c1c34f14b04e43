"""Implements `sloth export`."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from sloth.managed.unsupported_commands import NO_HOSTS
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.node import Lease, Login
from sloth.model.saved_cluster_state import Record
from sloth.operations.export import render_node_inventories
from sloth.operations.export.render_node_inventories import Cluster
from sloth.operations.export.ssh_files import write_ssh_files
from sloth.phases.find_machines import Survey, list_stopped_or_lost_nodes
from sloth.runtime.connect_kubernetes_client import parse_kubeconfig
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context
from sloth.runtime.warn_about_stopped_nodes import warn_about_stopped_nodes

_EXPORT = Command("export", READING, on_managed=NO_HOSTS)


def export_cluster(options: Options, form: str, keys: Path | None = None, port: int = 9100) -> Outcome:
    """Describe the cluster for another tool. Raises SlothError."""
    cluster, left_out = _find_nodes(options)
    ssh = write_ssh_files(keys.expanduser().absolute(), cluster) if keys else None
    text = {
        "ssh-config": lambda: render_node_inventories.render_ssh_config(cluster, ssh),
        "ansible": lambda: render_node_inventories.render_ansible_inventory(cluster, ssh),
        "prometheus": lambda: render_node_inventories.render_prometheus_targets(cluster, port),
        "terraform": lambda: render_node_inventories.render_terraform_vars(cluster),
    }[form]()
    return Outcome("Export", data={"format": form, "text": text}, text=text, warnings=warn_about_stopped_nodes(options, left_out))


def _find_nodes(options: Options) -> tuple[Cluster, list[Lease]]:
    """Return the running nodes, as their providers report them, and the other members. Raises SlothError."""
    with run_context(options, load_selected_spec(options), _EXPORT, lock=False, quiet=True) as context:
        found = context.run([Survey()], context.cluster(as_recorded=True))
        logins = (
            (node, _adapt_login_for_ssh(context.login(node, None if node.machine.address else found))) for node in found.nodes
        )
        nodes = tuple((node, login) for node, login in logins if login.address)
        server, authority = _read_api_address_and_ca(context.record)
        return Cluster(found.spec.name, nodes, context.record.kubernetes_version, server, authority), list_stopped_or_lost_nodes(
            found
        )


def _adapt_login_for_ssh(login: Login) -> Login:
    """Give an invited host the cluster's key, and a node as its jump host. A host that has not connected yet has no address."""
    if login.first_key:
        login = replace(login, key=login.first_key, key_file="")
    if login.address or not login.relays:
        return login
    return replace(login, address=login.mesh_address, bastion=login.relays[0])


def _read_api_address_and_ca(record: Record) -> tuple[str, str]:
    """Return the address and the CA of the API, or empty strings if the cluster has no kubeconfig yet."""
    if record.kubeconfig is None:
        return "", ""
    found = parse_kubeconfig(record.kubeconfig.reveal())
    return found.server, found.ca.decode() if found.ca else ""
