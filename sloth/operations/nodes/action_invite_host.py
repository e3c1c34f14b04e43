"""Implements `sloth nodes invite`. The one-time key is written only to the host's script."""

from __future__ import annotations

import base64
import os
import shlex
import time
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey

from sloth.config.load import load_recorded_spec
from sloth.errors import UsageError
from sloth.files.atomic_write import replace_file
from sloth.files.path_exists import exists
from sloth.managed.unsupported_commands import NO_INVITATION, refuse_managed
from sloth.mesh.invitations.invited_host_script import HEADER, render_invitation_script
from sloth.mesh.invitations.invited_host_ssh_access import find_invitation, list_hosts
from sloth.model.command_preconditions import Command, Gate, UnfinishedWork
from sloth.model.common_command_options import Options, Outcome
from sloth.model.detect_nftables_bypass import may_bypass_nftables
from sloth.model.node import Node
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.operations.nodes.phase_open_host_invitation import Invite, find_endpoint
from sloth.phases.discovery import connect_phases
from sloth.phases.machines.create import build_node
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.run_context import RunContext, run_context
from sloth.ssh.keys import fingerprint

# During a rotation, the script would let in an SSH key that is about to be revoked.
_INVITE = Command("nodes-invite", Gate(UnfinishedWork.SSH_KEY), on_managed=NO_INVITATION)


def invite_host(options: Options, name: str, *, out: Path | None = None, via: str = "", seconds: float = 3600.0) -> Outcome:
    """Open an invitation, and write its script to `out`. If `out` is `-`, the outcome's text is the script. Raises SlothError."""
    loaded = load_selected_spec(options)
    name = _resolve_invited_node(loaded.spec, name)
    path = None if str(out) == "-" else out or Path(f"{name}.join.sh")
    if path:
        _check_script_path(path)
    private_key, public_key = _generate_one_time_key()
    with run_context(options, loaded, _INVITE) as context:
        _require_packet_filter(context)
        node = _build_future_node(context, name)
        fingerprints = _list_fingerprints(context, node)
        invite = Invite(tools=context.tools, node=node, key=public_key, fingerprints=fingerprints, seconds=seconds, via=via)
        cluster = context.run([*connect_phases(context.tools), invite], context.cluster(as_recorded=True))
    invitation = find_invitation(cluster.record, name)
    assert invitation  # noqa: S101  the phase has recorded it
    endpoint = find_endpoint(cluster.node(invitation.entry), cluster)
    script = render_invitation_script(invitation, private_key, node, cluster, endpoint)
    data = {"cluster": cluster.spec.name, "node": name, "via": invitation.entry, "endpoint": endpoint}
    data |= {"expires": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(invitation.expires)), "file": str(path or "")}
    terms = f"for one host, once, until {invitation.until}; it calls {invitation.entry} at {endpoint} (UDP)"
    if path is None:
        options.user.notify(f"this script is {terms}")
        return Outcome("Invitation", data={**data, "script": script}, text=script.rstrip("\n"))
    try:
        replace_file(path, script.encode())
    except OSError as error:
        raise _cannot_write_error(path, error.strerror or str(error)) from None
    lines = [f"{path}: {terms}", f"copy it to the host in private, and run there: sudo sh {shlex.quote(path.name)}"]
    return Outcome("Invitation", data=data, text="\n".join([*lines, "then, here: sloth up"]))


def _resolve_invited_node(spec: ClusterSpec, name: str) -> str:
    """Resolve the user's argument to a node name. Raises UsageError if the node cannot be invited."""
    refuse_managed(spec, NO_INVITATION)
    if spec.mesh.kind == "tailscale":
        detail = "a host that is in the tailnet already is reached at its address there"
        summary = "invitations need the WireGuard mesh, and this cluster uses Tailscale"
        raise UsageError("invite/impossible", summary, detail=detail, hint="give the host an `address` that SSH reaches")
    hosts = list_hosts(spec)
    found = [name] if name in hosts else [node for node, host in hosts.items() if host.name == name]
    if len(found) != 1:
        raise UsageError(
            "invite/impossible",
            f"several pools have a host `{name}`" if found else f"the spec has no host `{name}`",
            detail=f"its hosts: {', '.join(found or hosts) or 'none'}",
            hint=f"sloth nodes invite {found[0]}" if found else "add the host's name to `hosts` of a pool of provider `ssh`",
        )
    if any(pool.role == "control-plane" and f"{pool.name}-{host.name}" == found[0] for pool in spec.pools for host in pool.hosts):
        summary = f"{found[0]} is a control-plane node, and only workers can be invited"
        raise UsageError("invite/impossible", summary, hint="give the host an `address` that SSH reaches")
    return found[0]


def _require_packet_filter(context: RunContext) -> None:
    """Raise UsageError unless the entry node's packet filter can confine the invited host, now and after the next `up`."""
    recorded = [load_recorded_spec(context.record.document).spec] if context.record.document else []
    if any(map(may_bypass_nftables, [context.loaded.spec, *recorded])):
        raise UsageError(
            "invite/impossible",
            "invitations need the nodes' packet filter, which eBPF routing bypasses",
            detail="with `cni: none`, or Cilium in place of kube-proxy, whoever has the script could reach pods and Services",
            hint="give the host an `address` that SSH reaches",
        )


def _build_future_node(context: RunContext, name: str) -> Node:
    """Return the node that the host will become. The node's lease is not recorded before `up`. Raises SlothError."""
    if not any(node.mesh_public_key for node in context.record.nodes.values()):
        raise UsageError("usage/not-running", f"{context.loaded.spec.name} has no nodes yet", hint="sloth up")
    lease = next((each for each in context.cluster().plan.leases if each.name == name), None)
    if lease is None:
        raise UsageError("invite/impossible", f"the removal of {name} is not finished", hint="sloth up")
    machine = next(each for each in context.machines(lease.provider).survey() if each.name == name)
    return build_node(lease, machine, context.loaded.spec)


def _list_fingerprints(context: RunContext, node: Node) -> tuple[str, ...]:
    """List the fingerprints of the node's known host keys.

    known_hosts is ignored for a new host, because its entry may belong to another host with that address.
    """
    if context.record.node(node.name).was_reached:
        return tuple(map(fingerprint, context.login(node).host_keys))
    named = list_hosts(context.loaded.spec)[node.name].host_key
    return (fingerprint(named),) if named else ()


def _generate_one_time_key() -> tuple[Secret, str]:
    """Return a WireGuard key pair. The private key is not registered for masking, or the printed script would lack the key."""
    key = X25519PrivateKey.generate()
    private, public = (base64.b64encode(raw).decode() for raw in (key.private_bytes_raw(), key.public_key().public_bytes_raw()))
    return Secret(private, known=False), public


def _check_script_path(path: Path) -> None:
    """Raise UsageError unless the path is unused or holds an invitation. This runs before the earlier invitation is cancelled."""
    try:
        if not os.access(path.resolve().parent, os.W_OK):
            raise _cannot_write_error(path, "its directory is missing or read-only")
        if not exists(path):
            return
        if not path.is_file():
            raise _cannot_write_error(path, "it is not a file")
        with path.open("rb") as file:
            if file.read(len(HEADER)) != HEADER.encode():
                raise _cannot_write_error(path, "it exists, and is no invitation")
    except OSError as error:
        raise _cannot_write_error(path, error.strerror or str(error)) from None


def _cannot_write_error(path: Path, why: str) -> UsageError:
    return UsageError("invite/file", f"cannot write {path}: {why}", hint="choose another file with --out")
