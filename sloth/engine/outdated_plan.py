"""Detects whether a saved plan is outdated, by comparison with the current spec, state, machines and a fresh plan."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from sloth.model.plan import SavedPlan, format_change_title
from sloth.model.predicted_outage_types import Downtime, parse_outages

_MAX_LISTED_NODES = 3  # the maximum number of nodes listed in a line
Addon = Mapping[str, Any]  # `AddonPlan.as_dict`
Survey = Mapping[str, Mapping[str, Mapping[str, Any]]]  # provider -> node -> id, running


def list_changed_inputs(then: SavedPlan, now: SavedPlan) -> list[str]:
    """List how the spec and `sloth.lock` have changed since a plan was saved, without contacting the cluster."""
    found = [f"spec: {path} {how}" for path, how in _list_spec_differences(then.spec, now.spec)]
    if then.kubernetes != now.kubernetes:
        found.append(f"Kubernetes: planned {then.kubernetes}, now {now.kubernetes}")
    if then.artifacts != now.artifacts:
        found.append(
            "artifacts: sloth.lock " + ("is new" if not then.artifacts else "has changed" if now.artifacts else "is gone")
        )
    reverted = [path for path in now.edits if path not in then.edits]
    # A value that the plan changes anyway may have been edited too, and the plan's reviewer has not seen that edit.
    edited = [path for path, value in now.overwritten.items() if then.overwritten.get(path, value) != value]
    reverted += [path.removeprefix("spec.") for path in edited]
    return [*found, *(f"spec: {path} was applied with another value since" for path in dict.fromkeys(reverted))]


def describe_changes(then: SavedPlan, now: SavedPlan) -> list[str]:
    """Describe how a fresh plan (`now`) differs from the saved plan (`then`), listing causes before their effects."""
    if "managed" not in now.plan:  # the autoscaler may change nodes that the plan does not touch
        touched = _list_affected_nodes(then.plan) | _list_affected_nodes(now.plan)
        then, now = _restrict_to_nodes(then, touched), _restrict_to_nodes(now, touched)
    found = [
        *list_changed_inputs(then, now),
        *list_changed_machines(then.world, now.world),
        *list_plan_differences(then.plan, now.plan),
    ]
    return [*_list_changed_accounts(then.plan, now.plan), *found, *_list_new_outages(then.plan, now.plan)]


def _list_affected_nodes(plan: Mapping[str, Any]) -> set[str]:
    return {*plan["add"], *plan["remove"], *(each["node"] for each in (*plan["machines"], *plan["steps"]))}


def _restrict_to_nodes(saved: SavedPlan, names: Collection[str]) -> SavedPlan:
    world = {provider: {name: each for name, each in nodes.items() if name in names} for provider, nodes in saved.world.items()}
    return replace(saved, world=world, plan={**saved.plan, "leases": [x for x in saved.plan["leases"] if x["node"] in names]})


def _list_changed_accounts(then: Mapping[str, Any], now: Mapping[str, Any]) -> list[str]:
    """List the providers whose cloud account has changed since the plan was saved.

    Credentials are not compared, because a CI pipeline may create and apply a plan with different credentials.
    """
    before, after = (
        {row["provider"]: row["account"] for row in plan.get("accounts", ()) if row["account"]} for plan in (then, now)
    )
    changed = [name for name in before if after.get(name, before[name]) != before[name]]
    return [f"{name}: planned in account {before[name]}, now {after[name]}" for name in changed]


def _list_new_outages(then: Mapping[str, Any], now: Mapping[str, Any]) -> list[str]:
    """List the lasting workload outages that the fresh plan predicts but the saved plan did not announce.

    Brief outages are ignored, because pods move all the time.
    """
    shown = {(each.title, each.fate) for each in parse_outages(then["outage"]).lasting}
    lasting = parse_outages(now["outage"]).lasting
    return [f"the plan does not say that {each}" for each in lasting if shown.isdisjoint(_list_covering_outages(each))]


def _list_covering_outages(downtime: Downtime) -> list[tuple[str, str]]:
    return [(downtime.title, downtime.fate), (downtime.title, "stays-down")]


def list_changed_machines(then: Survey, now: Survey) -> list[str]:
    """List the machines that were created, deleted, replaced, started or stopped since the plan was saved."""
    return [
        line
        for provider in sorted({*then, *now})
        for line in _compare_provider_machines(provider, then.get(provider, {}), now.get(provider, {}))
    ]


def _compare_provider_machines(
    provider: str, then: Mapping[str, Mapping[str, Any]], now: Mapping[str, Mapping[str, Any]]
) -> Iterator[str]:
    for name in sorted({*then, *now}):
        was, is_ = then.get(name), now.get(name)
        if was is None or is_ is None:
            yield f"machine {name} ({provider}): {'exists now' if was is None else 'is gone'}"
        elif was["id"] != is_["id"]:
            yield f"machine {name} ({provider}): was replaced, {was['id']} before and {is_['id']} now"
        elif was["running"] != is_["running"]:
            yield f"machine {name} ({provider}): {'is running now' if is_['running'] else 'is stopped now'}"


def list_plan_differences(then: Mapping[str, Any], now: Mapping[str, Any]) -> list[str]:
    """List the changes that appear in only one of the two plans. A step that affects many nodes is reported in one line."""
    found = []
    for how, one, other in (
        ("needed now, not in the plan", now, then),
        ("in the plan, not needed now", then, now),
    ):
        extra = Counter(_describe_plan_items(one))
        extra.subtract(Counter(_describe_plan_items(other)))
        nodes: dict[str, list[str]] = {}
        for (thing, node), count in extra.items():
            if count > 0:
                nodes.setdefault(thing, []).append(node)
        found += [f"{thing}{_format_node_suffix(names)}: {how}" for thing, names in nodes.items()]
    return found


def list_changed_addons(then: Sequence[Addon], now: Sequence[Addon], external: Collection[str]) -> list[str]:
    """List the differences between the addon changes in the saved plan (`then`) and in the fresh plan (`now`).

    `external` lists the addons whose sources are not covered by the spec's digests.
    """
    before, after = ({each["name"]: each for each in plans} for plans in (then, now))
    found = []
    for name in {**before, **after}:
        was, is_ = before.get(name, {}), after.get(name, {})
        lines = [f"{line}: needed now, not in the plan" for line in _describe_object_changes(is_) - _describe_object_changes(was)]
        lines += [
            f"{line}: in the plan, not needed now" for line in _describe_object_changes(was) - _describe_object_changes(is_)
        ]
        unseen = [loss for loss in is_.get("losses", ()) if loss["needs"] and loss not in was.get("losses", ())]
        lines += [f"the plan does not say that {loss['text']}" for loss in unseen]
        if was and is_:
            if name in external and not was["digest"]:
                lines.append("its source could not be read for the plan")
            elif was["digest"] != is_["digest"]:
                lines.append("its files, values or secrets have changed")
            elif was["secrets_digest"] not in ("", is_["secrets_digest"]):
                lines.append("its secrets have changed")
        found += [f"addon {name}: {line}" for line in lines]
    return found


def _describe_object_changes(addon: Addon) -> Counter[str]:
    """Describe an addon's object changes as lines that can be compared between plans.

    Predicted objects are omitted, because the digests already cover them and their names may be random. The digests also
    cover the keys of a new Secret.
    """
    objects = [] if addon.get("predicted", True) else addon["objects"]
    return Counter(
        f"{each['action']} {each['kind']} {'/'.join(filter(None, (each['namespace'], each['name'])))}"
        + (f" ({', '.join(sorted(each['fields']))})" if each["fields"] and each["action"] != "create" else "")
        for each in objects
    )


def _format_node_suffix(nodes: Sequence[str]) -> str:
    names = [node for node in nodes if node]
    more = f" and {len(names) - _MAX_LISTED_NODES} more nodes" if len(names) > _MAX_LISTED_NODES else ""
    return f" on {', '.join(names[:_MAX_LISTED_NODES])}{more}" if names else ""


def _describe_plan_items(plan: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a description of each item in a plan, together with the item's node."""
    machines = set()
    for change in plan["machines"]:
        machines.add((change["node"], format_change_title(change["action"], change["kind"], change["name"])))
        why = f" because of {', '.join(change['cause'])}" if change["cause"] else ""
        more = f" ({change['detail']})" if change["detail"] else ""
        yield f"{change['action']} {change['kind']} {change['name']} at {change['provider']}{more}{why}", ""
    for step in plan["steps"]:
        if (step["node"], step["title"]) not in machines:
            yield f"{step['phase']}: {step['title']}", step["node"]
    for volume in plan["volumes"]:
        yield f"lose {volume['title']} ({volume['volume']})", ", ".join(volume["nodes"])
    for lease in plan["leases"]:
        yield f"{lease['node']} as {lease['role']} at {lease['provider']} with {lease['mesh']} and {lease['pods']}", ""


def _list_spec_differences(then: Mapping[str, str], now: Mapping[str, str]) -> Iterable[tuple[str, str]]:
    for path in sorted({*then, *now}):
        if then.get(path) != now.get(path):
            yield path, "is new" if path not in then else "is gone" if path not in now else "has another value"
