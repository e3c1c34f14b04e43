"""Runs a diagnosis and returns it as an answer: the causes, the evidence, and a plan for each fix."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Any

from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.cause import Cause
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.diagnosis.pod_context_and_fix_builders import CONTROL_PLANE, DNS, MACHINES
from sloth.assistant.diagnosis.report_format import (
    MOST_SHOWN,
    describe_cause,
    describe_facts,
    format_detailed_answer,
    format_short_answer,
)
from sloth.assistant.diagnosis.root_causes import investigate
from sloth.assistant.diagnosis.starting_points import Start, start_at_connection, start_at_drain, start_at_target, start_survey
from sloth.assistant.object_lookup import Target, find_ingress, find_target
from sloth.assistant.step_progress_and_timeouts import label_progress_step
from sloth.errors import ManyErrors, SlothError, UsageError, flat
from sloth.fleet.plans.plan import Plan
from sloth.fleet.plans.propose import propose
from sloth.fleet.request_scope import Scope
from sloth.model.change import Mend, RunOperation
from sloth.model.timeout_factor import stretched

_MOST_PLANS, _MOST_OPERATIONS = 8, 2
# Without the API an operation takes minutes to plan, and the cause is wanted now.
_PLAN_SECONDS, _OUTAGE_SECONDS = 60, 15
# What people ask about that is no object. An object of such a name goes first.
_TOPICS = (
    (r"(cluster |core|kube-?)?dns|name resolution", DNS, "DNS"),
    (r"(kube-?)?(api([- ]?server)?|scheduler|controller[- ]manager)|control[- ]plane|etcd|quorum|kubectl",
     CONTROL_PLANE, "the control plane"),
    (r"mesh|wireguard|network|cert(ificate)?s?|clocks?|time|disks?|machines|nodes?", MACHINES, "the machines"),
    (r"cluster|everything|anything|it all|kubernetes|pods|workloads|deployments|services", None, "the cluster"),
)  # fmt: skip
_RARE_KINDS = ("serviceaccounts", "networkpolicies", "rolebindings", "persistentvolumes", "configmaps")
_PORT = re.compile(r"(?:\s+(?:on|at|over|via)?\s*port\s+|\s+on\s+|:)(\d{1,5})\s*$")


class _SubjectResolver:
    """Resolves the words of a question to objects. Words are resolved only after the API server is known to respond."""

    def __init__(self, scope: Scope) -> None:
        self.scope, self.subject = scope, "the cluster"
        self.guesses: list[str] = []

    async def find(self, words: Target | str, kinds: Collection[str] = ()) -> Target:
        target = await find_target(self.scope, words, kinds) if isinstance(words, str) else words
        self.subject = str(target)
        self.guesses += [target.note] if target.note else []
        return target

    async def find_subject(self, words: Target | str) -> Target | None:
        plain = re.sub(r"^(the|my|our|a) ", "", str(words).strip().lower())
        topic = next((each for each in _TOPICS if isinstance(words, str) and re.fullmatch(each[0], plain)), None)
        if topic is None:
            return await self.find(await _find_target_of_any_kind(self.scope, words) if isinstance(words, str) else words)
        try:
            exact = await find_target(self.scope, plain)
        except UsageError as error:
            if error.code == "assistant/ambiguous-name" and f"/{plain}\n" in f"{error.detail}\n":
                raise
        else:
            if exact.name == plain and exact.namespace != "kube-system":
                return await self.find(exact)
        self.subject = topic[2]
        return topic[1]


async def _find_target_of_any_kind(scope: Scope, words: str) -> Target:
    """Resolve words to an object.

    An Ingress's host or the exact name of a rarer kind takes precedence over a guess among the usual kinds. Raises SlothError.
    """
    try:
        usual = await find_target(scope, words)
    except UsageError as error:
        rare = await _find_target_of_rare_kind(scope, words) if error.code == "assistant/unknown-name" else None
        if rare is None:
            raise
        return rare
    return (await _find_target_of_rare_kind(scope, words) or usual) if usual.note else usual


async def _find_target_of_rare_kind(scope: Scope, words: str) -> Target | None:
    if ingress := await find_ingress(scope, words):
        return ingress
    try:
        target = await find_target(scope, words, _RARE_KINDS)
    except UsageError:
        return None
    return None if target.note else target


async def diagnose_target(
    scope: Scope, target: Target | str | None, *, withhold: Collection[str] = (), complaint: str = ""
) -> Answer:
    """Diagnose an object, or the whole cluster. Raises SlothError.

    `target` may be plain words, which are answered even while the API server is down.

    `withhold`: sources of evidence whose texts are left out. `complaint`: the user's own sentence, which chooses further checks.
    """
    asking = _SubjectResolver(scope)

    async def start(reader: Reader) -> Start:
        found = await asking.find_subject(target) if target else None
        return await (start_at_target(reader, found) if found else start_survey(reader))

    return await _run_diagnosis(asking, start, withhold, complaint)


async def diagnose_connection(
    scope: Scope, source: str, destination: str, *, withhold: Collection[str] = (), complaint: str = ""
) -> Answer:
    """Diagnose why `source` cannot call `destination`, which may end with a port. Raises SlothError."""
    asking, port = _SubjectResolver(scope), _PORT.search(destination)

    async def start(reader: Reader) -> Start:
        caller, words = await asking.find(source), _PORT.sub("", destination)
        if re.fullmatch(_TOPICS[0][0], words.removeprefix("the ")):
            words = "service kube-system/kube-dns"
        try:
            callee = await asking.find(words)
        except UsageError as error:
            if error.code != "assistant/ambiguous-name":
                raise
            callee = await asking.find(f"{words} in {caller.namespace}")  # as DNS would take it
        asking.subject = f"the way from {caller} to {callee}"
        return await start_at_connection(reader, caller, callee, int(port[1]) if port else None)

    return await _run_diagnosis(asking, start, withhold, complaint)


async def diagnose_drain(scope: Scope, node: str) -> Answer:
    """Diagnose what would block the drain of a node. Raises SlothError."""
    asking = _SubjectResolver(scope)

    async def start(reader: Reader) -> Start:
        target = await asking.find(node, ["nodes"])
        asking.subject = f"a drain of {target.name}"
        return await start_at_drain(reader, target)

    return await _run_diagnosis(asking, start, (), "")


async def _run_diagnosis(
    asking: _SubjectResolver, start: Callable[[Reader], Awaitable[Start]], withhold: Collection[str], complaint: str
) -> Answer:
    report = await investigate(asking.scope, start, complaint)
    fixes = _choose_fixes(report.causes[:MOST_SHOWN])
    seconds = stretched(_OUTAGE_SECONDS if report.api_is_down else _PLAN_SECONDS)
    with label_progress_step(f"Planning the fix, for at most {seconds:g} s"):
        proposed = await asyncio.gather(*(_try_propose(asking.scope, each, seconds) for each in fixes))
    data: dict[str, Any] = {
        "subject": asking.subject,
        "verdict": report.verdict,
        "causes": [
            describe_cause(x, proposed[fixes.index(x.fix)] if x.fix in fixes else "", withhold, report.ages)
            for x in report.causes
        ],
        **describe_facts(report, withhold),
    }
    return Answer(
        kind="diagnosis",
        text=format_short_answer(data, asking.guesses),
        data=data | {"notes": [*asking.guesses, *data["notes"]], "details": format_detailed_answer(data, asking.guesses)},
        plans=tuple(each for each in proposed if isinstance(each, Plan)),
    )


def _choose_fixes(causes: Sequence[Cause]) -> list[Mend]:
    """Choose the fixes to plan. Few operations are chosen, because each plan costs a process and an inspection of all nodes."""
    fixes: list[Mend] = []
    for fix in (each.fix for each in causes):
        if fix and fix not in fixes:
            fixes.append(fix)
    operations = [each for each in fixes if isinstance(each.changes[0], RunOperation)]
    return [each for each in fixes if each not in operations[_MOST_OPERATIONS:]][:_MOST_PLANS]


async def _try_propose(scope: Scope, fix: Mend, seconds: float) -> Plan | str:
    """Return the plan for a fix, or the reason why planning failed."""
    try:
        async with asyncio.timeout(seconds):
            return await propose(scope, fix)
    except TimeoutError:
        return f"timed out after {seconds:g} s"
    except (SlothError, ManyErrors) as error:
        return flat([error])[0].summary
