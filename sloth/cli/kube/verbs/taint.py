"""`sloth kube taint`: taints of nodes, which keep pods away."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Annotated

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.report_changed_objects import name_of
from sloth.cli.kube.select_objects import Selection
from sloth.cli.kube.write_options import WriteOptions, edit_objects
from sloth.errors import UsageError
from sloth.kube.wire import Object
from sloth.model.common_command_options import Outcome

Words = Annotated[
    list[str],
    Argument("node/NAME ... KEY=VALUE:EFFECT", "Nodes, then the taints: KEY=VALUE:EFFECT sets, KEY:EFFECT- or KEY- removes."),
]
Overwrite = Annotated[bool, Option("--overwrite", help="Replace the value of a taint that is already set.")]
_TAINT = re.compile(r"(?P<key>[^=:]+?)(?:=(?P<value>[^:]*))?(?::(?P<effect>NoSchedule|PreferNoSchedule|NoExecute))?(?P<gone>-)?")
_HINT = "sloth kube taint --help"


@verb("taint", "sloth kube taint node work-1 gpu=yes:NoSchedule", "sloth kube taint nodes --all gpu-", many=True)
def taint(
    target: KubeTarget, words: Words, *, overwrite: Overwrite = False, selection: Selection, writing: WriteOptions
) -> Outcome:
    """Set or remove taints of nodes."""
    at = next((at for at, word in enumerate(words) if word.endswith("-") or ":" in word), len(words))
    changes = [_parse_taint(word) for word in words[at:]]
    if not changes:
        raise UsageError("kube/target", "name the taints as KEY=VALUE:EFFECT or KEY-", hint=_HINT)

    def edit(node: Object) -> str:
        if node["kind"] != "Node":
            raise UsageError("kube/target", f"{name_of(node)} is not a node", hint=_HINT)
        action = "modified" if overwrite else _describe_changes(changes)
        node.setdefault("spec", {})["taints"] = _apply_taint_changes(node, changes, overwrite=overwrite)
        return action

    return edit_objects(target, words[:at], selection, writing, edit, hint=_HINT)


def _parse_taint(word: str) -> dict[str, str]:
    """Parse a taint argument: KEY=VALUE:EFFECT, KEY:EFFECT- or KEY-. Raises UsageError."""
    found = _TAINT.fullmatch(word)
    if not found or not (found["gone"] or found["effect"]):
        raise UsageError(
            "kube/target",
            f"`{word}` is not KEY=VALUE:EFFECT, KEY:EFFECT- or KEY-",
            detail="effects: NoSchedule, PreferNoSchedule, NoExecute",
            hint=_HINT,
        )
    return {key: value or "" for key, value in found.groupdict().items()}


def _apply_taint_changes(node: Object, changes: Sequence[dict[str, str]], *, overwrite: bool) -> list[Object]:
    """Return the node's taints after the changes.

    Raises UsageError if a new taint is already set or a removed one is not found.
    """
    taints: list[Object] = list((node.get("spec") or {}).get("taints") or ())
    added: list[Object] = []
    for each in changes:
        same = [one for one in taints if one["key"] == each["key"] and each["effect"] in ("", one["effect"])]
        if each["gone"] and not same:
            raise UsageError(
                "kube/target", f"{name_of(node)} has no taint {each['key']}", hint=f"sloth kube describe {name_of(node)}"
            )
        if same and not each["gone"] and not overwrite:
            raise UsageError(
                "kube/has-value", f"{name_of(node)} already has the taint {each['key']}", hint="use --overwrite to replace it"
            )
        taints = [one for one in taints if one not in same]
        if not each["gone"]:
            added.append({"key": each["key"], "effect": each["effect"], **({"value": each["value"]} if each["value"] else {})})
    return [*added, *taints]


def _describe_changes(changes: Sequence[dict[str, str]]) -> str:
    """Return the result that kubectl prints for the changes: `tainted`, `untainted` or `modified`."""
    kinds = {bool(each["gone"]) for each in changes}
    return "modified" if len(kinds) == 2 else "untainted" if True in kinds else "tainted"
