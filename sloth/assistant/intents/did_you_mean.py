"""Suggests interpretations of a sentence that no rule matches: short valid sentences about the objects that it names."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from sloth.assistant.english.all_rules_and_examples import EXAMPLES, RULES
from sloth.assistant.english.match_sentence_to_rules import MAX_SENTENCE_LENGTH, find_similar_examples, parse_sentence
from sloth.assistant.english.normalization import normalize_sentence, split_clauses
from sloth.assistant.intents.find_mentioned_objects import Mentions
from sloth.assistant.intents.question_context import WITH_LOGS, WORKLOADS
from sloth.assistant.object_lookup import Target
from sloth.errors import UsageError
from sloth.model.redaction import is_secret_value
from sloth.model.secret import mask


class _Suggestion(NamedTuple):
    """A sentence to suggest. A question is listed first if the user's text matches `cue`; a change is offered only then."""

    sentence: str
    kinds: tuple[str, ...]  # none for all objects
    cue: str


_ROLLING = WORKLOADS[:3]
_OFFERS = (
    _Suggestion("what if {} fails", ("nodes",), "safe|drain|reboot"),
    _Suggestion("restart {}", _ROLLING, "restart|bounce|redeploy|(?:delete|kill) .*pods"),
    _Suggestion("roll back {}", _ROLLING, "roll ?back|revert"),
    _Suggestion("drain {}", ("nodes",), "drain"),
    _Suggestion("cordon {}", ("nodes",), "cordon"),
    _Suggestion("uncordon {}", ("nodes",), "uncordon"),
    _Suggestion("what is wrong with {}", (), "why|wrong|fix|fail|crash"),
    _Suggestion("describe {}", (), "taint|label|limit|request|port|env"),
    _Suggestion("pods of {}", (*_ROLLING, "services", "nodes"), "pod|replica|scale"),
    _Suggestion("errors in the logs of {}", WITH_LOGS, "log|error"),
    _Suggestion("which image does {} run", (*WORKLOADS, "pods"), "image|version"),
    _Suggestion("what is wrong in {}", ("namespaces",), "why|wrong|fix|fail|crash"),
    _Suggestion("list pods in {}", ("namespaces",), "pod"),
    _Suggestion("list deployments in {}", ("namespaces",), "deploy|everything"),
)
# A part of such a sentence may be the opposite of the whole.
_RESERVATION = re.compile(r"\b(?:not|no|never|except|excluding|but|without|unless|if|keep|instead|than|apart|besides|cancel)\b")
_FEW, _MOST = 4, 8  # readings: questions without a cue fill up to the first


class UnparsedSentenceError(UsageError):
    """Raised for a sentence that is not understood. `readings` are the interpretations that the user can choose from."""

    def __init__(self, text: str, readings: Sequence[str] = ()) -> None:
        self.readings = tuple(readings)
        if readings:
            lines = ["did you mean one of these?", *(f"{number}. {reading}" for number, reading in enumerate(readings, 1))]
        else:
            examples = [example for group in EXAMPLES.values() for example in group]
            lines = ["sloth understands, for example:", *find_similar_examples(text, examples)]
        super().__init__(
            "assistant/not-understood",
            "this was not understood; nothing was planned",
            detail="\n  ".join(lines),
            hint=f"sloth ask {shlex.quote(readings[0] if readings else 'help')}",
        )

    def as_data(self) -> dict[str, object]:
        return {"readings": [mask(reading) for reading in self.readings]}


def list_interpretations(text: str, mentions: Mentions) -> list[str]:
    """List possible interpretations of `text`, the most likely first. No interpretation deletes an object."""
    plain = normalize_sentence(text[:MAX_SENTENCE_LENGTH]).lower()
    may_change = len(text) <= MAX_SENTENCE_LENGTH and not _RESERVATION.search(plain)
    clauses = dict(_list_parsable_clauses(text, mentions)) if may_change else {}
    cued, others = list(clauses), []
    for offer in _OFFERS:
        has_cue = re.search(rf"\b(?:{offer.cue})", plain)
        for target in mentions.targets[:_MOST]:
            fits = target.kind in offer.kinds if offer.kinds else target.kind != "namespaces"
            sentence = offer.sentence.format(format_target(target))
            request = parse_sentence(sentence, RULES) if fits else None
            if not request:
                continue
            if has_cue and target not in clauses.values() and (may_change or not request.changes):
                cued.append(sentence)
            elif not request.changes:
                others.append(sentence)
    return list(dict.fromkeys([*cued, *others]))[: min(max(len(cued), _FEW), _MOST)]


def format_target(target: Target) -> str:
    """Format an object as it is written in a sentence, such as `deployment shop/web`."""
    return str(target).lower()


def _list_parsable_clauses(text: str, mentions: Mentions) -> Iterator[tuple[str, Target]]:
    """Yield each clause of `A and B` that can be parsed alone, with the namespace that the whole sentence names."""
    clauses = split_clauses(text)
    if len(clauses) < 2 or re.search("=[\"'`]", text) or is_secret_value(text) or not text.isprintable():
        return
    objects = [target for target in mentions.targets if target.kind != "namespaces"]
    for clause in clauses:
        request = parse_sentence(clause, RULES)
        if not request or request.unsure or request.intent in ("delete", "replace"):
            continue
        names = re.split("[ /]", request.words)
        for target in objects:
            if target.name in names:
                is_placed = request.namespace or not target.namespace or "/" in request.words
                yield clause if is_placed else f"{clause} in {target.namespace}", target
            elif request.changes and not request.words and len(objects) == 1:
                completed = f"{clause} for {format_target(target)}"
                if parse_sentence(completed, RULES):
                    yield completed, target
