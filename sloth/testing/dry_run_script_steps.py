"""Lists the steps of a script without a node: `rehearse(distribution.join(node, cluster, info))` in a REPL."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from sloth.engine.dry_run import predict_result
from sloth.model.node_step_types import Do, Put, Result, Script, Step, Upload


def rehearse(script: Script[Any], answers: Mapping[str, Result | str] | None = None) -> list[Step]:
    """Return all steps that the script yields, in order.

    A step whose title is in `answers` gets that Result, or a successful Result with that output. Other steps get the result that
    a dry run predicts for a new node.
    """
    given = answers or {}
    steps: list[Step] = []
    try:
        wanted = next(script)
        while True:
            batch = wanted if isinstance(wanted, list) else [wanted]
            steps += batch
            results = [_choose_result(step, given.get(step.title)) for step in batch]
            wanted = script.send(results if isinstance(wanted, list) else results[0])
    except StopIteration:
        return steps


def _choose_result(step: Step, given: Result | str | None) -> Result:
    if isinstance(given, Result):
        return given
    return predict_result(step) if given is None else Result(out=given, changed=isinstance(step, (Do, Put, Upload)))
