"""Tries a diagnosis, which is read-only, on a sentence that no rule matches, such as `web has been in Init for ages`."""

from __future__ import annotations

import re
from dataclasses import replace

from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.classify_user_complaint import Complaint
from sloth.assistant.diagnosis.run_diagnosis import diagnose_target
from sloth.assistant.english.match_sentence_to_rules import Request, restore_spaces
from sloth.assistant.english.normalization import normalize_sentence, split_clauses
from sloth.assistant.english.question_rules import BROKEN
from sloth.assistant.intents.did_you_mean import format_target
from sloth.assistant.intents.find_mentioned_objects import Mentions
from sloth.assistant.intents.question_context import Question

_TROUBLE = re.compile(
    rf"\b(?:{BROKEN}|why|refus\w+|denied|forbidden|time[ds]? ?outs?|(?:is|seems|looks|feels) off|killed|missing|lost|gone|expired"
    r"|disappeared|empty|full|flaky|frozen|offline|\w*backoff|0/\d+|(?:can|will|does|do|did|is|are) not|never(?! mind)"
    r"|nothing|nobody|no longer|anymore|bad gateway|no route|no such|no space|4\d\ds?)\b"
)
# An order that was not understood must end as such. `the update` and `will not scale` are none.
_CHANGE_VERB = re.compile(
    r"(?<!the )(?<!last )(?<!\ba )(?<!\ban )(?<!will not )(?<!does not )(?<!can not )(?<!did not )(?<!\S)"
    r"(?<!fails to )(?<!failed to )(?<!failing to )(?<!could not )(?<!pods )(?<!they )(?<!after )(?<!every )(?<!image )"
    r"(?:(?:auto)?scale|resize|restart|reboot|bounce|redeploy|delete|remove|destroy|kill|stop|shut|roll|rollback|revert|undo|set"
    r"|unset|change|update|upgrade|add|create|make|give|put|take|turn|move|raise|increase|reduce|lower|expose|label|pause|resume"
    r"|drain|(?:un)?cordon|replace|install|renew|rotate|restore|apply|back ?up"
    r"|decrease|shrink|switch|patch|edit|evict|taint)(?!\S)"
)
_LIMITED_FIX = re.compile(r"\b(?:fix|repair) .*\b(?:without|except|unless|but)\b")
_ASKS_CAUSE = re.compile(r"\b(?:why|wrong|cause|investigate|diagnose)\b")
# These ask for a fact, which a diagnosis does not give.
_OTHER_QUESTION = re.compile(
    r"(?:how (?:many|much|often|long|old)|when (?:did|was|will)|who|where|list|count|show|grep|search)\b"
)
_QUESTION = re.compile(r"(?:what|which|how|is|are|does|do|did|can|should)\b")


def is_misparsed_change_request(text: str, request: Request) -> bool:
    """Return whether a question rule matched a request for a change, as in `delete failing pods` or `upgrade to 1.35`."""
    verb = _CHANGE_VERB.match(normalize_sentence(text).lower())
    if request.changes or not verb or verb[0] == "backup":  # a usual name
        return False
    return verb[0] in request.words.split() or (verb[0], request.intent) == ("upgrade", "versions")


def starts_with_change_verb(text: str) -> bool:
    """Return whether a clause begins with a verb that asks for a change, or that forbids a change."""
    return any(_CHANGE_VERB.match(normalize_sentence(clause).lower().removeprefix("do not ")) for clause in split_clauses(text))


def describes_fault(text: str) -> bool:
    """Return whether the text describes a fault, and does not ask for a fact."""
    plain = normalize_sentence(text).lower()
    return bool(_TROUBLE.search(plain)) and not (_QUESTION.match(plain) or _OTHER_QUESTION.match(plain))


def _has_change_request(text: str, mentions: Mentions) -> bool:
    """Return whether the text requests a change.

    A question about a cause uses verbs to describe the fault, so in such a question only the first word of a clause counts.
    """
    plain = normalize_sentence(text).lower()
    if _LIMITED_FIX.search(plain) or starts_with_change_verb(text):
        return True
    names = {target.name for target in mentions.targets}
    return not _ASKS_CAUSE.search(plain) and any(verb not in names for verb in _CHANGE_VERB.findall(plain))


async def answer_complaint(question: Question, mentions: Mentions) -> Answer | None:
    """Answer a free sentence with a diagnosis.

    Return None unless the text describes a fault, asks whether an object is healthy, or mentions an unhealthy object. Raises
    SlothError.
    """
    plain = normalize_sentence(question.text).lower()
    if _has_change_request(question.text, mentions) or _OTHER_QUESTION.match(plain):
        return None
    if len(mentions.objects[0] if mentions.objects else mentions.namespaces) > 1:
        return None
    named = next(iter(mentions.targets), None)
    complains = bool(_TROUBLE.search(restore_spaces(plain)) or (named and Complaint(question.text).is_health_question))
    if not complains and (not named or _QUESTION.match(plain)):
        return None
    answer = await diagnose_target(question.scope, named, complaint=question.text)
    if not (complains or answer.data["causes"]):
        return None
    question.subject = ""
    if named:
        question.remember(named)
    lines = [f"This is taken as: what is wrong with {named or 'the cluster'}?"]
    lines += [f"You can also ask: what is wrong with {format_target(other)}" for other in mentions.targets[1:4]]
    return replace(answer, text="\n".join([*lines, answer.text]))
