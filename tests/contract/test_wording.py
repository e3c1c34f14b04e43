"""Identifiers avoid the words that the glossary of CONTRIBUTING.md lists under "not"."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
# The glossary forbids these in one meaning only: an API server, ssh-agent and an API group are right.
AMBIGUOUS = {"server", "agent", "group", "make", "fixed", "empty"}
# Released names that plugins may still use.
ALIASES = {
    "sloth/api/cloud.py": {"Door"},
    "sloth/api/k3s.py": {"Flavour"},
    "sloth/model/cloud.py": {"doors", "inner_doors"},
}


def read_forbidden_words():
    glossary = (ROOT / "CONTRIBUTING.md").read_text().partition("## Glossary")[2]
    cells = [row.split("|")[3] for row in glossary.splitlines() if row.startswith("| ")][1:]
    phrases = {phrase.strip() for cell in cells for phrase in re.sub(r"\(.*?\)", "", cell).split(",")}
    return {phrase for phrase in phrases if phrase.isalpha()} - AMBIGUOUS


FORBIDDEN = read_forbidden_words()
PLURALS = {re.sub(r"y$", "ie", re.sub(r"sh$", "she", word)) + "s" for word in FORBIDDEN}
WORDS = FORBIDDEN | PLURALS


def has_forbidden_word(name):
    return not WORDS.isdisjoint(word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name))


def find_forbidden_names(source):
    """The identifiers with a forbidden word that this source defines."""
    lowered = source.lower()
    if not any(word in lowered and re.search(rf"(?<![a-z]){word}(?![a-z])", lowered) for word in WORDS) and not any(
        word.capitalize() in source for word in WORDS
    ):
        return set()  # parsing every file would take seconds
    names = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
            names.add(node.name)
        elif isinstance(node, ast.arg):
            names.add(node.arg)
        elif isinstance(node, (ast.Name, ast.Attribute)) and isinstance(node.ctx, ast.Store):
            names.add(node.id if isinstance(node, ast.Name) else node.attr)
    return set(filter(has_forbidden_word, names))


@pytest.mark.parametrize("folder", ["sloth", "providers", "distributions", "tools", "tests"])
def test_identifiers_follow_glossary(folder):
    found = []
    for path in sorted((ROOT / folder).rglob("*.py")):
        place = str(path.relative_to(ROOT))
        names = find_forbidden_names(path.read_text()) - ALIASES.get(place, set())
        found += [f"{place}: {name}" for name in sorted(names)] + ([place] if has_forbidden_word(place) else [])
    assert found == []


@pytest.mark.parametrize(
    ("source", "names"),
    [
        ("def run(wishes): self._rig = 1", {"wishes", "_rig"}),
        ("class RecordKeeper: pass", {"RecordKeeper"}),
        ("ALL_STORIES = made_anew = 1", {"ALL_STORIES", "made_anew"}),
        ("history = origin = flavor = 'wish'  # door", set()),
    ],
)
def test_forbidden_word_is_found_in_identifiers_only(source, names):
    assert find_forbidden_names(source) == names
