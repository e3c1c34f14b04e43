"""Determines the state of a kind that has no rules of its own, from what controllers usually write into a status.

Conditions: kubernetes/community, api-conventions.md, "Typical status properties"; `Reconciling` and `Stalled`: kstatus;
conditions for each parent, listener or ancestor: Gateway API, GEP-1364.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Literal

from sloth.kube.workloads.health_result_type import FOREVER, NO_STATE, RECONCILING, WORKING, State, Tone
from sloth.kube.workloads.typed_view_base import Map, part, parts, text

Meaning = Literal["failed", "impaired", "paused", "busy", "well", "ended", ""]

# Conditions that speak for the whole object.
_SUMMARIES = ("Ready", "Available", "Healthy", "Established", "Succeeded", "Programmed")
_MUST_HOLD = (
    *_SUMMARIES, "Accepted", "Admitted", "ResolvedRefs", "Synced", "Reconciled", "Installed", "Valid", "NamesAccepted",
)  # fmt: skip
_MUST_NOT_HOLD = re.compile(
    r"(?!No[A-Z]|Not[A-Z]).*(Stalled|Degraded|Failed|Failure|Failing|Errors?|Errored|Unhealthy|Terminal)"
    r"|Invalid.*|NotReady|Denied|Conflicted|PartiallyInvalid"
)
# Of parts, and of built-in kinds. They do not decide about the object.
_BAD_SIGN = re.compile(r".*(Pressure|Unavailable)|(Failure|Disruption)Target")
_GOOD_SIGN = re.compile(r".*(Ready|Healthy|Synced|Scheduled|Initialized).*|.*Available|Complete")
_IN_PROGRESS_CONDITIONS = ("Reconciling", "Issuing", "Running", "RollingUpdate")
_PAUSED = ("Paused", "Suspended", "ReconciliationPaused")
_NESTED = ("parents", "ancestors", "listeners", "ingress")
_PHASE_FIELDS = ("health", "phase", "state", "status", "currentStatus", "printableStatus")
_OTHER_PHASE_FIELD = re.compile(r"(?!last|previous|desired)\w+(Status|State|Phase)")  # of a part, so only a failure counts
_MESSAGE_FIELDS = ("message", "failureReason", "failureMessage", "phaseReason", "reason", "error", "description")
# The first meaning that has one of the words of a phase or reason counts: `UpgradeFailed` has failed.
_MEANINGS: dict[Meaning, str] = {
    "failed": "fail failed failure failing err error errors errored faulted degraded unhealthy unavailable invalid rejected "
    "denied lost red broken unrecoverable unable cannot crash unschedulable exceeded aborted",
    "impaired": "yellow warn warning",
    "paused": "paused suspended stopped hibernated halted",
    "busy": "pending progressing progress creating provisioning initializing starting updating upgrading reconciling "
    "installing deploying deleting waiting scaling applying restarting issuing finalizing",
    "well": "ready healthy running active available bound green ok valid accepted deployed provisioned established enabled",
    "ended": "completed complete succeeded success successful finished done",
}
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
_LONGEST_PHASE = 120


def judge_by_conventions(item: Map) -> State:
    """Return the worst state that the object's conditions and phases indicate."""
    status = part(item, "status")
    if is_paused(item):
        return State("neutral", "Suspended")
    if part(item, "spec").get("replicas") == 0:
        return State("neutral", "No pods wanted")
    state = pick_worst_state([*_judge_conditions(status), *_judge_phases(status)])
    if state.tone == "good" and _is_status_outdated(item):
        # Without the status subresource, writing the status raises the generation, so the controller never catches up.
        apart = any(entry.get("subresource") == "status" for entry in parts(part(item, "metadata"), "managedFields"))
        summary = "its controller has not seen its last change"
        return State("warning", "Reconciling", "not-observed", summary, patience=RECONCILING if apart else FOREVER)
    return state


def pick_worst_state(states: list[State]) -> State:
    """Return the first of the worst states, with the messages of all."""
    order = ("bad", "warning", "good", "neutral")
    ranked = sorted(states, key=lambda state: (order.index(state.tone), state.patience))
    if not ranked:
        return NO_STATE
    messages = dict.fromkeys(message for state in ranked for message in state.messages if message)
    return ranked[0]._replace(messages=tuple(messages)[:3])


def is_paused(item: Map) -> bool:
    """Tell whether the object's reconciliation is paused or suspended. The object's status may then be outdated."""
    if any(part(item, "spec").get(name) is True for name in ("suspend", "suspended", "paused", "pause")):
        return True
    for condition in list_maps(part(item, "status"), "conditions"):
        if condition.get("type") in _PAUSED and text(condition, "status") == "True":
            return True
        if condition.get("reason") == "ReconcilePaused":  # Crossplane
            return True
    return False


def list_maps(holder: Map, name: str) -> list[Map]:
    """Return the maps of a list. The status of a custom kind may have any shape."""
    return parts(holder, name) if isinstance(holder.get(name), list) else []


def build_state_from_condition(condition: Map, patience: float = 0) -> State:
    """Return the state that an unmet condition causes. With `patience`, the state is a warning about work in progress."""
    name = text(condition, "type")
    value = text(condition, "status")
    reason = text(condition, "reason")
    if reason == name or not reason.isalnum():  # some controllers put a whole error there, which belongs in the evidence
        reason = ""
    return State(
        "warning" if patience else "bad",
        reason or (name if value == "True" else f"Not{name}"),
        "condition",
        f"its condition {name} is {value}" + (f" ({reason})" if reason else ""),
        (text(condition, "message") or ("" if reason else text(condition, "reason")),),
        patience,
        text(condition, "lastTransitionTime"),
    )


def judge_condition(condition: Map) -> Tone:
    """Return the tone of one line in a list of conditions."""
    name, value, reason = (text(condition, key) for key in ("type", "status", "reason"))
    if reason in ("PodCompleted", "ReconcilePaused"):
        return "neutral"
    if value not in ("True", "False"):
        return "warning"
    if _MUST_NOT_HOLD.fullmatch(name) or _BAD_SIGN.fullmatch(name):
        return "bad" if value == "True" else "good"
    if name in _MUST_HOLD or (_GOOD_SIGN.fullmatch(name) and not re.match(r"Not?[A-Z]", name)):
        return "good" if value == "True" else _judge_unmet_condition(condition, at_work=False).tone
    if name == "Progressing" and value == "True":
        return "good"
    return pick_worst_state(list(_judge_other_conditions({name: condition}))).tone


@lru_cache(maxsize=1024)
def _classify_phrase(phrase: str) -> Meaning:
    words = {word.lower() for word in _WORD.findall(phrase)}
    meaning: Meaning = next((meaning for meaning, known in _MEANINGS.items() if words.intersection(known.split())), "")
    if words & {"no", "not", "non", "without"}:
        return "busy" if meaning in ("well", "busy") else ""
    return meaning


def _judge_conditions(status: Map) -> Iterator[State]:
    for holder in _list_condition_holders(status):
        # Some controllers append to the list, so the last of a type counts.
        found = {text(condition, "type"): condition for condition in list_maps(holder, "conditions")}
        holding = [name for name, condition in found.items() if text(condition, "status") == "True"]
        at_work = any(name in _IN_PROGRESS_CONDITIONS for name in holding)
        for name in filter(_MUST_NOT_HOLD.fullmatch, holding):
            starting = name == "NotReady" and _classify_phrase(text(found[name], "reason")) == "busy"
            yield build_state_from_condition(found[name], RECONCILING if starting else 0)
        if "Reconciling" in holding:
            yield build_state_from_condition(found["Reconciling"], WORKING)._replace(words="Reconciling")
        for name in _MUST_HOLD:
            if name in holding:
                yield State("good", name, "ok" if name in ("Ready", "Healthy") else "")
            elif name in found:
                yield _judge_unmet_condition(found[name], at_work=at_work)
        yield from _judge_other_conditions(found)


def _judge_other_conditions(found: dict[str, Map]) -> Iterator[State]:
    """Judge the conditions of components, unless a summary condition exists.

    `Progressing` always counts, because a rollout can fail while the object is available.
    """
    summed_up = any(name in found for name in _SUMMARIES)
    for name, condition in found.items():
        if text(condition, "status") != "False" or (summed_up and name != "Progressing"):
            continue
        meaning = _classify_phrase(name)
        if meaning != "failed" and _classify_phrase(text(condition, "reason")) == "failed":
            yield build_state_from_condition(condition)
        elif meaning == "well" and name.endswith(("Healthy", "Ready")):
            yield build_state_from_condition(condition, RECONCILING)


def _list_condition_holders(status: Map) -> list[Map]:
    """Return the maps that have conditions, without entries that a controller has left behind from an earlier spec."""
    nested = [entry for name in _NESTED for entry in list_maps(status, name)]
    newest = max(map(_read_observed_generation, nested), default=0)
    return [status, *(entry for entry in nested if _read_observed_generation(entry) in (0, newest))]


def _read_observed_generation(holder: Map) -> int:
    """Return the newest `observedGeneration` of `holder` and its conditions, or 0 if none has one."""
    seen = [mark.get("observedGeneration") for mark in (holder, *list_maps(holder, "conditions"))]
    return max((generation for generation in seen if isinstance(generation, int)), default=0)


def _judge_unmet_condition(condition: Map, *, at_work: bool) -> State:
    reason = text(condition, "reason")
    meaning = _classify_phrase(reason)
    if meaning == "paused":
        return State("neutral", "Suspended")
    if text(condition, "status") != "False":
        # Tekton and Knative keep `Succeeded` unknown for as long as a run takes.
        return build_state_from_condition(condition, FOREVER if condition["type"] == "Succeeded" else RECONCILING)
    under_way = meaning == "busy" or (at_work and meaning != "failed")
    return build_state_from_condition(condition, RECONCILING if under_way else 0)


def _judge_phases(status: Map) -> Iterator[State]:
    for name in dict.fromkeys([*_PHASE_FIELDS, *filter(_OTHER_PHASE_FIELD.fullmatch, status)]):
        inner = part(status, name)
        phase = inner.get("status") or inner.get("state") or status.get(name)
        if isinstance(phase, str) and 0 < len(phase) <= _LONGEST_PHASE:
            state = judge_phase(name, phase, inner or status)
            if name in _PHASE_FIELDS or state.tone == "bad":
                yield state
    if status.get("failureMessage"):  # Cluster API
        yield State("bad", "Failed", "phase", "it has failed", (text(status, "failureMessage"),))
    if status.get("healthy") is False:
        yield State("warning", "Unhealthy", "phase", "it reports that it is not healthy", patience=RECONCILING)


def judge_phase(name: str, phase: str, holder: Map) -> State:
    """Judge a field such as `phase` by the words in its value. `holder` is the map that may contain a message."""
    phase, _, rest = phase.partition(":")
    meaning = _classify_phrase(phase)
    if meaning not in ("failed", "impaired", "busy"):
        return State("good" if meaning == "well" else "neutral", phase, "complete" if meaning == "ended" else "")
    messages = (rest, *(holder[field] for field in _MESSAGE_FIELDS if isinstance(holder.get(field), str)))
    patience = WORKING if meaning == "busy" else 0
    return State("bad" if meaning == "failed" else "warning", phase, "phase", f"its {name} is {phase}", messages, patience)


def _is_status_outdated(item: Map) -> bool:
    generation = part(item, "metadata").get("generation")
    status = part(item, "status")
    seen = max(map(_read_observed_generation, _list_condition_holders(status)))
    reported = seen > 0 or status.get("observedGeneration") == 0
    return reported and isinstance(generation, int) and seen < generation
