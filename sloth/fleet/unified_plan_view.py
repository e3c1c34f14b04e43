"""Converts the plans of different commands into one form for the web UI and the assistant."""

from __future__ import annotations

import re
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from sloth.model.cost_estimate import sum_prices_by_currency
from sloth.model.predicted_outage_types import Outages, parse_outages
from sloth.model.text_formatting import pluralize
from sloth.model.up_plan import UpPlan

LOST = "What is lost"  # the title of a section
OUTAGE = "Outage"  # another
RISKS, CHANGES = "Risks", "Changes"  # those of a dry run
REPETITION = "Repetition"  # the kind of a plan that the server writes for a command without a preview
# A dry run has only text. What is not known as a plain change counts as a risk, such as a stop or lost files.
_CHANGE = re.compile(r"the spec is edited: |\S+: (version |the migration `|(create|change|run) [A-Z]\w+ \S+$)")


@dataclass(frozen=True, kw_only=True)
class PlanRow:
    """One change or finding. `action` is empty for a line that belongs to the one above."""

    action: str
    what: str
    on: str = ""
    detail: str = ""


@dataclass(frozen=True, kw_only=True)
class PlanView:
    """A command's plan as shown to the user: what would happen after a confirmation."""

    summary: str
    sections: dict[str, list[PlanRow]]
    can_apply: bool = field(metadata={"description": "False if something blocks it, or if there is nothing to do."})
    loses_volumes: bool = False
    price: str = field(default="", metadata={"description": "Of the new machines, if the cloud names a price for each."})


def build_plan_view(envelope: dict[str, Any]) -> PlanView | None:
    kinds = {
        "Plan": _build_up_view,
        "UpgradePlan": _build_upgrade_view,
        "AddonsPlan": _build_addons_view,
        "DryRun": _build_dry_run_view,
        REPETITION: _build_rerun_view,
    }
    present = kinds.get(envelope.get("kind", ""))
    return present(envelope["data"]) if present else None


def _build_rerun_view(data: dict[str, Any]) -> PlanView:
    sections = {RISKS: [PlanRow(action="warns", what=risk) for risk in data["risks"]]} if data["risks"] else {}
    sections[CHANGES] = [PlanRow(action="run", what=line) for line in data["lines"]]
    return PlanView(summary="The command runs again.", sections=sections, can_apply=True)


def _build_dry_run_view(data: dict[str, Any]) -> PlanView:
    lost = data["refusal"]["detail"].splitlines() if data["refusal"] else []
    lines = [line for line in data["lines"] if line not in lost]
    sections = {
        LOST: [PlanRow(action="delete", what=line.strip()) for line in lost],
        RISKS: [PlanRow(action="warns", what=line) for line in lines if not _CHANGE.match(line)],
        CHANGES: [PlanRow(action="change", what=line) for line in lines if _CHANGE.match(line)],
    }
    sections = {title: rows for title, rows in sections.items() if rows}
    summary = "The dry run has passed." if sections else "Nothing would change."
    return PlanView(summary=summary, sections=sections, can_apply=bool(sections), loses_volumes=bool(data["refusal"]))


def _build_up_view(data: dict[str, Any]) -> PlanView:
    from sloth.cluster.plan_table import build_sections, summarize_counts  # Rich is slow to import
    from sloth.engine.build_and_serialize_plan import parse_plan

    plan = parse_plan(data)
    rows = {
        title: [PlanRow(action=row.action, what=row.what.strip(), on=row.on, detail=row.detail) for row in found]
        for title, found in build_sections(plan).items()
    }
    lost = [PlanRow(action="delete", what=loss.text, on=addon.name) for addon in plan.addons for loss in addon.losses]
    if outage := _list_outage_rows(plan.outage):
        rows = {OUTAGE: outage, **rows}
    if lost:
        rows = {LOST: lost, **rows}
    # Also without changes: `up` then records the spec, as after an edit that concerns no node.
    summary = summarize_counts(plan.summary) if rows else "Nothing to change on machines and nodes."
    if managed := plan.managed:
        rows |= {"Nodes that go": [PlanRow(action="delete", what=x) for x in managed.losses]} if managed.losses else {}
        rows["Price and support"] = [PlanRow(action="run", what=text) for text in managed.notes]
    return PlanView(
        summary=summary, sections=rows, can_apply=True, loses_volumes=plan.loses_data, price=_sum_new_machine_prices(plan)
    )


def _list_outage_rows(outages: Outages) -> list[PlanRow]:
    return [PlanRow(action="warns", what=line) for line in outages.lines]


def _sum_new_machine_prices(plan: UpPlan) -> str:
    new = [item for item in plan.bill.list_changes() if item.count > 0] if plan.bill else []
    totals = {} if any(item.price is None for item in new) else sum_prices_by_currency(new)
    return " + ".join(f"{total:,.2f} {currency}" for currency, total in totals.items())


def _build_upgrade_view(data: dict[str, Any]) -> PlanView:
    if data["to"] == data["from"] and not data.get("order"):
        return PlanView(summary=f"The cluster runs {data['to']} already.", sections={}, can_apply=False)
    checks = [PlanRow(action=x["level"], what=x["text"], on=x["check"], detail=x["hint"]) for x in data["findings"]]
    servers, *batches = data["order"]
    etcd = data.get("etcd") or {}
    order = [
        PlanRow(action="run", what="take an etcd snapshot"),
        *([PlanRow(action="change", what=etcd["text"], on=", ".join(servers))] if etcd.get("route") else []),
        *([PlanRow(action="change", what="upgrade control-plane nodes, one by one", on=", ".join(servers))] if servers else []),
        *(PlanRow(action="change", what="drain and upgrade workers", on=", ".join(batch)) for batch in batches),
    ]
    if "managed" in data:
        order = [PlanRow(action="change", what=f"upgrade {step}") for (step,) in data["order"]]
    removed = [PlanRow(action="delete", what=api) for api in data["removed"]]
    blockers = sum(row.action == "blocks" for row in checks)
    outage = _list_outage_rows(parse_outages(data["outage"])) if "outage" in data else []  # not in an older sloth's run
    sections = {"Checks": checks, OUTAGE: outage, "Order": order, "Removed APIs": removed}
    return PlanView(
        summary=f"{data['from']} → {data['to']}" + (f": blocked by {pluralize(blockers, 'finding')}" if blockers else ""),
        sections={title: rows for title, rows in sections.items() if rows},
        can_apply=not blockers,
    )


def _build_addons_view(data: dict[str, Any]) -> PlanView:
    sections: dict[str, list[PlanRow]] = defaultdict(list)
    losses = data.get("losses", ())  # a run that an older sloth stored has none
    for loss in losses:
        sections[LOST].append(PlanRow(action="delete", what=loss["text"], on=loss["addon"]))
    changes = [each for each in data["changes"] if each["action"] not in ("same", "keep")]
    for each in changes:
        rows = sections[each["addon"]]
        what = f"{each['action']} {each['kind']} {each['name']}"
        rows.append(
            PlanRow(action=each["action"], what=what, on=each["namespace"], detail=each["hook"] and f"{each['hook']} hook")
        )
        rows += [PlanRow(action="", what=x["path"], detail=f"{x['before'] or '-'} → {x['after'] or '-'}") for x in each["fields"]]
    rest = f"; not compared with the cluster: {', '.join(data['not_compared'])}" if data["not_compared"] else ""
    return PlanView(
        summary=f"{pluralize(len(changes), 'object')} to change{rest}",
        sections=sections,
        can_apply=True,
        loses_volumes=any(loss["needs"] == "lose-volumes" for loss in losses),
    )
