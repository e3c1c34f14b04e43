"""Builds the SSH logins for a cluster's nodes, and generates keys."""

from __future__ import annotations

import secrets
from dataclasses import replace

from sloth import registry
from sloth.backup.state_entries import get_unfinished_restore
from sloth.contracts.provider import LoginOptions
from sloth.errors import ConfigError
from sloth.mesh.invitations.invited_host_ssh_access import with_invited_keys
from sloth.model import missed_changes
from sloth.model.node import Identities, Login, Machine, Node
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec
from sloth.model.user_interaction import User
from sloth.phases.build_ssh_logins import accepted_host_keys


def generate_mesh_seed() -> Secret:
    """256 random bits for the mesh's preshared keys."""
    return Secret(secrets.token_hex(32))


def generate_ssh_key(comment: str) -> tuple[Secret, str]:
    from sloth.ssh.keys import generate_key_pair

    pair = generate_key_pair(comment)
    return pair.private, pair.public


def build_node_login(node: Node, record: Record, spec: ClusterSpec, user: User | None = None, *, own_key: bool = False) -> Login:
    """Build a node's login from the cluster's key and user, or from the provider's settings for existing hosts.

    The caller adds the host keys.

    With `own_key`, the user's keys take the place of the cluster's on the nodes that have the spec's keys.
    """
    machine = node.machine
    jump = machine.jump
    bastion = (
        replace(_build_base_login(jump.name, jump, record), host_keys=accepted_host_keys(record.node(jump.name)))
        if jump
        else None
    )
    login = replace(_build_base_login(node.name, machine, record), bastion=bastion)
    plugin = registry.provider(node.lease.provider)
    if isinstance(plugin, LoginOptions):
        login = replace(login, **plugin.login(spec, machine))
    login = with_invited_keys(login, record, spec)
    if own_key:
        login = _without_cluster_key(login, record, spec, user)
    return _with_secret_prompts(login, user) if machine.existing and user and user.can_answer else login


def with_user_ssh_keys(login: Login, user: User | None) -> Login:
    """Return the login with the keys that `ssh` would offer. The jump hosts get their keys in the same way."""
    from sloth.contracts.read_user_ssh_config import Destination, default_config, read_config

    destination = Destination(login.address or login.node, login.user, login.port)
    try:
        config = read_config(destination)
    except ConfigError:
        config = default_config(destination)
    ask_secret = user.ask_secret if user and user.can_answer else None
    bastion = with_user_ssh_keys(login.bastion, user) if login.bastion else None
    return replace(login, identities=config.identities, ask_secret=ask_secret, bastion=bastion)


def _without_cluster_key(login: Login, record: Record, spec: ClusterSpec, user: User | None) -> Login:
    bastion = _without_cluster_key(login.bastion, record, spec, user) if login.bastion else None
    known, key = record.node(login.node), record.ssh_key_for(login.node)
    # A member whose machine has vanished stays `joined` while it gets a new one.
    is_new_machine = known.boot_public_key or not (known.mesh_public_key or spec.mesh.kind == "tailscale")
    is_set_up = known.is_complete and not is_new_machine and not get_unfinished_restore(record)
    is_rotating = record.ssh_old_public or missed_changes.SSH_KEY in known.missed  # a login must prove the new key
    if is_set_up and not is_rotating and key in (login.key, login.first_key):
        login = replace(login, key=None if login.key == key else login.key, first_key=None, bastion=None)
        login = with_user_ssh_keys(login, user) if login.identities == Identities() else login
    return replace(login, bastion=bastion)


def _with_secret_prompts(login: Login, user: User) -> Login:
    """Let the user be asked for passphrases and for sudo's password."""
    bastion = _with_secret_prompts(login.bastion, user) if login.bastion else None
    return replace(login, ask_secret=user.ask_secret, bastion=bastion)


def _build_base_login(name: str, machine: Machine, record: Record) -> Login:
    return Login(
        node=name,
        address=machine.address,
        port=machine.port,
        user=machine.user,
        key=record.ssh_key_for(name),
        sudo=machine.user != "root",
        is_booting=bool(record.node(name).boot_public_key) and not machine.existing,
    )
