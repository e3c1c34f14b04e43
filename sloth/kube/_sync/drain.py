# Written by `make sync` from sloth/kube/_async/drain.py: change that file.
"""Cordon, uncordon and drain nodes, through the Eviction API: the server keeps disruption budgets, sloth waits for them.

Answers of that API: kubernetes.io, "API-initiated Eviction" (429: a budget allows no eviction now; 500: the pod has several
budgets).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import TYPE_CHECKING

from sloth.errors import KubernetesError, UsageError
from sloth.kube._sync.balancers import leave_balancers
from sloth.kube._sync.pacing import evict_in_turn
from sloth.kube.faults import ApiError
from sloth.kube.losses import Write, find_all_losses
from sloth.kube.resource import format_object_key
from sloth.kube.threads import sleep
from sloth.kube.wire import JSON, Answer, Object, Request, dumps, fault
from sloth.kube.workloads.balancer_targets import build_cordon_patch, get_exclusion_label, is_cordoned
from sloth.kube.workloads.disruption_budgets import (
    OWN_WORKLOADS,
    BlockedPod,
    allowed,
    ending,
    is_operator_managed,
    select_pods_to_delete,
)
from sloth.kube.workloads.drain_rules import (
    Rules,
    Say,
    build_pod_gone_note,
    build_pods_lost_error,
    build_refusal_note,
    build_slow_termination_note,
    late,
    silent,
)
from sloth.kube.workloads.object_relations import controller, selects
from sloth.kube.workloads.times import when
from sloth.kube.workloads.triage import Triage, find_owning_daemon_sets, triage
from sloth.model.node import BY_DRAIN, CORDONED_ANNOTATION
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core

_SLOW = 40  # looks, a second apart by default: more than the usual grace period of 30 s


def cordon(client: Core, node: str, *, on: bool = True, dry_run: bool = False) -> bool:
    """Mark a node as unschedulable or schedulable, and return whether the node changed. Raises ApiError.

    A change also removes the note that sloth held the node and a drain's label, which `kubectl uncordon` leaves behind.
    """
    item = client.get("nodes", node)
    must_return = not on and get_exclusion_label(item) == BY_DRAIN
    if is_cordoned(item) == on and not must_return:
        return False
    client.patch("nodes", node, build_cordon_patch(item, on=on), dry_run=dry_run)
    return True


def hold(client: Core, node: str, why: str) -> bool:
    """Cordon a node temporarily, annotate the node with the reason, and return whether the node changed. Raises ApiError.

    A node that somebody else has cordoned gets no note: it stays cordoned afterwards.
    """
    item = client.get("nodes", node)
    note = (item["metadata"].get("annotations") or {}).get(CORDONED_ANNOTATION, "")
    if is_cordoned(item) and note in ("", why):
        return False
    client.patch("nodes", node, {"metadata": {"annotations": {CORDONED_ANNOTATION: why}}, "spec": {"unschedulable": True}})
    return True


def triage_node(client: Core, node: str, rules: Rules) -> Triage:
    """Classify the pods of a node for a drain. Raises KubernetesError if the rules forbid the loss of pods, or ApiError."""
    pods = client.list("pods", "*", labels=rules.labels, fields=f"spec.nodeName={node}")
    resource = client.resource("daemonsets")
    owners = sorted(find_owning_daemon_sets(pods))
    items = client.look_up((resource, place, name) for place, name, _ in owners)
    gone = {uid for (_, _, uid), item in zip(owners, items, strict=True) if not item or item["metadata"]["uid"] != uid}
    found = triage(pods, rules.allow, gone, rules.keep)
    if found.refused:
        raise build_pods_lost_error(node, rules, found)
    return found


def drain_all(client: Core, nodes: Sequence[str], rules: Rules, say: Say = silent) -> list[tuple[str, Triage]]:
    """Drain the nodes one by one. All nodes are checked and cordoned first, so that no pod moves to a node drained later."""
    for node in nodes:
        client.get("nodes", node)
        triage_node(client, node, rules)
    for node in () if rules.dry_run else nodes:
        if cordon(client, node):
            say(Activity(f"{node} is cordoned"))
    return [(node, drain(client, node, rules, say)) for node in nodes]


def drain(client: Core, node: str, rules: Rules, say: Say = silent, refused: Say | None = None) -> Triage:
    """Cordon a node, remove it from load balancers, evict its pods and wait. Return the evicted pods and the pods left.

    `say` receives progress messages. `refused`, if given, receives the messages about lost data, about the pods that block the
    drain, and about the end of those pods.

    Raises KubernetesError if pods would be lost, if a pod has several disruption budgets, or if the drain times out (the error
    names the blocking budgets). Raises UsageError for an unknown budget, and ApiError.
    """
    client.get("nodes", node)
    _check_budgets(client, rules.budgets)
    found = triage_node(client, node, rules)
    if cordon(client, node, dry_run=rules.dry_run):
        say(Activity(f"{node} {'would be' if rules.dry_run else 'is'} cordoned"))
        found = triage_node(client, node, rules)  # pods that came between the first look and the cordon
    for pod, why in found.left:
        say(Activity(f"left: {format_object_key(pod)}: {why}"))
    warn = refused or say
    rebooted = [pod for pod, _ in found.left if rules.turn == "reboot" and format_object_key(pod) in rules.keep]
    writes = [Write("delete", pod, drains=True, is_forced=rules.ending == 0) for pod in (*found.evict, *rebooted)]
    for losses in client.run(find_all_losses(writes)):
        for loss in losses:
            warn(f"Warning: {loss.text}")
    has_left = leave_balancers(client, node, rules, warn)
    evictions = Evictions(client, node, found.evict, rules, say=say, refused=warn)
    if rules.budgets:
        evictions.delete(select_pods_to_delete(found.evict, budgets_of(client, found.evict), rules.budgets))
    if rules.in_turn and not rules.dead and not rules.dry_run:
        evict_in_turn(client, node, found.evict, rules, evictions, say=warn)
    evictions.carry_out()
    if not has_left:  # the pod that made it the last target may have moved
        leave_balancers(client, node, rules, warn)
    return found


def _check_budgets(client: Core, wanted: Collection[str]) -> None:
    if not wanted:
        return
    names = [format_object_key(each) for each in client.list("poddisruptionbudgets", "*")]
    missing = [name for name in wanted if name not in names]
    if missing:
        raise UsageError(
            "usage/unknown-budget",
            f"disruption budget {', '.join(missing)} not found",
            detail=f"budgets: {', '.join(names) or 'none'}",
            hint="sloth kube get pdb --all-namespaces",
        )


class Evictions:
    """Evicts the pods of one node and tracks their termination."""

    def __init__(self, client: Core, node: str, pods: Sequence[Object], rules: Rules, *, say: Say, refused: Say) -> None:
        self._client, self._node, self._rules, self._say, self._refused = client, node, rules, say, refused
        self._left = {pod["metadata"]["uid"]: pod for pod in pods}
        self._waiting = dict(self._left)  # the server has not accepted these yet
        self._refusals: dict[str, str] = {}
        self._named: set[str] = set()  # `refused` has heard that these hold up the drain
        self._looks: Counter[str] = Counter()  # at pods that were accepted and are still there

    def carry_out(self) -> None:
        """Request evictions until all pods have ended; a dry run requests them once. Raises KubernetesError, ApiError."""
        spent, asked_at = 0.0, -self._rules.again
        while self._left:
            if self._waiting and spent - asked_at >= self._rules.again:
                asked_at = spent
                self._ask(list(self._waiting.values()))
            if self._rules.dry_run:
                return
            remaining = self._remaining_pods()
            if not self._left:
                return
            self._name_slow_pods(remaining)
            if spent >= self._rules.seconds:
                found = held(self._client, [remaining[uid] for uid in self._left], self._refusals)
                raise late(self._node, self._rules, found)
            sleep(self._rules.every)
            spent += self._rules.every

    def ask_once(self, pods: Sequence[Object]) -> bool:
        """Ask for the eviction of these pods; return whether the server accepted all. Raises KubernetesError, ApiError."""
        self._ask(pods)
        return all(pod["metadata"]["uid"] not in self._waiting for pod in pods)

    def delete(self, pods: Sequence[Object]) -> None:
        """Delete the pods instead of evicting them, which bypasses disruption budgets. Raises ApiError."""
        about = {"apiVersion": "v1", "kind": "DeleteOptions"}
        requests = [self._request("DELETE", pod, "", {**about, **self._options(pod)}) for pod in pods]
        for pod, request, answer in zip(pods, requests, self._client.send_all(requests), strict=True):
            if answer.status >= 400 and answer.status not in (404, 409):
                raise fault(answer, request)
            self._say(f"deleted: {format_object_key(pod)}")
            self._waiting.pop(pod["metadata"]["uid"], None)

    def _remaining_pods(self) -> dict[str, Object]:
        """Stop tracking the pods that have ended, and return the node's current pods by uid."""
        pods = self._client.list("pods", "*", fields=f"spec.nodeName={self._node}")
        remaining = {pod["metadata"]["uid"]: pod for pod in pods}
        for uid in [uid for uid in self._left if self._ended(remaining.get(uid))]:
            (self._refused if uid in self._named else self._say)(build_pod_gone_note(format_object_key(self._left.pop(uid))))
            self._waiting.pop(uid, None)
        return remaining

    def _name_slow_pods(self, remaining: Mapping[str, Object]) -> None:
        for uid in (uid for uid in self._left if uid not in self._waiting):
            self._looks[uid] += 1
            if self._looks[uid] == _SLOW:
                self._named.add(uid)
                self._refused(build_slow_termination_note(format_object_key(remaining[uid]), ending(remaining[uid])))

    def _ended(self, pod: Object | None) -> bool:
        if pod is None:
            return True
        due, rules = when(pod["metadata"].get("deletionTimestamp")), self._rules
        return due is not None and (rules.dead or 0 < rules.overdue < self._client.transport.read_clock() - due.timestamp())

    def _ask(self, pods: Sequence[Object]) -> None:
        requests = [self._eviction(pod) for pod in pods]
        for pod, request, answer in zip(pods, requests, self._client.send_all(requests), strict=True):
            self._take(pod, request, answer)

    def _eviction(self, pod: Object) -> Request:
        meta = pod["metadata"]
        about = {"name": meta["name"], "namespace": meta["namespace"]}
        body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": about, "deleteOptions": self._options(pod)}
        return self._request("POST", pod, "/eviction", body)

    def _options(self, pod: Object) -> Object:
        rules = self._rules
        return {
            # Only that very pod: meanwhile a StatefulSet may have created one of the same name elsewhere.
            "preconditions": {"uid": pod["metadata"]["uid"]},
            **({} if rules.ending is None else {"gracePeriodSeconds": rules.ending}),
            **({"dryRun": ["All"]} if rules.dry_run else {}),
        }

    def _request(self, method: str, pod: Object, tail: str, body: Object) -> Request:
        meta = pod["metadata"]
        path = f"/api/v1/namespaces/{meta['namespace']}/pods/{meta['name']}{tail}"
        what = f"{'evict' if tail else 'delete'} pod {format_object_key(pod)}"
        return Request(method, path, (), {"Content-Type": JSON}, dumps(body), what, twice=True)  # its uid makes that safe

    def _take(self, pod: Object, request: Request, answer: Answer) -> None:
        uid = pod["metadata"]["uid"]
        if answer.status < 400 or answer.status in (404, 409):  # deleted meanwhile, or another pod has its name
            self._waiting.pop(uid, None)
            self._refusals.pop(uid, None)
            return
        error = fault(answer, request)
        if answer.status == 500 and "more than one PodDisruptionBudget" in error.detail:
            raise KubernetesError(
                "kube/two-budgets",
                f"cannot evict pod {format_object_key(pod)}: it has more than one disruption budget",
                detail=error.detail,
                where=self._node,
                hint=f"sloth kube get pdb --namespace {pod['metadata']['namespace']}",
            ) from error
        terminating = any(cause.reason == "NamespaceTerminating" for cause in error.causes)  # 403: deleted anyhow
        if answer.status < 500 and answer.status != 429 and not terminating:
            raise error  # of the others, some pass: an etcd without a leader, an API server that starts
        message = error.causes[0].message if error.causes else error.detail
        if uid not in self._refusals:
            self._named.add(uid)
            self._refused(build_refusal_note(format_object_key(pod), message))
        self._refusals[uid] = message


def held(client: Core, pods: Sequence[Object], refusals: Mapping[str, str]) -> list[BlockedPod]:
    """Explain why each pod still exists. `refusals` maps a pod's uid to the reason for a refused eviction. Raises ApiError."""
    budgets = budgets_of(client, pods)
    owners = owners_of(client, pods)
    places = {each["metadata"]["namespace"] for own in budgets.values() for each in own}
    workloads = _list_workloads(client, sorted(places))
    found = []
    for pod in pods:
        uid = pod["metadata"]["uid"]
        refusal = refusals.get(uid, "")
        blocking = tuple(each for each in budgets[uid] if not allowed(each)) if refusal else ()
        operated = any(is_operator_managed(each, workloads, [pod]) for each in blocking)
        found.append(BlockedPod(pod, owners[uid], blocking, refusal or ending(pod), operated))
    return found


def _list_workloads(client: Core, places: Sequence[str]) -> list[Object]:
    """List the workloads of the namespaces, or none on an API error. They only improve a hint, so permission is optional."""
    found: list[Object] = []
    try:
        for place in places:
            for kind in OWN_WORKLOADS:
                found += client.list(kind, place)
    except ApiError:
        return []
    return found


def budgets_of(client: Core, pods: Sequence[Object]) -> dict[str, list[Object]]:
    """Map each pod's uid to the disruption budgets that select the pod. Raises ApiError."""
    places = sorted({pod["metadata"]["namespace"] for pod in pods})
    remaining = {place: client.list("poddisruptionbudgets", place) for place in places}
    return {
        meta["uid"]: [
            each for each in remaining[meta["namespace"]] if selects(each["spec"].get("selector"), meta.get("labels") or {})
        ]
        for meta in (pod["metadata"] for pod in pods)
    }


def owners_of(client: Core, pods: Sequence[Object]) -> dict[str, str]:
    """Map each pod's uid to its owner, such as `Deployment shop/web` (resolved via the ReplicaSet), or "". Raises ApiError."""
    sets = sorted({(p["metadata"]["namespace"], o["name"]) for p in pods if (o := controller(p)) and o["kind"] == "ReplicaSet"})
    resource = client.resource("replicasets")
    items = client.look_up((resource, place, name) for place, name in sets)
    above = {key: controller(item) for key, item in zip(sets, items, strict=True) if item}
    found = {}
    for pod in pods:
        place, owner = pod["metadata"]["namespace"], controller(pod)
        if owner and owner["kind"] == "ReplicaSet":
            owner = above.get((place, owner["name"])) or owner
        found[pod["metadata"]["uid"]] = f"{owner['kind']} {place}/{owner['name']}" if owner else ""
    return found
