"""Implements `sloth export`."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from sloth.managed.refusals import NO_HOSTS
from sloth.model.command_needs import READING, Command
from sloth.model.node import Lease, Login
from sloth.model.options import Options, Outcome
from sloth.model.record import Record
from sloth.operations.export import formats
from sloth.operations.export.formats import Cluster
from sloth.operations.export.ssh_folder import write
from sloth.phases.survey import Survey, list_left_out
from sloth.runtime.api_access import connection_in
from sloth.runtime.context import run_context
from sloth.runtime.left_out import warn_of_left_out
from sloth.runtime.spec import known_spec

_EXPORT = Command("export", READING, on_managed=NO_HOSTS)


def export_cluster(options: Options, form: str, keys: Path | None = None, port: int = 9100) -> Outcome:
    """Describe the cluster for another tool. Raises SlothError."""
    cluster, left_out = _find_nodes(options)
    ssh = write(keys.expanduser().absolute(), cluster) if keys else None
    text = {
        "ssh-config": lambda: formats.ssh_config(cluster, ssh),
        "ansible": lambda: formats.ansible(cluster, ssh),
        "prometheus": lambda: formats.prometheus(cluster, port),
        "terraform": lambda: formats.terraform(cluster),
    }[form]()
    return Outcome("Export", data={"format": form, "text": text}, text=text, warnings=warn_of_left_out(options, left_out))


def _find_nodes(options: Options) -> tuple[Cluster, list[Lease]]:
    """Return the running nodes, as their providers report them, and the other members. Raises SlothError."""
    with run_context(options, known_spec(options), _EXPORT, lock=False, quiet=True) as context:
        found = context.run([Survey()], context.cluster(as_recorded=True))
        logins = ((node, _as_ssh_reaches(context.login(node, None if node.machine.address else found))) for node in found.nodes)
        nodes = tuple((node, login) for node, login in logins if login.address)
        server, authority = _api(context.record)
        return Cluster(found.spec.name, nodes, context.record.kubernetes_version, server, authority), list_left_out(found)


def _as_ssh_reaches(login: Login) -> Login:
    """Give an invited host the cluster's key, and a node as its jump host. A host that has not connected yet has no address."""
    if login.first_key:
        login = replace(login, key=login.first_key, key_file="")
    if login.address or not login.relays:
        return login
    return replace(login, address=login.mesh_address, bastion=login.relays[0])


def _api(record: Record) -> tuple[str, str]:
    """Return the address and the CA of the API, or empty strings if the cluster has no kubeconfig yet."""
    if record.kubeconfig is None:
        return "", ""
    found = connection_in(record.kubeconfig.reveal())
    return found.server, found.ca.decode() if found.ca else ""
