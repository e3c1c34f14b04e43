"""Runs a cloud plugin's queries in parallel, because a hundred sequential queries would take a minute."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from functools import partial
from typing import Any, TypeVar

Key = TypeVar("Key")
WIDTH = 16  # the maximum number of concurrent queries


def one(absent: str, question: Callable[..., Any], **about: Any) -> Any:
    """Run a single query, and return None if the query's error message matches the regular expression `absent`.

    Any other error is raised.
    """
    try:
        return question(**about)
    except Exception as error:  # the SDK has no specific exception class for a missing resource
        if absent and re.search(absent, str(error), re.IGNORECASE):
            return None
        raise


def together(questions: Sequence[Callable[[], Any]], absent: str = "") -> list[Any]:
    """Run queries in parallel and return their results in the same order.

    A query is a provider function with its arguments, such as `partial(compute.get_instance, name=…)`. An error that matches
    `absent` produces None, as in `one`. Any other error is raised.
    """
    with ThreadPoolExecutor(WIDTH) as pool:
        jobs = [pool.submit(copy_context().run, partial(_run_query_in_thread, question, absent)) for question in questions]
    return [job.result() for job in jobs]


def answers(questions: Mapping[Key, Callable[[], Any]], absent: str = "") -> dict[Key, Any]:
    """Run queries in parallel and return their results by key, in order. A query whose error matches `absent` is omitted."""
    found = zip(questions, together([*questions.values()], absent), strict=True)
    return {key: answer for key, answer in found if answer is not None}


def _run_query_in_thread(question: Callable[[], Any], absent: str) -> Any:
    """Run a query in a worker thread, with the event loop that the Pulumi SDK needs to wait for the result.

    The SDK finds its connection to Pulumi in the context variables that `together` has copied.
    """
    import asyncio

    loops: list[asyncio.AbstractEventLoop] = []

    def own_loop() -> None:
        loops.append(asyncio.new_event_loop())
        asyncio.set_event_loop(loops[-1])

    own_loop()
    try:
        # The SDK creates an event loop in any thread that lacks one and never closes it, so give the SDK a thread with a loop
        # that this function closes.
        with ThreadPoolExecutor(1, initializer=own_loop) as caller:
            loops[0].set_default_executor(caller)
            return one(absent, question)
    finally:
        for loop in loops:
            loop.close()
