"""Normalizes a typed sentence: removes polite phrases, contractions and punctuation, and extracts the namespace."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection

SPACE = "\ue000"  # stands for a space between quotes
_NUMBERS = "zero one two three four five six seven eight nine ten eleven twelve".split()  # noqa: SIM905
_TENS = {"fifteen": "15", "twenty": "20", "thirty": "30", "fifty": "50"}
_REWRITES = (
    (r"can'?t|cannot|unable to", "can not"),
    (r"won'?t", "will not"),
    (r"(do|does|did|is|are|was|were|has|have|should|would|could|must)n'?t", r"\1 not"),
    (r"(what|who|where|how|why|that|there)'?s|(it)'s", r"\1\2 is"),
    (r"i'?d", "i would"),
    (r"(?:that|this|the same) one", "it"),
    (r"(\S+?)'s?", r"\1"),
    (r"(?:a )?single", "1"),
)
_OPENING = re.compile(
    r"^(?:(?:hey|hi|hello|ok|okay|so|and|also|then|now|actually|sloth kube|sloth|kubectl|please|pls|plz|kindly|just|quickly"
    r"|(?:can|could|would|will) (?:you|u)(?: mind)?|(?:can|could) we|(?:i|we) (?:want|need|would like)(?: you)?(?: to)?|let'?s"
    r"|go ahead and|try to|help me(?: to)?|time to|propose(?: to)?|plan to|make a plan to|tell me(?: about)?|do you know"
    r"|i wonder|know|find out|figure out|understand) (?=\S))+",
    re.IGNORECASE,
)
_CLOSING = re.compile(
    r"(?: (?:please|pls|plz|thanks|thx|thank you|for me|right now|right away|now|asap|at the moment|currently|instead|too))+$",
    re.IGNORECASE,
)
_NO_NAMESPACE = (
    "the|a|an|my|our|this|that|it|all|cluster|total|use|trouble|error|pending|crash\\S*|image\\S*|pool|zone|last|past|sync|git"
    "|namespace|ns|each|every|here|there|general|detail|container\\S*|terminating|init|state|status|maintenance|rotation"
)
_NAMESPACE = re.compile(
    r"(?:^| )(?:(?:-n|--namespace)[ =]([a-z0-9-]+)"
    r"|(?:in|from|of|for) (?:the )?(?:namespace|ns) ([a-z0-9-]+)"
    r"|(?:in|from|of|for) (?:the |my |our )?(?!(?:each|every|a|the|this)\b)([a-z0-9-]+) (?:namespace|ns)"
    rf"|in (?!(?:{_NO_NAMESPACE})(?: |$))([a-z][a-z0-9-]*))(?= |$)",
    re.IGNORECASE,
)
_BESIDE_NAMESPACE = re.compile(r"(?<!\S)(?=(?:in|inside|within|namespace|ns)[ =/](\S+)|(\S+) (?:namespace|ns)\b)")
_ANY_NAMESPACE = ("same", "other", "another", "different", "wrong", "that", "its", "their", "my", "our", "any", "which")
_BETWEEN_CLAUSES = re.compile(r"[,;.]? (?:and then|and|then) |[,;.?!] ", re.IGNORECASE)
_EVERYWHERE = re.compile(r" (?:-A|--all-namespaces|everywhere|(?:in|across|from|of) (?:all|every) namespaces?)(?= |$)")


def normalize_sentence(text: str) -> str:
    """Normalize a sentence to plain words. Upper case is kept for the names and values of variables."""
    text = unicodedata.normalize("NFKC", text).translate({0x2018: "'", 0x2019: "'", 0x201C: '"', 0x201D: '"', 0xFEFF: None})
    text = re.sub(r"""(?<![^ =])(["'`])(.*?)\1(?![^ ,.?!])""", _join_quoted, " ".join(text.split()))
    words = [each if "=" in each else each.strip(",;!?()").rstrip(".:") for each in text.rstrip("?!. ").split()]
    text = " ".join(filter(None, words))
    for pattern, replacement in _REWRITES:
        text = re.sub(rf"(?<!\S)(?![^ ]*=)(?:{pattern})(?!\S)(?<!let's)", replacement, text, flags=re.IGNORECASE)
    text = " ".join(str(_NUMBERS.index(x.lower())) if x.lower() in _NUMBERS else _TENS.get(x.lower(), x) for x in text.split())
    return _CLOSING.sub("", _OPENING.sub("", text))


def _join_quoted(found: re.Match[str]) -> str:
    return found[2] if found[0] == found.string else found[2].replace(" ", SPACE)


def split_clauses(text: str) -> list[str]:
    return _BETWEEN_CLAUSES.split(" ".join(text.split()).rstrip(".?!"))


def split_namespace(text: str) -> tuple[str, str]:
    """Return the text without its namespace, and the namespace (`*` for all). A second namespace stays in the text."""
    if found := _NAMESPACE.search(text):
        return f"{text[: found.start()]}{text[found.end() :]}".strip(), next(filter(None, found.groups())).lower()
    text, count = _EVERYWHERE.subn("", text)
    return text, "*" if count else ""


def list_mentioned_namespaces(text: str, known: Collection[str]) -> list[str]:
    """List the namespaces that a free sentence names. Unless it says `in namespace NAME`, only known names count."""
    sure = [name for found in _NAMESPACE.finditer(text) for name in found.groups()[:3] if name and name not in _ANY_NAMESPACE]
    beside = [name for found in _BESIDE_NAMESPACE.finditer(text) for name in found.groups() if name in known]
    return list(dict.fromkeys([*sure, *beside]))


def correct_typo(word: str, vocabulary: Collection[str]) -> str:
    """Return the only known word that is one typo away from `word`, or else `word`. `deleted` is not a typo of `delete`."""
    typed = word.lower()
    if len(typed) < 3 or typed in vocabulary or not typed.isalpha():
        return word
    near = {
        each
        for each in vocabulary
        if each[0] == typed[0] and _is_one_edit_apart(typed, each) and typed not in (f"{each}d", f"{each}s")
    }
    near = {each for each in near if sorted(each) == sorted(typed)} or near
    near = {each for each in near if f"{each}s" not in near}
    return near.pop() if len(near) == 1 else word


def _is_one_edit_apart(one: str, other: str) -> bool:
    """Return whether two words differ by one added, missing or wrong letter, or by two swapped letters."""
    at = next((at for at, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1]), min(len(one), len(other)))
    one, other = one[at:], other[at:]
    return one[1:] in (other, other[1:]) or one == other[1:] or (one[:2] == other[1::-1] and one[2:] == other[2:])
