"""Implements `sloth mesh client`. The private key is written only to the client's file."""

from __future__ import annotations

import base64
import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from sloth.errors import SlothError, UsageError
from sloth.files.atomic_write import replace_file
from sloth.files.path_exists import exists
from sloth.managed.unsupported_commands import NO_MESH
from sloth.mesh.wireguard_client_config import HEADER, REACH, client_address, entry_endpoint, entry_nodes, render_client_file
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.node import Node
from sloth.model.spec import ClientSpec, MeshSpec
from sloth.phases.find_machines import Survey
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import run_context

_NO_KEY = "(the private key of this client)"
_MAX_INTERFACE_LENGTH = 15  # characters: wg-quick names the interface after the file
_MESH_CLIENT = Command("mesh-client", READING, on_managed=NO_MESH)


def write_client_config(
    options: Options, name: str, *, reach: Sequence[str] = (), via: str = "", out: Path | None = None
) -> Outcome:
    """Write the client's WireGuard file, and return the entry to add to the spec. Raises SlothError."""
    wanted = tuple(dict.fromkeys(word for each in reach for word in each.split(",")))
    _check_arguments(name, wanted)
    path = out or Path(f"{name[:_MAX_INTERFACE_LENGTH]}.conf")
    loaded = load_selected_spec(options)
    private = _read_existing_private_key(path, name, loaded.spec.name)
    # A rehearsal catches up first: else the file may name a replaced node's key.
    with run_context(options, loaded, _MESH_CLIENT, rehearse=True, quiet=True) as context:
        cluster = context.run([Survey()], context.cluster(as_recorded=True))
        unreachable = context.guard.list_silent()
    entry, endpoint = _choose_entry_node(cluster, via)
    mesh = cluster.spec.mesh
    listed = next((each for each in mesh.clients if each.name == name), None)
    if not private and not listed:
        private = _generate_private_key(mesh)
    client = listed or ClientSpec(name=name, public_key="")
    client = replace(
        client, reach=wanted or client.reach, public_key=_derive_public_key(private) if private else client.public_key
    )
    try:
        replace_file(path, render_client_file(cluster, client, private or _NO_KEY, entry, endpoint).encode())
    except OSError as error:
        raise _cannot_write_error(path, error.strerror or str(error)) from None
    _record_client_file(options, cluster, client, entry, endpoint, silent=unreachable)
    address = str(client_address(mesh.cidr, client.public_key))
    spec_entry = {"name": name, "publicKey": client.public_key, "reach": list(client.reach)}
    data = {"cluster": cluster.spec.name, "file": str(path), "address": address, "via": entry.name, "entry": spec_entry}
    lines = [f"{path}: {name} is {address}, through {entry.name} at {endpoint}"]
    if not private:
        lines.append(f"the spec has a key of {name} already: put its private key into this file")
    if client != listed:
        line = f'  - {{name: "{name}", publicKey: "{client.public_key}", reach: [{", ".join(client.reach)}]}}'
        lines += ["put this into spec.mesh.clients, and run `sloth up`:", line]
    then = "then " if lines[1:] else ""
    lines.append(f"{then}import the file into a WireGuard app, or run: sudo wg-quick up {shlex.quote(str(path.absolute()))}")
    return Outcome("MeshClient", data=data, text="\n".join(lines))


def _record_client_file(
    options: Options, cluster: Cluster, client: ClientSpec, entry: Node, endpoint: str, *, silent: Sequence[str]
) -> None:
    """Save the file's node, keys and endpoint in the state, so that `health` can detect an outdated file.

    The file works even if this fails.
    """
    node_key = cluster.record.node(entry.name).mesh_public_key
    written = {"publicKey": client.public_key, "node": entry.name, "nodeKey": node_key, "endpoint": endpoint}
    if cluster.record.client_files.get(client.name) == written:
        return
    try:
        with run_context(options, load_selected_spec(options), _MESH_CLIENT, quiet=True, silent=silent) as context:
            context.save(replace(context.record, client_files={**context.record.client_files, client.name: written}))
    except SlothError as error:
        options.user.warn(f"the file is written, but `sloth health` will not know of it: {error.summary}")


def _check_arguments(name: str, reach: Sequence[str]) -> None:
    if not re.fullmatch("[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?", name):
        detail = "rule: lower-case letters, digits and `-`, at most 40 characters"
        raise UsageError("mesh/client", f"{name!r} is not a valid name", detail=detail, hint="sloth mesh client laptop")
    if unknown := [each for each in reach if each not in REACH]:
        detail = f"known: {', '.join(REACH)}"
        raise UsageError("mesh/client", f"--reach has no {unknown[0]!r}", detail=detail, hint=f"sloth mesh client {name}")


def _read_existing_private_key(path: Path, name: str, cluster: str) -> str:
    """Return the private key from this client's existing file, or "" if there is none. Refuses to overwrite any other file."""
    try:
        if not exists(path):
            return ""
        if not path.is_file():
            raise _cannot_write_error(path, "it is not a file")
        with path.open(encoding="utf-8", errors="replace") as file:
            text = file.read(1 << 16)
    except OSError as error:
        raise _cannot_write_error(path, error.strerror or str(error)) from None
    if not text.startswith(f"{HEADER}: {name} in cluster {cluster},"):
        raise _cannot_write_error(path, f"it exists, and is not the file of client {name} in cluster {cluster}")
    found = re.search(r"^PrivateKey *= *([A-Za-z0-9+/]{43}=)\s*$", text, re.MULTILINE)
    return found[1] if found else ""


def _cannot_write_error(path: Path, why: str) -> UsageError:
    return UsageError("mesh/client-file", f"cannot write {path}: {why}", hint="choose another file with --out")


def _generate_private_key(mesh: MeshSpec) -> str:
    """Generate a private key whose mesh address no other client has."""
    taken = {client_address(mesh.cidr, each.public_key) for each in mesh.clients}
    while True:
        private = base64.b64encode(X25519PrivateKey.generate().private_bytes_raw()).decode()
        if client_address(mesh.cidr, _derive_public_key(private)) not in taken:
            return private


def _derive_public_key(private: str) -> str:
    key = X25519PrivateKey.from_private_bytes(base64.b64decode(private))
    return base64.b64encode(key.public_key().public_bytes_raw()).decode()


def _choose_entry_node(cluster: Cluster, via: str) -> tuple[Node, str]:
    """Return the node to which the client connects, and that node's endpoint."""
    port, usable = cluster.spec.mesh.port, {}
    for node in entry_nodes(cluster):
        endpoint = entry_endpoint(node.machine, port)
        if endpoint and cluster.record.node(node.name).mesh_public_key:
            usable[node.name] = node, endpoint
    if not cluster.record.leases:
        raise UsageError("usage/not-running", f"{cluster.spec.name} has no nodes yet", hint="sloth up")
    if not usable:
        summary = f"{cluster.spec.name} has no running relay or control-plane node with an address that a client can reach"
        raise UsageError("mesh/client", summary, hint="sloth status")
    if via and via not in usable:
        first = next(iter(usable))
        raise UsageError(
            "mesh/client", f"{via} accepts no clients", detail=f"these do: {', '.join(usable)}", hint=f"use --via {first}"
        )
    return usable[via or next(iter(usable))]
