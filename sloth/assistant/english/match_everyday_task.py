"""Matches a question about an application to one of the everyday tasks in tasks.yaml."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache
from pathlib import Path

import yaml

from sloth.assistant.english.match_sentence_to_rules import compile_word_pattern
from sloth.health.applications.verdict import Verdict

_SHORTHANDS = {
    "HOW": "how (?:do|can|to|should|would)|can (?:i|we)|where (?:do|can)|way to|(?:want|need) to",
    "JOB": r"(?:cron ?)?jobs?|crons?|schedule[dr]?|nightly",
}


@dataclass(frozen=True)
class Task:
    """An everyday task. `text` explains how to do the task, and `topic` selects the facts shown after the text."""

    words: list[str]
    text: str = ""
    topic: str = "health"

    def explain(self, app: Verdict) -> str:
        """Return the text with the names of this application's parts."""
        names = {"database": f"{app.name}-db", "worker": f"{app.name}-KEY", "job": f"{app.name}-KEY"}
        for role in names:
            if len(own := [each.about.name for each in app.processes if each.role == role]) == 1:
                names[role] = own[0]
        return self.text.format(name=app.name, namespace=app.namespace, **names)


@cache
def read_tasks() -> list[Task]:
    text = Path(__file__).with_name("tasks.yaml").read_text(encoding="utf-8")
    for shorthand, pattern in _SHORTHANDS.items():
        text = text.replace(shorthand, pattern)
    return [Task(**each) for each in yaml.safe_load(text)]


def find_task(plain: str) -> Task | None:
    """Return the first task whose words all occur in a simplified sentence."""
    return next((task for task in read_tasks() if all(compile_word_pattern(each).search(plain) for each in task.words)), None)
