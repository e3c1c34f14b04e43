"""Leaves an interrupted move of the only control-plane node to `sloth up`, which shows what the move copies and deletes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from sloth.model.saved_cluster_state import Record
from sloth.operations.recover.diagnosis import REPAIRS_APPLYING_RECORD, Problem


def with_unfinished_move(record: Record, found: Sequence[Problem]) -> list[Problem]:
    """Add the unfinished move to the problems, and withhold the repairs that would continue or abandon the move."""
    old = record.moving_server
    if not old:
        return list(found)
    cause = f"the move of {old} to a new server is not finished, and `sloth up` continues it"
    if any(problem.kind == "machine-stopped" and problem.node == old for problem in found):
        cause += f"; first start {old} at its provider, because sloth starts no machine that is leaving"
    if any(problem.command == f"sloth backup restore --survivor {old}" for problem in found):
        cause += f"; if the new server is lost for good, undo the edit of the spec before you restore {old}"
    move = Problem(node="", kind="half-replaced", cause=cause, cure="by-hand", command="sloth up")
    withheld = [replace(each, cure="by-hand", command=move.command) for each in found if each.cure in REPAIRS_APPLYING_RECORD]
    return [*(each for each in found if each.cure not in REPAIRS_APPLYING_RECORD), move, *withheld]
