"""Plans of the assistant: from a sentence, on the page, and from a model's tools over MCP."""

import asyncio
import json
import re
from functools import partial

import mcp

from sloth.assistant.mcp_server import build_server
from sloth.fleet.request_scope import open_owner_scope
from sloth.model.common_command_options import Options
from tests.search.objects.judge import Said
from tests.search.objects.ways.kube import apply_set_twice
from tests.search.objects.ways.page import read_texts, send
from tests.search.objects.ways.way import can_be_undo, deletes, patches, scales, updates, way


def approve(trial, answer):
    yield Said("preview", answer)
    plan = re.search(r"\bPlan ([0-9a-f]{4,})", answer)
    if plan:
        yield Said("agreed", trial.sloth("approve", plan[1], "--wait", "0", check=True).output)


def call_tool(trial, tool, **arguments):
    async def call():
        async with mcp.Client(build_server(partial(open_owner_scope, Options(), "context", "c"))) as client:
            return await client.call_tool(tool, {"namespace": trial.namespace, **arguments})

    return asyncio.run(call()).content[0].text


def can_be_said(change):
    return deletes(change) or scales(change)


def write_sentence(trial):
    target = f"{trial.change.before['kind'].lower()} {trial.name}"
    if "namespace" in trial.change.before["metadata"]:
        target += f" in {trial.namespace}"
    return f"delete {target}" if deletes(trial.change) else f"scale {target} to {trial.change.replicas}"


@way(can_be_said, "scale_down")
def ask_in_terminal(trial):
    yield from approve(trial, trial.sloth("ask", "--no-model", write_sentence(trial)).output)


@way(can_be_said, "delete_bound_claim")
def ask_on_page(trial):
    answer = send(trial, "POST", "/ask", json={"text": write_sentence(trial), "use": "intents"}).json()
    yield Said("preview", read_texts(answer))
    for plan in answer.get("plans", ()):
        yield Said("agreed", send(trial, "POST", f"/proposals/{plan['digest']}/approve").raise_for_status().json()["text"])


@way(can_be_undo, "delete_stateful_set", prepare=apply_set_twice)
def ask_undo(trial):
    yield from approve(trial, trial.sloth("ask", "--no-model", "--namespace", trial.namespace, "undo").output)


@way(updates, "omit_replicas")
def mcp_manifests(trial):
    yield from approve(trial, call_tool(trial, "propose_manifests", yaml=trial.render(trial.change.after)))


@way(patches, "remove_key")
def mcp_patch(trial):
    patch = json.dumps(trial.change.patch)
    yield from approve(trial, call_tool(trial, "propose_patch", kind=trial.kind, name=trial.name, patch=patch))


@way(deletes, "delete_owner")
def mcp_delete(trial):
    yield from approve(trial, call_tool(trial, "propose_delete", kind=trial.kind, name=trial.name))
