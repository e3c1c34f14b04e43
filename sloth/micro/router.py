"""Finds the action for a path in a tree of segments: the cost depends on the path, not on the number of routes."""

from __future__ import annotations

from collections.abc import Iterable
from urllib.parse import unquote

from sloth.micro.actions import PLACEHOLDER, Action
from sloth.micro.faults import Fault


class _Node:
    __slots__ = ("actions", "literals", "parameter")

    def __init__(self) -> None:
        self.literals: dict[str, _Node] = {}
        self.parameter: _Node | None = None
        self.actions: dict[str, Action] = {}


class Router:
    """Maps a request's method and path to an action. From left to right, a literal segment wins over a parameter."""

    def __init__(self, actions: Iterable[Action]) -> None:
        self._root = _Node()
        for action in actions:
            node = self._root
            for segment in action.path.split("/"):
                if PLACEHOLDER.fullmatch(segment):
                    node.parameter = node = node.parameter or _Node()
                else:
                    node = node.literals.setdefault(segment, _Node())
            node.actions[action.method] = action
            if action.method == "GET" and not action.websocket:
                node.actions["HEAD"] = action

    def find(self, method: str, raw_path: bytes) -> tuple[Action, list[str]]:
        """Return the action for a request, and the values of its path parameters. Raises Fault (404, 405)."""
        path = raw_path.decode(errors="surrogateescape")
        segments = path.split("/")
        if "%" in path:  # after the split, so that `%2F` stays inside its segment
            segments = [unquote(segment, errors="surrogateescape") for segment in segments]
        allowed: set[str] = set()
        ways: list[tuple[_Node, int, list[str]]] = [(self._root, 0, [])]
        while ways:
            node, depth, values = ways.pop()
            if depth == len(segments):
                if action := node.actions.get(method):
                    return action, values
                allowed.update(node.actions)
                continue
            segment = segments[depth]
            if node.parameter and segment:
                ways.append((node.parameter, depth + 1, [*values, segment]))
            if child := node.literals.get(segment):
                ways.append((child, depth + 1, values))
        if allowed:
            names = ", ".join(sorted(allowed))
            raise Fault(405, f"this path allows {names}", headers={"allow": names})
        raise Fault(404, "no route has this path")
