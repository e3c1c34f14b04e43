"""Intents that propose a change of any object, of nodes, or of the cluster. All raise SlothError."""

from __future__ import annotations

from sloth.assistant.answer_type import Answer
from sloth.assistant.intents.propose_workload_changes import build_patch, parse_key_value_pairs
from sloth.assistant.intents.question_context import NotUnderstoodError, Question
from sloth.assistant.object_lookup import find_similar_name
from sloth.fleet.plans.planned_change import refuse_change
from sloth.model.change import DeleteObject, RunOperation
from sloth.model.text_formatting import pluralize

_OPERATIONS = {
    "undo": ("undo", "Undo the last change"),
    "backup": ("backup", "Create a backup"),
    "renew": ("certs-rotate", "Renew the certificates"),
    "recover": ("recover", "Repair the cluster"),
    "up": ("up", "Apply the spec"),
}


async def propose_deletion(question: Question) -> Answer:
    target = await question.find(guess=False)
    if target.kind == "nodes" and question.scope.cluster.source == "record":
        return await question.propose(f"Remove {target.name}", RunOperation(verb="nodes-remove", values={"nodes": [target.name]}))
    return await question.propose(
        f"Delete {target}", DeleteObject(kind=target.kind, name=target.name, namespace=target.namespace)
    )


async def propose_label_change(question: Question) -> Answer:
    target, pairs = await question.find(), parse_key_value_pairs(question)
    if question.request.intent == "unlabel":
        patch = {"metadata": {"labels": dict.fromkeys(pairs)}}
        return await question.propose(f"Remove the label {', '.join(pairs)} from {target}", build_patch(target, patch))
    return await question.propose(f"Label {target}", build_patch(target, {"metadata": {"labels": pairs}}))


async def propose_node_operation(question: Question) -> Answer:
    verb = question.request.intent
    if verb == "replace":
        targets = [await question.find(["nodes"], guess=False)]
    else:
        words = [each if each == "it" or "/" in each else f"nodes/{each}" for each in question.request.words.split()]
        targets = [await question.find(["nodes"], each, guess=not question.request.unsure) for each in words]
    if other := next((each for each in targets if each.kind != "nodes"), None):
        raise refuse_change(f"{other} is not a node")
    names = list(dict.fromkeys(each.name for each in targets))
    return await question.propose(
        f"{verb.title()} {', '.join(names)}", RunOperation(verb=f"nodes-{verb}", values={"nodes": names})
    )


async def propose_pool_resize(question: Question) -> Answer:
    if question.get("pool") and question.request.namespace:
        raise NotUnderstoodError
    count, pool = int(question.get("count", "1")), question.get("pool", question.request.namespace).lower()
    verb, title = {
        "add-nodes": ("nodes-add", f"Add {pluralize(count, 'node')}"),
        "remove-nodes": ("nodes-reduce", f"Remove {pluralize(count, 'node')}"),
        "pool-size": ("nodes-resize", f"Resize the pool to {pluralize(count, 'node')}"),
    }[question.request.intent]
    return await question.propose(title, RunOperation(verb=verb, values={"pool": pool, "count": count}))


async def propose_addon_install(question: Question) -> Answer:
    from sloth.addon_manager.definition import catalogue

    typed, known = question.request.words.replace(" ", "-"), [each.name for each in catalogue()]
    name = typed if typed in known else find_similar_name(typed, known)
    if not name:
        raise refuse_change(f"addon {typed} not found in the catalogue", f"addons: {', '.join(known)}")
    question.notes += () if name == typed else (f"“{question.request.words}” is taken as the addon {name}.",)
    return await question.propose(f"Install {name}", RunOperation(verb="addons-install", values={"name": name}))


async def propose_cluster_operation(question: Question) -> Answer:
    verb, title = _OPERATIONS[question.request.intent]
    return await question.propose(title, RunOperation(verb=verb))
