"""Tells a slow API server from a broken one, before an interrupted start of a control-plane node is undone."""

from __future__ import annotations

from sloth.errors import StepError, TooSlow
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, Wait, run_step
from sloth.model.timeout_factor import with_larger_factor
from sloth.node_setup.local_api_load_balancer import API_PORT

_READYZ = f"https://127.0.0.1:{API_PORT}/readyz"
_CURL_TIMEOUT = 28  # curl(1), exit codes


def build_api_state_query(ask: str) -> str:
    """Return shell text that prints `answers` if the command `ask` finds the API server ready, or `slow` on a timeout."""
    return f'said=$({ask}); [ $? != {_CURL_TIMEOUT} ] || echo slow; [ "$said" != ok ] || echo answers'


API_STATE = build_api_state_query(f"curl -sk -m 2 {_READYZ}")
# A shell condition for decisions that may end in a reset: an answer that takes long is an answer.
API_ANSWERS_EVENTUALLY = f'[ "$(curl -sk -m 60 {_READYZ})" = ok ]'


def refuse_reset_if_slow(node: Node) -> Script[None]:
    """Raise TooSlow if the node's API server listens but does not respond, because the server may be about to become ready.

    An API server without etcd does not count as slow, because within a minute it reports that it is not ready, or exits.
    """
    if not node.is_control_plane:
        return
    ask = Ask(title="check whether the API server is slow", run=f"curl -sk -m 60 {_READYZ}", check=False, timeout=90.0)
    if (yield from run_step(ask)).exit in (_CURL_TIMEOUT, 124):
        raise TooSlow(
            "step/timed-out",
            f"{node.name}: the machine is too slow: its API server runs, but does not respond in time",
            detail=f"{_READYZ} accepts connections and times out; the node was left as it is",
            where=node.name,
            hint=with_larger_factor("sloth up"),
        )


def comes_up(node: Node, wait: Wait) -> Script[bool]:
    """Wait for a start that an earlier run began. Return False if it is broken, so that it may be undone. Raises TooSlow."""
    try:
        yield wait
    except TooSlow:
        raise
    except StepError:
        yield from refuse_reset_if_slow(node)
        return False
    return True
