"""Rules for etcd: members, leader, quorum, size.

Parses `etcdctl member list -w json` and `etcdctl endpoint status --cluster -w json` (etcd.io, "Interacting with etcd"; fields as
in etcd's api/etcdserverpb/rpc.proto: MemberListResponse, StatusResponse).
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from sloth.analytics.eviction_and_etcd_thresholds import find_etcd_quota
from sloth.health.detect_corruption_in_logs import find_corruption_message
from sloth.health.finding_constructors import RECOVER, UP, critical, healthy, unknown, warning
from sloth.health.rule_input_types import ETCD_LOG, MEMBERS, STATUS, View
from sloth.model.finding import Finding, create_evidence
from sloth.model.text_formatting import pluralize

FULL_PERCENT = 80  # percent of the quota in use


@dataclass(frozen=True, kw_only=True)
class Member:
    """One member from the list, with its own status."""

    id: int
    name: str  # "" while it has not started
    learner: bool = False
    peers: tuple[str, ...] = ()  # URLs
    answered: bool = False
    leader: int = 0  # whom it takes for the leader; 0 = nobody
    term: int = 0
    in_use: int = 0  # bytes
    errors: tuple[str, ...] = ()  # alarms among them


def read_members(view: View) -> tuple[Member, ...]:
    """Return the etcd members as reported by the node that has responses from the most members."""
    statuses = dict(view.spoken(STATUS))
    lists = dict(view.spoken(MEMBERS))
    best: tuple[Member, ...] = ()
    for node in dict.fromkeys([*lists, *statuses]):
        found = _parse_members(lists.get(node) or next(iter(lists.values()), ""), statuses.get(node, ""))
        if sum(each.answered for each in found) > sum(each.answered for each in best) or not best:
            best = found
    return best


def count_spare_members(voters: Sequence[Member]) -> int:
    """Return how many more voting members may fail without losing the quorum; negative if there is no quorum."""
    return sum(each.answered for each in voters) - (len(voters) // 2 + 1)


def _parse_members(listed: str, status: str) -> tuple[Member, ...]:
    said = {each["header"].get("member_id"): each for each in _parse_statuses(status)}
    known = {_parse_int(each.get("ID")): each for each in _parse_json_items(listed, "members")}
    ids = list(known) or [each for each in said if each]
    return tuple(_build_member(each, known.get(each, {}), said.get(each)) for each in ids)


def _build_member(number: int, known: Mapping[str, Any], said: Mapping[str, Any] | None) -> Member:
    return Member(
        id=number,
        name=str(known.get("name", "")),
        learner=bool(known.get("isLearner")),
        peers=tuple(known.get("peerURLs", ())),
        answered=said is not None,
        leader=_parse_int(said.get("leader")) if said else 0,
        term=_parse_int(said.get("raftTerm")) if said else 0,
        in_use=_parse_int(said.get("dbSizeInUse") or said.get("dbSize")) if said else 0,
        errors=tuple(map(str, said.get("errors") or ())) if said else (),
    )


def _parse_statuses(text: str) -> list[dict[str, Any]]:
    found = [each["Status"] for each in _parse_json_list(text) if isinstance(each, dict) and isinstance(each.get("Status"), dict)]
    return [each for each in found if isinstance(each.get("header"), dict)]


def _parse_json_items(text: str, key: str) -> list[dict[str, Any]]:
    try:
        document = json.loads(text or "{}")
    except ValueError:
        return []
    listed = document.get(key, ()) if isinstance(document, dict) else ()
    return [each for each in listed if isinstance(each, dict)]


def _parse_json_list(text: str) -> list[Any]:
    try:
        document = json.loads(text or "[]")
    except ValueError:
        return []
    return document if isinstance(document, list) else []


def _parse_int(value: Any) -> int:
    return int(value) if isinstance(value, (int, str)) and str(value).isdigit() else 0


def list_responding_nodes(view: View) -> frozenset[str]:
    """Return the nodes whose own etcd member responds to them, with or without a quorum."""
    own = {lease.name: lease.mesh_address for lease in view.servers}
    return frozenset(
        name
        for name, said in view.spoken(STATUS)
        if own[name] in {_parse_host(str(each.get("Endpoint", ""))) for each in _parse_json_list(said) if isinstance(each, dict)}
    )


def find_member(found: tuple[Member, ...], address: str) -> Member | None:
    """Return the member whose peer URL has the mesh address `address`."""
    return next((each for each in found if address in {_parse_host(url) for url in each.peers}), None)


def find_leader_name(view: View) -> str:
    """Name of the leader according to most members; "" if unknown."""
    found = read_members(view)
    names = {each.id: each.name for each in found}
    seen = [each.leader for each in found if each.leader]
    return names.get(max(set(seen), key=seen.count), "") if seen else ""


def check_etcd(view: View) -> Iterator[Finding]:
    """Check that each control-plane node has a responding voting member, and that etcd has one leader and free space."""
    if not view.etcd:
        return
    found = read_members(view)
    if not any(each.answered for each in found):
        yield unknown("etcd", "", "no control-plane node could report on etcd", RECOVER)
        return
    yield from _check_leader(found, find_leader_name(view))
    lost = tuple(_find_node(view, each) for each in found if not each.answered)
    yield from (replace(finding, nodes=lost) for finding in _check_quorum(found))
    said = {lease.mesh_address: find_corruption_message(view.fact(lease.name).get(ETCD_LOG)) for lease in view.servers}
    quota = find_etcd_quota(view.spec)
    for each in found:
        damaged = next(filter(None, (said.get(_parse_host(url), "") for url in each.peers)), "")
        nodes = () if each.answered or damaged else (_find_node(view, each),)
        yield from (replace(finding, nodes=nodes) for finding in _check_member(each, damaged, quota))
    yield from _check_unmatched_members(view, found)


def _find_node(view: View, member: Member) -> str:
    return next((lease.name for lease in view.servers if lease.mesh_address in map(_parse_host, member.peers)), "")


def _check_unmatched_members(view: View, found: tuple[Member, ...]) -> Iterator[Finding]:
    """Report nodes without a member, and members without a node. They are matched by address: distributions choose names."""
    ours = {lease.mesh_address: lease.name for lease in view.servers}
    there = {_parse_host(url) for each in found for url in each.peers}
    for address, name in ours.items():
        if there and address not in there and view.fact(name).get("kube.state") == "joined":
            yield critical("etcd", name, "it is a control-plane node without an etcd member", RECOVER, code="etcd-member-missing")
    for each in found:
        if each.peers and not {_parse_host(url) for url in each.peers} & set(ours):
            name = each.name or f"{each.id:x}"
            yield warning(
                "etcd", name, "etcd has a member that is not on any node of this cluster", RECOVER, code="etcd-member-lost"
            )


def _parse_host(url: str) -> str:
    return url.rpartition("//")[2].rpartition(":")[0]


def _check_leader(found: tuple[Member, ...], name: str) -> Iterator[Finding]:
    newest = max(each.term for each in found)
    leaders = {each.leader for each in found if each.answered and each.term == newest and each.leader}
    if not leaders:
        yield critical("etcd", "", "etcd has no leader, so nothing can be written", RECOVER, code="etcd-no-leader")
    elif len(leaders) > 1:
        yield critical(
            "etcd", "", f"the members disagree about the leader: {len(leaders)} in one term", RECOVER, code="etcd-leaders-differ"
        )
    else:
        yield healthy("etcd", "", f"{name or 'an unnamed member'} leads {pluralize(len(found), 'member')}")


def _check_quorum(found: tuple[Member, ...]) -> Iterator[Finding]:
    voters = [each for each in found if not each.learner]
    well = sum(each.answered for each in voters)
    needed = len(voters) // 2 + 1
    if well < needed:
        yield critical(
            "etcd", "", f"no quorum: {well} of {len(voters)} members respond, {needed} are needed", RECOVER, code="etcd-no-quorum"
        )
    elif len(voters) > 2 and well == needed:
        yield warning(
            "etcd",
            "",
            f"{well} of {len(voters)} members respond: one more failure costs the quorum",
            RECOVER,
            code="etcd-no-spare",
        )


def _check_member(each: Member, damaged: str, quota: int) -> Iterator[Finding]:
    name = each.name or f"{each.id:x}"
    if not each.answered:
        why = f": its data is damaged (“{damaged}”)" if damaged else ""
        yield critical("etcd", name, f"this member is unreachable{why}", RECOVER, code="etcd-member-lost")
    elif each.learner:
        yield warning("etcd", name, "this member is still a learner and does not vote", UP, code="etcd-learner")
    elif each.errors:
        summary = f"this member reports {'; '.join(each.errors)}"
        alarm = critical("etcd", name, summary, "sloth explain etcd-alarm", code="etcd-alarm")
        yield replace(alarm, evidence=create_evidence("node", *each.errors))
    elif each.in_use * 100 > quota * FULL_PERCENT:
        text = f"its data uses {each.in_use >> 20} of {quota >> 20} MiB; at the limit, etcd accepts no more writes"
        yield warning("etcd", name, text, "sloth explain etcd-full", code="etcd-full")
    else:
        yield healthy("etcd", name, "answers")
