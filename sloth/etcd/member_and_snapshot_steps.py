"""Builds the steps that query etcd, change its membership and save snapshots on a control-plane node."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from shlex import quote

from sloth.etcd.connection_settings import SNAPSHOTS, EtcdAccess, map_member_addresses
from sloth.etcd.parse_member_list import Member, parse_members
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Result, Script, Step, Wait, run_steps

KEPT_SNAPSHOTS = 5  # snapshots on a node
_SNAPSHOT_SECONDS = 180.0  # without progress


def build_member_queries(access: EtcdAccess, server: str, addresses: Collection[str]) -> list[Step]:
    """Return three steps that list the members, check their health, and check which members respond.

    `parse_member_results` parses the results. `server` is the mesh address of the node to query first, and `addresses` contains
    the mesh addresses of all control-plane nodes.

    The member list is read without consulting the other members (`--consistency=s`), so the query works without quorum. Only
    started members are checked for health, because a node that has not joined yet would take as long as a dead node.
    """
    listing = "etcdctl member list -w simple --consistency=s"
    every = access.flags(*dict.fromkeys((server, *sorted(addresses))))
    listed = f"{listing} {access.flags(server)} 2>/dev/null || {listing} {every}"
    started = f"{{ {listed}; }} 2>/dev/null | awk -F', ' '$5 != \"\" {{print $5}}' | tr , '\\n'"

    def each(question: str, seconds: int) -> str:
        # Side by side, each in a process of its own: etcdctl asks for `status` one after the other, dead ones included.
        ask = f"etcdctl endpoint {question} -w json --endpoints=@ {access.credentials(seconds=seconds, indirect=True)}"
        return f"{started} | xargs -r -P 16 -I@ {ask} 2>/dev/null"

    return [
        Ask(title="list etcd members", run=listed),
        Ask(title="ask etcd members for health", run=each("health", 5), check=False),
        Ask(title="check whether etcd members are alive", run=each("status", 3), check=False),
    ]


def parse_member_results(results: Sequence[Result], access: EtcdAccess, names: Mapping[str, str]) -> list[Member]:
    """Parse the results of `build_member_queries`. `names`: mesh address -> node."""
    listed, health, status = results
    return parse_members(listed.out, health.out, status.out, {access.peer(address): name for address, name in names.items()})


def query_members(access: EtcdAccess, server: Node, cluster: Cluster) -> Script[list[Member]]:
    """Query `server` for the etcd members, and add the names of known nodes. Takes one round trip."""
    known = map_member_addresses(cluster)
    results = yield from run_steps(build_member_queries(access, server.mesh_address, known))
    return parse_member_results(results, access, known)


def remove_member(access: EtcdAccess, member: Member, addresses: Sequence[str]) -> Do:
    """Return a step that removes `member` through `addresses`, which must not contain the member's own address.

    The step does nothing if the member was already removed.
    """
    flags = access.flags(*addresses)
    gone = f"listed=$(etcdctl member list -w simple {flags}) && ! echo \"$listed\" | grep -q '^{member.id}, '"
    return Do(
        title=f"remove {member.label} from etcd",
        unless=gone,
        # A distribution may take it out by itself when its node is deleted, between the look and this.
        run=f"etcdctl member remove {member.id} {flags} || {{ {gone}; }}",
        timeout=60.0,
        hint="sloth status",
    )


def wait_healthy(access: EtcdAccess, address: str, name: str, *, timeout: float = 120.0) -> Wait:
    """Wait until the member at that address is healthy."""
    return Wait(
        title=f"wait until {name} is a healthy etcd member",
        until=f"etcdctl endpoint health {access.flags(address)} >/dev/null 2>&1",
        timeout=timeout,
        diagnose=f"etcdctl endpoint status -w simple {access.flags(address)} 2>&1",
        hint=f"sloth ssh {name} -- journalctl -u {access.unit} -n 50",
    )


def check_snapshot_space(access: EtcdAccess, *, folder: str = SNAPSHOTS) -> Ask:
    """Return a read-only step that checks the free space for a snapshot, before an operation that saves a snapshot starts."""
    data = f"{quote(access.data_dir)}/member/snap/db"
    text = f"""at={quote(folder)}; until [ -e "$at" ]; do at=${{at%/*}}; done
free=$(df -Pk "$at" | awk 'NR == 2 {{print $4}}'); need=$(($(stat -c %s {data} 2>/dev/null || echo 0) / 1024 + 1024))
[ "$free" -ge "$need" ] || {{ echo "No space left on device: $at has $free KiB, a snapshot needs $need KiB" >&2; exit 1; }}"""
    return Ask(title="check the free space for a snapshot", run=f"(\n{text}\n)", expected="")


def snapshot(access: EtcdAccess, address: str, why: str, *, folder: str = SNAPSHOTS, kept: int = KEPT_SNAPSHOTS) -> Do:
    """Return a step that saves an etcd snapshot on the node at `address` and prints the snapshot's path.

    The file is `TIME-WHY.db` in `folder`, with mode 0600. etcdctl writes a temporary file, compares the digest that etcd sends at
    the end, and renames the file (client/v3/snapshot/v3_snapshot.go of etcd 3.6). Partial files are deleted. Only the newest
    `kept` snapshots with the same `why` are kept.
    """
    flags = access.flags(address, seconds=0)  # no limit for a snapshot: unlike the step's, it would ignore progress
    text = f"""umask 077; mkdir -p {quote(folder)} && chmod 700 {quote(folder)} || exit
file={quote(folder)}/$(date -u +%Y%m%dT%H%M%SZ)-{why}.db
trap 'rm -f "$file.part"; exit 1' TERM
etcdctl snapshot save "$file" {flags} >/dev/null || {{ rm -f "$file" "$file.part"; exit 1; }}
chmod 600 "$file" && sync "$file" && echo "$file" || exit
ls -1 {quote(folder)}/*-{why}.db | sort -r | tail -n +{kept + 1} | while read -r old; do rm -f "$old"; done"""
    return Do(
        title="save an etcd snapshot",
        run=f"(\n{text}\n)",
        timeout=_SNAPSHOT_SECONDS,
        expected=f"{folder}/predicted-{why}.db",
        hint="free some space on that node: a snapshot needs as much as etcd's data",
    )
