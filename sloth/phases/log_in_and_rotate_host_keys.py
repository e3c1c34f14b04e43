"""Logs in to every node, and replaces the one-time host keys of new machines with keys that are generated on the machine.

A new machine first presents the key from its user data. The machine then generates its own keys, which are saved in the state
before they become active. Both keys are accepted until a new connection has seen the new keys, so a run after an interruption
always finds a known key. A node whose keys are already saved needs no round trip.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from sloth.errors import ConnectError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Login, Node
from sloth.model.node_step_types import Ask, Do, Result, Script, run_step, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, UpdateRecord
from sloth.model.phase_and_request_types import UseLogins as Use
from sloth.model.saved_cluster_state import Record
from sloth.model.strip_ssh_key_comment import strip_key_comment
from sloth.node_setup.private_address import ensure_private_address
from sloth.node_setup.sshd_shell_snippets import RELOAD_SSHD
from sloth.phases.build_ssh_logins import LoginFor, Logins
from sloth.phases.hosts.uninstall import record_host_logins
from sloth.phases.unreachable import run_on_reachable_nodes

KEY_STAGING_DIR = "/var/lib/sloth/host-keys"  # holds the new keys; only the public keys remain once they are active
_CONNECT_TIMEOUT = 15.0  # seconds
# In seconds. A new cloud machine boots and installs packages before it accepts logins (templates/cloud/prepare.sh).
_CLOUD_BOOT_TIMEOUT = 420.0
_TYPES = {"ed25519": "ssh-ed25519", "ecdsa": "ecdsa-sha2-nistp256"}
_SSH = "/etc/ssh"
# The keys are generated in a temporary directory and then renamed, so that a partial set is never mistaken for a full set.
_MAKE = (
    f"umask 077; rm -rf {KEY_STAGING_DIR}.new && mkdir -p {KEY_STAGING_DIR}.new && cd {KEY_STAGING_DIR}.new && "
    + " && ".join(f"ssh-keygen -q -t {kind} -N '' -C '' -f ssh_host_{kind}_key" for kind in _TYPES)
    + f" && sync . && mv -T {KEY_STAGING_DIR}.new {KEY_STAGING_DIR}"
)
_READ = f"cat {' '.join(f'{KEY_STAGING_DIR}/ssh_host_{kind}_key.pub' for kind in _TYPES)}"
# Old host keys of other types are deleted too, because they are not in the state. The staged private keys are removed last.
_ACTIVATE = f"""cd {KEY_STAGING_DIR} || exit
for key in ssh_host_*_key; do
  install -m 600 "$key" "{_SSH}/$key.new" && install -m 644 "$key.pub" "{_SSH}/$key.pub" || exit
  mv -fT "{_SSH}/$key.new" "{_SSH}/$key" || exit
done
for key in {_SSH}/ssh_host_*_key; do
  [ -e "${{key##*/}}.pub" ] || rm -f "$key" "$key.pub"
done
sshd=$(command -v sshd || echo /usr/sbin/sshd)
mkdir -p /run/sshd && "$sshd" -t || exit
{RELOAD_SSHD} || exit
rm -f ssh_host_*_key"""
_ACTIVE = f"[ -d {KEY_STAGING_DIR} ] && ! ls {KEY_STAGING_DIR} | grep -q '_key$'"


@dataclass(frozen=True)
class Connect:
    """A phase that sets up the logins. Connections open on first use.

    Read-only commands set `rotate` to False, which leaves the one-time keys active.
    """

    login_for: LoginFor
    rotate: bool = True
    title: str = "Connect"
    is_reopened: bool = False  # whether the cloud firewalls were just updated; `rotate` implies this

    def run(self, cluster: Cluster) -> PhaseRun:
        """Log in. On machines with a one-time key, also generate, save, activate and verify the host keys."""
        logins = Logins(cluster, self.login_for)
        yield Use(logins=tuple(self._with_connect_timeout(logins.build(node), node, cluster) for node in cluster.nodes))
        if self.rotate:
            cluster = yield from _save_working_ssh_users(cluster)
        new = [node for node in cluster.answering if cluster.record.node(node.name).boot_public_key and not node.machine.existing]
        if not new or not self.rotate:
            return cluster
        cluster, made = yield from run_on_reachable_nodes(
            cluster, "generate host keys", {node.name: _generate_host_keys(node, cluster) for node in new}
        )
        new = [node for node in new if node.name in made]
        record = yield UpdateRecord(change=lambda record: _with_host_keys(record, made))
        # From here on, the machine may present either key. The current connection stays open.
        yield Each(title="activate the host keys", scripts={node.name: _activate_host_keys() for node in new})
        yield Use(logins=tuple(replace(self.login_for(node, record), host_keys=made[node.name]) for node in new))
        yield Each(title="read the new host keys", scripts={node.name: _verify_new_host_keys() for node in new})
        return replace(cluster, record=(yield UpdateRecord(change=lambda record: _without_boot_keys(record, made))))

    def _with_connect_timeout(self, login: Login, node: Node, cluster: Cluster) -> Login:
        """Wait longer for machines that were just created or started."""
        boots = node.name in cluster.fresh or cluster.record.node(node.name).boot_public_key
        at_cloud = node.name in cluster.record.placements(node.lease.provider)
        patience = (_CLOUD_BOOT_TIMEOUT if at_cloud else 0.0) if boots else _CONNECT_TIMEOUT
        # A cloud firewall that was just updated may have made an unreachable node reachable again.
        waits_once = not boots and not ((self.rotate or self.is_reopened) and at_cloud)
        if login.bastion and login.bastion.node in cluster.fresh:
            login = replace(login, bastion=replace(login.bastion, is_booting=True))
        return replace(login, patience=patience, waits_once=waits_once, is_booting=bool(boots) and not node.machine.existing)


def _save_working_ssh_users(cluster: Cluster) -> PhaseRun:
    """For new hosts that have two possible SSH user names, save the name that worked. Return the updated cluster."""
    undecided = [node for node in cluster.nodes if node.machine.other_user and not cluster.record.node(node.name).was_reached]
    if not undecided:
        return cluster
    cluster, users = yield from run_on_reachable_nodes(
        cluster, "ask for the login name", {node.name: _query_login_name() for node in undecided}
    )

    def settle(node: Node) -> Node:
        machine = node.machine
        if users.get(node.name) not in (machine.user, machine.other_user):
            return node
        return replace(node, machine=replace(machine, user=users[node.name], other_user=""))

    return (yield from record_host_logins(replace(cluster, nodes=tuple(map(settle, cluster.nodes)))))


def _query_login_name() -> Script[str]:
    answer = yield from run_step(Ask(title="ask for the login name", run='printf %s "${SUDO_USER:-root}"'))
    return answer.out


def _generate_host_keys(node: Node, cluster: Cluster) -> Script[tuple[str, ...]]:
    """Return the host's new public keys, generating them if necessary."""
    # Configure the private address now, because nodes without a public address may be reachable only through this node.
    yield from ensure_private_address(node, cluster.spec)
    expected = "\n".join(f"{kind} predicted" for kind in _TYPES.values())
    results = yield from run_steps(
        [
            Do(title="generate host keys", run=_MAKE, unless=f"[ -d {KEY_STAGING_DIR} ]", timeout=60.0),
            Ask(title="read the new host keys", run=_READ, expected=expected),
        ]
    )
    keys = tuple(strip_key_comment(line) for line in results[1].out.splitlines() if len(line.split()) > 1)
    if len(keys) != len(_TYPES):
        raise ConnectError(
            "connect/no-host-keys",
            f"{node.name}: the host did not generate its SSH host keys",
            detail=results[1].out,
            where=node.name,
            hint=f"check {KEY_STAGING_DIR} and the free disk space on the machine, then `sloth up`",
        )
    return keys


def _activate_host_keys() -> Script[None]:
    yield Do(
        title="activate the host's own keys",
        run=f"(\n{_ACTIVATE}\n)",
        unless=_ACTIVE,
        hint="journalctl -u ssh -n 20",
    )


def _verify_new_host_keys() -> Script[Result]:
    result = yield from run_step(Ask(title="read the host's own keys", run="test -d /etc/ssh"))
    return result


def _with_host_keys(record: Record, made: Mapping[str, tuple[str, ...]]) -> Record:
    return record.with_nodes({name: {"host_keys": keys} for name, keys in made.items()})


def _without_boot_keys(record: Record, made: Mapping[str, tuple[str, ...]]) -> Record:
    return record.with_nodes({name: {"boot_key": None, "boot_public_key": ""} for name in made})
