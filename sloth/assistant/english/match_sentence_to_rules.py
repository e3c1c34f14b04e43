"""Matches a sentence against rules. A rule lists phrases in any order; the remaining words are the name of an object.

A request for a change is accepted only if the rule accounts for every word. No such rule accepts `do not`, `if`, `all` or
`tomorrow`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from difflib import get_close_matches
from functools import cache, lru_cache
from typing import Literal

from sloth.assistant.english.normalization import SPACE, correct_typo, normalize_sentence, split_namespace

MAX_SENTENCE_LENGTH, _MOST_WORDS = 500, 40
FILLER_WORDS = "the|my|our|of|for|on|in|please|named|called"
QUESTION_WORDS = (
    "a|an|any|all|some|me|us|i|we|you|am|is|are|was|were|be|been|being|do|does|did|has|have|had|can|will|would|there|here|what|which"
    "|how|show|list|get|give|display|print|see|view|check|look|at|about|to|from|with|cluster|current|currently|so|much|many|got|this"
)
_PRONOUNS = {"it", "its", "that", "this", "them", "they", "their", "those"}
_KINDS = re.compile(
    r"(?:deploy|deployment|statefulset|sts|daemonset|ds|replicaset|rs|cronjob|cj|job|pod|po|service|svc|ingress|ing|node|worker"
    r"|machine|namespace|ns|configmap|cm|secret|pvc|pv|claim|volume|hpa|autoscaler|pdb|budget|netpol|networkpolicy|policy|role"
    r"|rolebinding|serviceaccount|sa|persistentvolumeclaim|persistentvolume|crd|app|application|workload)(s?)"
)
_NEVER_A_NAME = re.compile(
    r"not|no|never|nothing|none|neither|nor|without|avoid|cancel|abort|stop|if|unless|when|while|until|before|after|except|but|or"
    r"|and|then|only|all|every\w*|each|any\w*|some\w*|both|other\w*|rest|tomorrow|tonight|today|yesterday|later|soon|maybe|perhaps"
    r"|should|shall|must|may|might|could|would|will|can|do|does|did|is|are|was|were|has|have|had|why|what|who|how|which|where"
    r"|show|list|get|find|describe|i|you|we|me|a|an|to|by|at|from|with|up|down|back|off|more|less|fewer|cluster|kubernetes|k8s"
    r"|-.*|[\d.%+]+"
)


@dataclass(frozen=True)
class Rule:
    """A grammar rule for one intent. All patterns in `needs` must occur, and patterns in `takes` may occur, also repeatedly.

    The patterns match whole words, and their named groups become values.
    """

    intent: str
    needs: tuple[str, ...]
    takes: tuple[str, ...] = ()
    name: Literal["none", "optional", "needed", "several", "loose"] = "optional"
    changes: bool = False


@dataclass(frozen=True)
class Request:
    """A parsed sentence. `words` name an object, such as `web`, `service web`, or `it` for the previous object.

    `unsure` is true if some of the words may not be a name.

    `kind` is the word beside a pronoun, as in `that service`.
    """

    intent: str
    words: str = ""
    namespace: str = ""
    values: Mapping[str, str] = field(default_factory=dict)
    changes: bool = False
    unsure: bool = False
    kind: str = ""
    is_corrected: bool = field(default=False, compare=False)  # a word was taken for a typo


def parse_sentence(text: str, rules: Sequence[Rule]) -> Request | None:
    """Parse `text` with the first rule that matches all words, correcting typos if needed.

    Otherwise use the first rule that leaves some words unmatched.
    """
    if len(text) > MAX_SENTENCE_LENGTH or len(text.split()) > _MOST_WORDS:
        return None
    plain = normalize_sentence(text)
    best = _match_rules(plain, rules)
    if best and not best.unsure:
        return best
    words = plain.split()
    corrected = [x if _NEVER_A_NAME.fullmatch(x.lower()) else correct_typo(x, _list_vocabulary(tuple(rules))) for x in words]
    singly = [[*words[:at], word, *words[at + 1 :]] for at, word in enumerate(corrected) if word != words[at]]
    for variant in [*singly[:8], corrected] if singly else []:
        if (request := _match_rules(normalize_sentence(" ".join(variant)), rules)) and not request.unsure:
            return replace(request, is_corrected=True)
    return best


def find_similar_examples(text: str, examples: Iterable[str], most: int = 3) -> list[str]:
    """Return the examples most similar to `text`: those that share the most words with `text`, with rare words counting more."""
    typed = normalize_sentence(text[:MAX_SENTENCE_LENGTH]).lower().split()
    known = {each: each.lower().split() for each in examples}
    scores = dict.fromkeys(known, 0.0)
    for word in set(typed):
        having = [each for each, words in known.items() if get_close_matches(word, words, 1, 0.8)]
        for each in having:
            scores[each] += min(len(word), 6) / len(having)
    return sorted(scores, key=lambda each: -scores[each])[:most]


def _match_rules(text: str, rules: Sequence[Rule]) -> Request | None:
    text, namespace = split_namespace(text)
    unsure = None
    for rule in rules:
        if request := _match_rule(text, namespace, rule):
            if not request.unsure:
                return request
            unsure = unsure or request
    return unsure


def _match_rule(text: str, namespace: str, rule: Rule) -> Request | None:
    values: dict[str, str] = {}
    for pattern in rule.needs:
        if not (found := compile_word_pattern(pattern).search(text)) or not _collect_group_values(values, found):
            return None
        text = f"{text[: found.start()]}~{text[found.end() :]}"  # so that no phrase is found across the gap
    for pattern in rule.takes:
        if not all(_collect_group_values(values, each) for each in compile_word_pattern(pattern).finditer(text)):
            return None
        text = compile_word_pattern(pattern).sub("~", text)
    text = compile_word_pattern(FILLER_WORDS if rule.changes else f"{FILLER_WORDS}|{QUESTION_WORDS}").sub("~", text)
    left = [word for word in f"{values.pop('name', '')} {text}".lower().split() if word != "~"]
    return _add_object_name(Request(rule.intent, "", namespace, values, rule.changes), left, rule)


def _add_object_name(request: Request, left: list[str], rule: Rule) -> Request | None:
    """Use the words in `left` as the request's object name. Return None if they cannot be the name that `rule` requires."""
    names = [word for word in left if word not in _PRONOUNS and not _KINDS.fullmatch(word)]
    if names:
        left = [word for word in left if word not in _PRONOUNS]
    elif _PRONOUNS.intersection(left):
        request = replace(request, kind=" ".join(word for word in left if word not in _PRONOUNS))
        left = ["it"]
    if rule.name == "none":
        return request if not left or (left == ["it"] and not rule.changes) else None
    if rule.changes:
        is_plural = not names and any(word.endswith("s") and _KINDS.fullmatch(word) for word in left)
        if is_plural or request.namespace == "*" or (request.namespace and left == ["it"]):
            return None
        if request.namespace and not left and rule.name == "optional":  # `set A=1 in web`
            return replace(request, words=request.namespace, namespace="", unsure=True)
    is_list = rule.name == "several" and all(re.search(r"\d", each) for each in names)
    is_no_name = any(map(_NEVER_A_NAME.fullmatch, names)) or (len(names) > 2 and rule.name != "several")
    if (not left and rule.name in ("needed", "several")) or (is_no_name and (rule.name != "loose" or "why" in left)):
        return None
    words = " ".join(names if rule.name == "several" and names else left)
    # In `delete evicted pods`, the other word may describe them.
    is_group = rule.intent == "delete" and any(found and found[1] for found in map(_KINDS.fullmatch, left))
    return replace(request, words=words, unsure=is_group or (not is_list and (len(names) > 1 or len(left) > 2)))


def _collect_group_values(values: dict[str, str], found: re.Match[str]) -> bool:
    """Store the matched groups in `values`, and return False if a value conflicts with an earlier one.

    Digits at the end of a group's name only distinguish alternative wordings.
    """
    for group, value in found.groupdict().items():
        if value is not None and values.setdefault(group.rstrip("0123456789"), value) != value:
            return False
    return True


def restore_spaces(value: str) -> str:
    return value.replace(SPACE, " ")


@lru_cache(maxsize=1024)
def compile_word_pattern(pattern: str) -> re.Pattern[str]:
    """Compile a pattern that matches only whole words."""
    return re.compile(rf"(?<!\S)(?:{pattern})(?!\S)", re.IGNORECASE)


@cache
def _list_vocabulary(rules: tuple[Rule, ...]) -> frozenset[str]:
    patterns = [_KINDS.pattern, "why|what|show|list|please", *(each for rule in rules for each in (*rule.needs, *rule.takes))]
    return frozenset(re.findall(r"[a-z]{4,}|why", re.sub(r"\?P<\w+>|\\\w|\[.*?\]", " ", " ".join(patterns))))
