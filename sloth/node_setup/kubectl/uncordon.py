"""Uncordons nodes that sloth has cordoned temporarily."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from sloth.model.node import BY_DRAIN, CORDONED_ANNOTATION, NO_BALANCERS_LABEL
from sloth.model.node_step_types import Ask, Do, Result, Retry, Script
from sloth.model.text_formatting import format_short_list

HELD_PATH = CORDONED_ANNOTATION.replace(".", "\\.")  # its key, as kubectl's JSONPath wants it
_API_RETRY = Retry(attempts=6, delay=5.0, reason="the API server may be restarting")


def uncordon_step(name: str, kubectl: str, why: str = "reboot") -> Do:
    """Return the step that uncordons a node cordoned by `sloth.kube.workloads.draining.hold`.

    A node without the note `why` stays cordoned.
    """
    # Looked at once more right before: a question that failed must not end in an uncordoned node.
    ask = f"held=$({kubectl} get node {name} -o jsonpath='{{.metadata.annotations.{HELD_PATH}}}')"
    return Do(
        title=f"uncordon {name}",
        unless=f'{ask} && [ "$held" != {why} ]',
        run=f'{ask} && {{ [ "$held" != {why} ] || {{ {_build_uncordon_command([name], kubectl)}; }}; }}',
        hint=f"sloth nodes uncordon {name}",
        retry=_API_RETRY,
    )


def uncordon_nodes(names: Sequence[str], kubectl: str, why: str) -> Script[None]:
    """Uncordon the nodes that sloth has cordoned with the note `why`."""
    seen = yield from _read_cordon_reasons(names, kubectl)
    mine = [name for name in names if seen[name] == why]
    if mine:
        yield Do(
            title=f"uncordon {format_short_list(mine)}",
            run=_build_uncordon_command(mine, kubectl),
            hint="sloth status",
            retry=_API_RETRY,
        )


def _build_uncordon_command(names: Sequence[str], kubectl: str) -> str:
    """Return the shell command that uncordons the nodes, and returns them to the load balancers."""
    listed = " ".join(names)
    returning = f"-l {NO_BALANCERS_LABEL}={BY_DRAIN} --field-selector spec.unschedulable=false"
    # The note goes last, so that the next run repeats an interrupted command.
    verbs = (
        f"uncordon {listed}",
        f"label nodes {returning} {NO_BALANCERS_LABEL}-",
        f"annotate nodes {listed} {CORDONED_ANNOTATION}-",
    )
    return " && ".join(f"{kubectl} {verb} >/dev/null" for verb in verbs)


def build_get_nodes_arguments(names: Sequence[str]) -> str:
    """Return kubectl arguments that get at least these nodes.

    Above ten names all nodes are listed, because kubectl sends one request per name, and after the tenth only five a second.
    """
    return f"get nodes {' '.join(names)}" if len(names) <= 10 else "get nodes"


def _read_cordon_reasons(names: Sequence[str], kubectl: str) -> Script[dict[str, str]]:
    """Return each node's cordon reason: sloth's note, `somebody` if sloth did not cordon it, or "" if it is not cordoned."""
    columns = f"NAME:.metadata.name,CORDONED:.spec.unschedulable,BY:.metadata.annotations.{HELD_PATH}"
    what = f"{build_get_nodes_arguments(names)} --no-headers -o custom-columns='{columns}'"
    answer = cast(
        Result, (yield Ask(title=f"check who cordoned {format_short_list(names)}", run=f"{kubectl} {what}", retry=_API_RETRY))
    )
    found = dict.fromkeys(names, "")
    for line in answer.out.splitlines():
        name, cordoned, why, *_ = [*line.split(), "<none>", "<none>"]
        found[name] = why if why != "<none>" else "somebody" if cordoned == "true" else ""
    return found
