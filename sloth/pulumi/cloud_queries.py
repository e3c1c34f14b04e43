"""Queries a cloud through its Pulumi plugin, without changes and without a second SDK.

The queries run in a preview of a stack that is always empty and never in shared state (Engine.scratch).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from sloth.contracts.patch_pulumi_null_results import fill_null_collections
from sloth.pulumi.stack import SCRATCH, PulumiStack
from sloth.pulumi.workspace import Engine

T = TypeVar("T")


def query_cloud(engine: Engine, question: Callable[[], T]) -> T:
    """Run `question`, a program that only calls provider functions, and return its result. Raises SlothError."""
    fill_null_collections()  # also for plugins that answer in their class, without a module `questions`
    answers: list[T] = []
    PulumiStack(engine.scratch(), SCRATCH).preview_from_scratch(lambda: answers.append(question()))
    return answers[-1]
