"""Formats the result of a change as text."""

from __future__ import annotations

from dataclasses import asdict, replace

from sloth.backup.state_entries import get_installed_schedule
from sloth.cluster.change.result import Result
from sloth.cluster.lost_volumes import with_lost_volume_advice
from sloth.config.diff_against_applied_spec import format_edited_paths
from sloth.model.addon_plan import describe_skipped_after_rollback, format_result_lines
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options, Outcome
from sloth.model.predicted_outage_types import parse_pending_pods
from sloth.model.text_formatting import format_name_ranges, pluralize
from sloth.runtime.backup_export import find_export_gap
from sloth.runtime.skipped_nodes import with_errors, with_unreachable_nodes
from sloth.runtime.update_kubeconfig_address import MERGE

_MAX_LISTED_CHANGES = 10  # how many changes the final line lists; the JSON output has all of them


def describe_result(options: Options, result: Result) -> Outcome:
    """Build the output of `up` and of the commands that change nodes."""
    outcome = _with_sites(_build_summary(options, result), result)
    if lines := dict(result.dependencies):
        outcome = replace(outcome, data={**outcome.data, "dependencies": lines}, text="\n".join([outcome.text, *lines.values()]))
    return with_unreachable_nodes(with_closing_messages(outcome, result), result.cluster)


def with_closing_messages(outcome: Outcome, result: Result, usual: str = "") -> Outcome:
    """Append the messages about the API's address and about volumes, and suggest a next command, which defaults to `usual`."""
    lines = result.kubeconfig.lines
    outcome = replace(outcome, text="\n".join([outcome.text, *lines]), warnings=(*outcome.warnings, *lines))
    return with_errors(
        with_lost_volume_advice(outcome, result.volumes, MERGE if result.kubeconfig.needs_merge else usual), result.errors
    )


def _build_summary(options: Options, result: Result) -> Outcome:
    data, cluster = result.data, result.cluster
    ready = sum(cluster.answers(row["node"]) for row in result.nodes)
    total = ready + len(cluster.silent_staying)
    count = pluralize(ready, "node") if ready == total else f"{ready} of {total} nodes"
    what = f"{data['cluster']}: {count} Ready, Kubernetes {data['kubernetes']}"
    took = f" ({data['seconds']} s)" if options.verbose else ""
    warnings = (*parse_pending_pods(data["pending"]).lines, *_backup_schedule_warnings(cluster))
    enabled = {addon.name for addon in cluster.spec.addons if addon.enabled}
    warnings += tuple(describe_skipped_after_rollback(name) for name in cluster.record.rolled_back_addons if name in enabled)
    if gap := find_export_gap(options, cluster.record):
        warnings += (f"{gap.text}: {gap.hint}",)
    addons = [each for each in data["addons"] if each["name"] in data["changed_addons"]]
    objects = [line for each in addons for line in format_result_lines(each, only_deleted=not options.verbose)]
    moves = [f"moved {move}" for move in cluster.moved_volumes]
    text = "\n".join([*objects, *moves, f"{what}; {_describe_changes(result)}{took}", *warnings])
    return Outcome("Up", data=data, text=text, warnings=warnings)


def _with_sites(outcome: Outcome, result: Result) -> Outcome:
    """Add the addresses of the load balancer and of each site."""
    if not (result.sites or result.balancer):
        return outcome
    lines = [f"load balancer: {', '.join(result.balancer)}"] if result.balancer else []
    lines += [f"{site.name}: {line}" for site in result.sites for line in (site.summary, *site.problems)]
    warnings = [f"{site.name}: {problem}" for site in result.sites for problem in site.problems]
    data = {**result.data, "load_balancer": list(result.balancer), "sites": [asdict(site) for site in result.sites]}
    return replace(outcome, data=data, text="\n".join([outcome.text, *lines]), warnings=(*outcome.warnings, *warnings))


def _describe_changes(result: Result) -> str:
    if result.is_new:
        return "created"
    data = result.data
    parts = [
        f"{verb} {format_name_ranges(names)}" for verb, names in (("added", result.added), ("removed", result.removed)) if names
    ]
    changed = [*data["changed"], *(f"addon {name}" for name in data["changed_addons"])]
    changed = changed or [f"resources at {name}" for name in data.get("changed_clouds", ())]
    changed += [f"DNS record {name}" for name in data.get("changed_names", ())]
    # Whether any edit does more than add or remove a pool or an addon.
    has_other_settings = any(not path.endswith("]") for path in result.edits)
    if parts and not has_other_settings:  # the other nodes only received new mesh peers, so do not list them
        changed = [name for name in changed if name not in data["changed"]]
    if changed:
        more = f" and {len(changed) - _MAX_LISTED_CHANGES} more" if len(changed) > _MAX_LISTED_CHANGES else ""
        parts.append(f"changed: {', '.join(changed[:_MAX_LISTED_CHANGES])}{more}")
    stored = [path for path in result.edits if not (result.has_moved_state and path == "spec.state")]
    if stored and not parts:
        parts.append(f"stored: {format_edited_paths(stored)}")
    if result.has_moved_state:
        parts.append("moved the state")
    if result.has_raised_schema:
        parts.append("raised the state's schema")
    return "; ".join(parts) or "nothing to change"


def _backup_schedule_warnings(cluster: Cluster) -> list[str]:
    """Return a closing reminder if the spec's backup schedule could not be installed."""
    backup, record = cluster.spec.backup, cluster.record
    if not (backup.schedule and backup.to) or not record.leases or get_installed_schedule(record) == (backup.schedule, backup.to):
        return []
    return ["the nodes cannot create the scheduled backups yet: sloth backup schedule"]
