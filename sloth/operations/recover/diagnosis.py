"""Finds problems that `sloth recover` can repair, most urgent first.

The order of repairs matters: stopped services are started before losses are judged; expired certificates are renewed before
anything is asked of the API; nodes are recreated last, and only with quorum.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, get_args

from sloth.health import certificate_expiry
from sloth.health.containerd_database_damage import find_damage
from sloth.health.detect_corruption_in_logs import find_corruption_message
from sloth.health.etcd import find_member, list_responding_nodes, read_members
from sloth.health.finding_constructors import RECOVER
from sloth.health.rule_input_types import ETCD_LOG, View
from sloth.health.unreachable import explain_unreachable, is_login_refused
from sloth.model.finding import Finding
from sloth.model.lost_node_hints import REFRESH, advise_replacement
from sloth.model.node_inspection_facts import Facts
from sloth.model.severity import Severity
from sloth.model.unregistered_nodes import find_registering_unit, list_unregistered_nodes

Kind = Literal[
    "half-replaced",
    "quorum-lost", "service-stopped", "certificate-expired", "machine-stopped", "machine-lost", "half-joined", "address-changed",
    "node-silent", "authority-expired", "member-damaged", "member-missing", "mesh-cut", "api-down", "node-deleted",
    "containerd-damaged", "copy-lost",
]  # fmt: skip
# containerd: give it empty data; services: start them; certificates: renew them; member: take the node out, and have it join
# without its data; up: the phases of `up`, for the nodes of the record; replace: recreate the node; copies: delete lost
# copies of replicated volumes
Repair = Literal["by-hand", "containerd", "services", "certificates", "member", "up", "replace", "copies"]
REPAIR_ORDER: Mapping[Repair, int] = {cure: number for number, cure in enumerate(get_args(Repair))}
# They make all nodes and the mesh as the record says: by an outdated one, they cut off new nodes and let former ones in.
REPAIRS_APPLYING_RECORD = ("member", "up", "replace")
KUBELET_EXPIRED = "its Kubernetes credentials have expired or are lost"


@dataclass(frozen=True, kw_only=True)
class Problem:
    """One problem. `command` is the command that fixes it."""

    kind: Kind
    node: str  # "" = the cluster
    cause: str
    cure: Repair
    command: str

    @property
    def is_repairable(self) -> bool:
        """Whether `sloth recover` repairs the problem without further options."""
        return self.cure not in ("by-hand", "replace")

    @property
    def locks_out_kubelet(self) -> bool:
        return self.cause.startswith(KUBELET_EXPIRED)

    @property
    def may_be_healthy(self) -> bool:
        """Whether the node may be healthy, and the fault may lie in the state instead."""
        return self.command == REFRESH

    def as_finding(self) -> Finding:
        """Convert the problem to a `Finding`. The problem's own fields are the released JSON of `sloth recover`."""
        fix = RECOVER.fix if self.is_repairable else None
        return Finding(
            code=self.kind, severity=Severity.CRITICAL, subject=self.node, summary=self.cause, fix=fix, hint=self.command
        )


@dataclass(frozen=True, kw_only=True)
class DiagnosisInput:
    """The health view with data from the record and the providers."""

    view: View
    members: frozenset[str]  # nodes that are recorded to have joined
    stopped: frozenset[str] = frozenset()  # their machine is there and does not run
    moved: frozenset[str] = frozenset()  # the mesh in force on them is not the one that the record asks for
    renews_kubelets: bool = True  # the distribution can renew a kubelet's expired client certificate


def diagnose(case: DiagnosisInput) -> list[Problem]:
    """Return all problems in the order of their repair. Parts that could not be inspected are never treated as lost."""
    lost = _find_quorum_problems(case) or _find_damaged_majority(case)
    found = [
        *lost,
        *_find_damaged_containerd(case),
        *_find_expired_certificates(case),
        *_find_machine_problems(case, quorum=not lost),
        *_find_running_node_problems(case, quorum=not lost),
    ]
    found += [] if lost else _find_broken_etcd_members(case)
    damaged = {each.node for each in found if each.kind in ("containerd-damaged", "member-damaged")}  # no start can help
    found += [
        each
        for each in (*_find_stopped_services(case), *([] if lost else _find_deleted_node_objects(case)))
        if each.node not in damaged
    ]
    return sorted(found, key=lambda problem: REPAIR_ORDER[problem.cure]) or _find_down_api_servers(case)


def _find_down_api_servers(case: DiagnosisInput) -> list[Problem]:
    """Report the API servers that are down although nothing else is wrong."""
    cause = "its API server is not ready, and sloth finds no cause that it can repair"
    down = [name for name in case.view.names if case.view.fact(name).get("kube.api") == "down"]
    return [
        Problem(
            kind="api-down", node=name, cause=cause, cure="by-hand", command=f"sloth ssh {name} -- /usr/local/lib/sloth/kube-why"
        )
        for name in down
    ]


def _find_quorum_problems(case: DiagnosisInput) -> list[Problem]:
    """Report a problem if too few etcd members respond for a quorum. Stopped machines are started first."""
    voters = [each for each in read_members(case.view) if not each.learner]
    well = sum(each.answered for each in voters)
    needed = len(voters) // 2 + 1
    servers = [lease.name for lease in case.view.servers if lease.name in case.members]
    up = list_responding_nodes(case.view)
    if voters and well < needed <= len(up):
        why = "they cannot reach each other over the mesh, or have just started"
        cause = f"etcd has no quorum, but {len(up)} of {len(voters)} members are running: {why}"
        return [Problem(kind="mesh-cut", node="", cause=cause, cure="by-hand", command="sloth health")]
    back = [name for name in servers if name in case.stopped or (case.view.answered(name) and _has_stopped_services(case, name))]
    if voters and well < needed and well + len(back) < needed:
        cause = f"etcd lost its quorum: {well} of {len(voters)} members respond, {needed} are needed"
        alive = next(
            (
                name
                for name in servers
                if case.view.answered(name) and not find_corruption_message(case.view.fact(name).get(ETCD_LOG))
            ),
            "",
        )
        restore = f"sloth backup restore --survivor {alive}" if alive else "sloth backup restore"
        if any(is_login_refused(case.view, name) for name in servers):
            restore = REFRESH
        elif hosts := [name for name in servers if name in case.view.existing_hosts and not case.view.answered(name)]:
            cause += f"; unless {', '.join(hosts)} can return, first name new hosts in the spec"
        return [Problem(kind="quorum-lost", node="", cause=cause, cure="by-hand", command=restore)]
    if servers and not voters and not back and not any(case.view.answered(name) for name in servers):
        if refusing := [name for name in servers if is_login_refused(case.view, name)]:
            cause = f"etcd's quorum is unknown: sloth cannot log in to {', '.join(refusing)}"
            _, hint = explain_unreachable(case.view, refusing[0])
            return [Problem(kind="quorum-lost", node="", cause=cause, cure="by-hand", command=hint)]
        cause = f"no control-plane node responds: {', '.join(servers)}"
        return [Problem(kind="quorum-lost", node="", cause=cause, cure="by-hand", command="sloth backup restore")]
    return []


def _find_damaged_majority(case: DiagnosisInput) -> list[Problem]:
    """Report the etcd members with damaged data, if too few healthy members are left to copy the data from."""
    view, servers = case.view, [lease.name for lease in case.view.servers if lease.name in case.members]
    signs = {name: sign for name in servers if (sign := _find_etcd_damage(view.fact(name)))}
    if len(servers) - len(signs) > len(servers) // 2:
        return []
    alive = next((name for name in servers if name not in signs and view.answered(name)), "")
    restore = f"sloth backup restore --survivor {alive}" if alive else "sloth backup restore"
    return [
        Problem(kind="member-damaged", node=name, cause=_describe_damage(sign), cure="by-hand", command=restore)
        for name, sign in signs.items()
    ]


def _find_etcd_damage(fact: Facts) -> str:
    """Return the sign of damage in etcd's log. Ignore the log if nothing tries to start etcd, since the log may be old."""
    is_off = "inactive" in fact.below("unit.").values() or find_damage(fact)
    return "" if is_off else find_corruption_message(fact.get(ETCD_LOG))


def _describe_damage(sign: str) -> str:
    return f"the data of its etcd member is damaged: “{sign}”"


def _find_damaged_containerd(case: DiagnosisInput) -> list[Problem]:
    joined = [name for name in case.view.names if case.view.fact(name).get("kube.state") == "joined"]
    causes = {name: cause for name in joined if (cause := find_damage(case.view.fact(name)))}
    return [
        Problem(kind="containerd-damaged", node=name, cause=cause, cure="containerd", command="sloth recover")
        for name, cause in causes.items()
    ]


def _has_stopped_services(case: DiagnosisInput, name: str) -> bool:
    """Return whether the node is reachable but has stopped services. Starting the services may restore its etcd member."""
    fact = case.view.fact(name)
    return any(key.startswith("unit.") and value != "active" for key, value in fact.values.items())


def list_stopped_units(fact: Facts) -> list[str]:
    """List the services of a node that should run, and do not."""
    return sorted(unit for unit, state in fact.below("unit.").items() if state != "active")


def _find_stopped_services(case: DiagnosisInput) -> list[Problem]:
    found = []
    for name in case.view.names:
        fact = case.view.fact(name)
        units = list_stopped_units(fact)
        if units and fact.get("kube.state") == "joined":
            cause = f"not running: {', '.join(units)}"
            command = f"sloth ssh {name} -- systemctl start {' '.join(units)}"
            found.append(Problem(kind="service-stopped", node=name, cause=cause, cure="services", command=command))
    return found


def _find_deleted_node_objects(case: DiagnosisInput) -> list[Problem]:
    """Report joined nodes that have no Node object.

    The repair is the same as for a stopped service, so `selfHeal: [services]` allows the repair.
    """
    view, cause = case.view, "its Node object was deleted from Kubernetes"
    names = [name for name in list_unregistered_nodes(view.record, view.facts) if find_registering_unit(view.fact(name))]
    return [Problem(kind="node-deleted", node=name, cause=cause, cure="services", command="sloth recover") for name in names]


def _find_broken_etcd_members(case: DiagnosisInput) -> list[Problem]:
    """Report etcd members that no restart can fix, on otherwise healthy nodes. The other members have all confirmed data."""
    known = read_members(case.view)
    listed, up = any(each.peers for each in known), list_responding_nodes(case.view)
    found = []
    for lease in case.view.servers if listed else ():
        name, fact = lease.name, case.view.fact(lease.name)
        is_joined = case.view.answered(name) and fact.get("kube.state") == "joined" and name in case.members
        if not is_joined or (_has_stopped_services(case, name) and not _find_etcd_damage(fact)):  # K3s exits with its etcd
            continue
        own = find_member(known, lease.mesh_address)
        unreachable = own is not None and not own.answered
        sign = find_corruption_message(fact.get(ETCD_LOG)) if unreachable else ""
        if own is None:
            cause = "it is a control-plane node without an etcd member"
            found.append(Problem(kind="member-missing", node=name, cause=cause, cure="member", command="sloth recover"))
        elif sign:
            cause = _describe_damage(sign)
            found.append(Problem(kind="member-damaged", node=name, cause=cause, cure="member", command="sloth recover"))
        elif unreachable and name in up:
            cause = "its etcd member is running but cannot reach the others over the mesh"
            found.append(Problem(kind="mesh-cut", node=name, cause=cause, cure="by-hand", command="sloth health"))
    return found


def _find_expired_certificates(case: DiagnosisInput) -> list[Problem]:
    return [problem for name in case.view.names for problem in _find_expired_certs_on_node(case, name)]


def _find_expired_certs_on_node(case: DiagnosisInput, name: str) -> list[Problem]:
    """Report a node's expired certificates. Expired CAs need a person, and other certificates are renewed.

    A plugin may be unable to renew a kubelet's certificate.
    """
    mine = [each for each in certificate_expiry.list_certificates(case.view) if each.node == name]
    gone = [each for each in mine if (days := each.days(case.view.now)) is not None and days < 0]
    kubelets = {file.name for file in case.view.certificates if not (file.control_plane or file.renewable)}

    def found(kind: Kind, names: list[str], why: str, cure: Repair, command: str) -> list[Problem]:
        cause = f"{why}: {', '.join(names)}"
        return [Problem(kind=kind, node=name, cause=cause, cure=cure, command=command)] if names else []

    signers = [each.name for each in gone if each.authority]
    if signers:
        why = "CAs expired, so all their certificates are invalid"
        return found("authority-expired", signers, why, "by-hand", "sloth certs check")
    leaves = [each.name for each in gone if each.name not in kubelets]
    fact = case.view.fact(name)
    is_failing = fact.get("kube.state") == "joined" and list_stopped_units(fact)
    lost = [each for each in mine if is_failing and each.expires is None and not each.optional and case.renews_kubelets]
    own = [each.name for each in (*gone, *lost) if each.name in kubelets]
    cure: Repair = "certificates" if case.renews_kubelets else "replace"
    command = "sloth recover" if case.renews_kubelets else f"sloth up --replace {name}"
    return [
        *found("certificate-expired", leaves, "certificates expired", "certificates", "sloth certs rotate"),
        *found("certificate-expired", own, KUBELET_EXPIRED, cure, command),
    ]


def _find_machine_problems(case: DiagnosisInput, *, quorum: bool) -> list[Problem]:
    found = []
    for lease in case.view.leases:
        name = lease.name
        if name in case.stopped:
            found.append(
                Problem(kind="machine-stopped", node=name, cause="its machine is stopped", cure="up", command="sloth up")
            )
        elif name not in case.view.running:
            server = lease.role == "control-plane" and name in case.members
            cause = "its machine was deleted" + (", and its etcd member with it" if server else "")
            cure: Repair = "up" if quorum or not server else "by-hand"
            command = "sloth up" if cure == "up" else "sloth backup restore"
            found.append(Problem(kind="machine-lost", node=name, cause=cause, cure=cure, command=command))
    return found


def _find_running_node_problems(case: DiagnosisInput, *, quorum: bool) -> list[Problem]:
    found = []
    for lease in case.view.leases:
        name = lease.name
        if name not in case.view.running:
            continue
        fact = case.view.fact(name)
        if not case.view.answered(name):
            cause, hint = explain_unreachable(case.view, name)
            cure: Repair = "replace" if quorum else "by-hand"
            command = advise_replacement(lease) if quorum else f"sloth ssh {name}"
            found.append(Problem(kind="node-silent", node=name, cause=cause, cure=cure, command=hint or command))
        elif fact.get("kube.state") in ("broken", "none"):
            word = "its join was interrupted" if fact.get("kube.state") == "broken" else "it is not a member"
            found.append(
                Problem(
                    kind="half-joined",
                    node=name,
                    cause=word,
                    cure="up" if quorum else "by-hand",
                    command="sloth up" if quorum else "sloth backup restore",
                )
            )
        elif name in case.moved:
            cause = "its mesh differs from the state: an address has changed, or a file was edited"
            found.append(Problem(kind="address-changed", node=name, cause=cause, cure="up", command="sloth up"))
    return found
