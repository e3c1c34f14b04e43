"""Returns the result of `sloth status --drift` as an answer of the assistant."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from sloth.assistant.answer_type import Answer
from sloth.errors import UsageError
from sloth.fleet.request_scope import Scope
from sloth.model.text_formatting import pluralize
from sloth.model.user_interaction import User
from sloth.runtime.rerun_after_state_update import restart_after_catch_up

_SHOWN = 50


async def find_drift(scope: Scope) -> Answer:
    """Report how machines, nodes, addons and manifests differ from the spec and from Git. Raises SlothError or ManyErrors."""
    from sloth.operations.health.drift_action import show_drift

    if not scope.reaches_nodes:
        summary = f"drift needs the state of {scope.cluster.name}: sloth did not create it, or you cannot read the state"
        raise UsageError("git/no-cluster", summary, hint="compare manifests with `sloth kube diff --filename FOLDER`")
    options = replace(scope.options, log_file=False, user=User())
    data = (await asyncio.to_thread(lambda: restart_after_catch_up(lambda: show_drift(options)))).data
    rows = data["drift"]
    lines = [": ".join(filter(None, (f"{row['layer']} {row['node']}".strip(), row["what"], row["detail"]))) for row in rows]
    more = [f"and {len(lines) - _SHOWN} more"] if len(lines) > _SHOWN else []
    title = f"{data['cluster']}: {pluralize(len(rows), 'difference') if rows else 'no drift'}"
    return Answer(kind="drift", text="\n".join([title, *lines[:_SHOWN], *more]), data=data)
