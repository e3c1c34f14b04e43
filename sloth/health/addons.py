"""Health rules for addons: each installed addon must have the workloads that were applied, and their pods must be ready.

An application must also serve its visitors and run its jobs.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.definition import APP, POSTGRES, UNVERSIONED
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.application import Application, get_database_name
from sloth.health.app_observation_types import PART_KINDS
from sloth.health.applications.root_causes import mark_effects
from sloth.health.applications.site_and_deploy_checks import (
    build_missing_finding,
    build_workload_finding,
    check_app_workloads,
    check_last_deploy,
    check_site,
    describe_health,
    describe_site,
)
from sloth.health.applications.verdict import Verdict, build_verdict
from sloth.health.backups import find_volume_backup_times
from sloth.health.finding_constructors import healthy, unknown
from sloth.health.rule_input_types import ADDONS, View
from sloth.health.system_pods import NAMESPACE, find_nodes_of_unready_pods
from sloth.kube.applying.apply_set_members import members
from sloth.kube.workloads.object_health import evaluate_ready_count
from sloth.kube.workloads.typed_view_base import Map, part, text
from sloth.kube.workloads.unhealthy_state_to_finding import SEVERITIES
from sloth.model.finding import Finding, Part, create_evidence
from sloth.model.saved_cluster_state import Record
from sloth.model.severity import Severity
from sloth.model.spec import ClusterSpec

__all__ = [
    "HOLD_LABEL",
    "KINDS",
    "LABEL",
    "SET_LABEL",
    "Workload",
    "build_addons_query",
    "check_addons",
    "judge_applications",
    "list_applications",
    "list_observed_entries",
    "list_unready_namespaces",
    "name_owning_entry",
]

KINDS = "deployments,daemonsets,statefulsets"
HOLD_LABEL = "sloth.dev/backup-hold"
SET_LABEL = "applyset.kubernetes.io/id"
_PART_OF = "app.kubernetes.io/part-of"
_APPLY = "sloth addons apply"
# Tab-separated, one `Workload` a line.
_COLUMNS = (
    '{.metadata.labels.sloth\\.dev/addon}{"\\t"}{.kind}{"\\t"}{.metadata.namespace}{"\\t"}{.metadata.name}{"\\t"}'
    '{.spec.replicas}{.status.desiredNumberScheduled}{"\\t"}{.status.readyReplicas}{.status.numberReady}{"\\t"}'
    '{.metadata.managedFields[?(@.manager=="sloth")].fieldsV1.f:spec.f:replicas}{"\\t"}'
    '{.metadata.labels.sloth\\.dev/backup-hold}{"\\n"}'
)
_SET_COLUMNS = '{.metadata.name}{"\\t"}{.data.members}{"\\n"}'


class Workload(NamedTuple):
    """A workload with an addon's label, as kubectl prints it."""

    addon: str
    kind: str
    namespace: str
    name: str
    wanted: str
    ready: str
    applied_count: str = ""  # not empty if `wanted` is what sloth has applied
    hold: str = ""  # not empty if a backup has stopped it


def build_addons_query(kubectl: str) -> str:
    """Return the command that lists the addons' workloads, then each apply set with its members. An empty list is valid."""
    every = "-o jsonpath='{range .items[*]}%s{end}'"
    workloads = f"{kubectl} get {KINDS} -A -l {LABEL} {every % _COLUMNS}"
    return f"{workloads} && {kubectl} get configmaps -n {SET_NAMESPACE} -l {SET_LABEL} {every % _SET_COLUMNS} && echo end"


def check_addons(view: View) -> Iterator[Finding]:
    """Check addons. Critical if a workload is gone or has no ready pod; a warning if it is partly ready or scaled to 0."""
    if view.managed and not view.managed.api_error:
        yield from mark_effects(list(_check_installed_addons(view, view.managed.addon_rows)), view.applications)
    if not view.addons or not view.kubectl:
        return
    said = next((answer for _, answer in view.spoken(ADDONS)), None)
    rows = None if said is None else [line.split("\t") for line in said.splitlines()]
    yield from mark_effects(list(_check_installed_addons(view, rows)), view.applications)


def judge_applications(view: View) -> list[Verdict]:
    """Return the verdict on each installed application, from the same findings that `sloth health` lists."""
    findings, backups = list(check_addons(view)), find_volume_backup_times(view)
    return [build_verdict(view, name, findings, backups) for name in list_applications(view.spec, view.record)]


def _check_installed_addons(view: View, rows: Sequence[list[str]] | None) -> Iterator[Finding]:
    """Yield the findings of each installed addon. `rows` is the output of `build_addons_query`, or None if the listing failed."""
    workloads = _read_workloads(rows or ())
    sets = {row[0]: row[1] for row in rows or () if len(row) == 2}
    for name, version in sorted(view.addons.items()):
        subject = "it" if version == UNVERSIONED else version
        mine = [workload for workload in workloads if workload.addon == name]
        listed = sets.get(get_apply_set_name(name), "[]")
        missing = _list_missing_workloads(listed, workloads) + _list_missing_parts(view, name, listed)
        if rows is None:
            yield unknown("addons", name, "no control-plane node could list its workloads", "sloth health", code="api-not-read")
        elif not mine and not missing and name in view.without_pods and name not in list_applications(view.spec, view.record):
            yield healthy("addons", name, f"{subject} is installed")
        elif not mine:
            yield build_missing_finding(name, "its workloads do not exist")
        else:
            bad = [build_missing_finding(name, f"{each} does not exist") for each in missing]
            yield from _check_addon(view, mine, bad, f"{subject} is ready")
        yield from check_last_deploy(name, view.record, view.now, view.applications.get(name))


def _check_addon(view: View, workloads: Sequence[Workload], missing: Sequence[Finding], summary: str) -> list[Finding]:
    """Return the findings of an addon that has workloads. `summary` is used if the addon is healthy."""
    name = workloads[0].addon
    found = {workload: list(_check_workload(view, workload)) for workload in workloads}
    bad = [*missing, *(finding for findings in found.values() for finding in findings)]
    seen = view.applications.get(name)
    if not seen:
        return bad or [healthy("addons", name, summary)]
    web = [workload for workload in workloads if workload.name == name]
    is_stopped = any(not int(workload.wanted or 0) and not found[workload] for workload in web)  # on purpose
    if is_stopped:
        seen = replace(seen, site=None)
    if bad := [*check_site(name, seen, view.now), *check_app_workloads(name, seen), *bad]:
        return bad
    state = describe_site(seen.site) if seen.site else ""
    well = healthy("addons", name, f"{summary}; {state}" if state else summary)
    evidence = create_evidence("status", state) if seen.site and seen.site.visit else ()
    return [replace(well, evidence=evidence, brief="Stopped" if is_stopped else describe_health(seen))]


def list_applications(spec: ClusterSpec, record: Record) -> list[str]:
    """List the installed entries that use the template `app`."""
    return [entry.name for entry in spec.addons if entry.use == APP and entry.name in record.addons]


def list_observed_entries(spec: ClusterSpec, record: Record) -> dict[str, str]:
    """Map the installed applications, their databases, and all databases with replicas to their namespaces."""
    entries = [entry for entry in spec.addons if entry.name in record.addons]
    used = {get_database_name(entry) for entry in entries if entry.use == APP}
    return {
        entry.name: entry.namespace
        for entry in entries
        if entry.use == APP or (entry.use == POSTGRES and (entry.name in used or entry.values.get("replicas", 1) > 1))
    }


def name_owning_entry(item: Map) -> str:
    """Return the application or database of the spec to which this object belongs, or ""."""
    labels = part(item["metadata"], "labels")
    return text(labels, LABEL) if labels.get(LABEL) == labels.get(_PART_OF) else ""


def _list_missing_parts(view: View, name: str, listed: str) -> list[str]:
    """List an application's objects that no longer exist, other than its Deployments and StatefulSets."""
    seen = view.applications.get(name)
    if not seen or seen.error:
        return []
    applied = [Part(entry.kind, entry.namespace, entry.name) for entry in members({"data": {"members": listed}})]
    return [f"{each.kind} {each.name}" for each in applied if each.kind in PART_KINDS and each not in seen.objects]


def _list_missing_workloads(listed: str, workloads: Sequence[Workload]) -> list[str]:
    """Name the workloads among a set's members that are gone."""
    present = {(workload.kind, workload.namespace, workload.name) for workload in workloads}
    applied = [entry for entry in members({"data": {"members": listed}}) if entry.group == "apps"]
    return [
        f"{entry.kind} {entry.name}"
        for entry in applied
        if f"{entry.kind.lower()}s" in KINDS.split(",") and (entry.kind, entry.namespace, entry.name) not in present
    ]


def _check_workload(view: View, workload: Workload) -> Iterator[Finding]:
    title, about = f"{workload.kind} {workload.name}", Part(workload.kind, workload.namespace, workload.name)
    wanted, ready = int(workload.wanted or 0), int(workload.ready or 0)
    if not wanted and not _can_have_no_pods(view, workload):
        summary = f"{title} was scaled to 0"
        scaled = build_workload_finding(
            Severity.WARNING, workload.addon, about, summary, "is scaled to 0", code="addon-scaled-down"
        )
        yield replace(scaled, hint=_APPLY)
    tone = evaluate_ready_count(ready, wanted)
    if tone != "good" and any(about in seen.archivers for seen in view.applications.values()):
        summary = f"the pod {workload.name}-0, which takes the backups of the database, is not ready"
        finding = build_workload_finding(
            Severity.WARNING, workload.addon, about, summary, "is not backed up", code="archiver-not-ready"
        )
        yield replace(finding, nodes=find_nodes_of_unready_pods(view, title, workload.namespace))
    elif tone != "good":
        summary = f"{ready} of {wanted} pods of {title} are ready"
        words = f"has {ready} of {wanted} pods ready" if ready else "is down"
        finding = build_workload_finding(SEVERITIES[tone], workload.addon, about, summary, words, code="pods-not-ready")
        yield replace(finding, nodes=find_nodes_of_unready_pods(view, title, workload.namespace))


def list_unready_namespaces(answer: str) -> list[str]:
    """List the namespaces, except kube-system, where a workload lacks ready pods.

    `answer` is the output of `build_addons_query`.
    """
    workloads = _read_workloads([line.split("\t") for line in answer.splitlines()])
    return sorted({each.namespace for each in workloads if int(each.ready or 0) < int(each.wanted or 0)} - {NAMESPACE})


def _read_workloads(rows: Sequence[list[str]]) -> list[Workload]:
    return [Workload(*row) for row in rows if len(row) >= 6]


def _can_have_no_pods(view: View, workload: Workload) -> bool:
    """Return whether zero pods are intended. A DaemonSet may select no node, and another rule reports stops for a backup."""
    rules = [rule for addon in view.spec.addons if addon.name == workload.addon for rule in addon.ignore]
    is_ignored = any(
        rule.covers(workload.kind, workload.namespace, workload.name) and {"spec", "spec.replicas"} & set(rule.fields)
        for rule in rules
    )
    entries = [entry for entry in view.spec.addons if entry.use and entry.name == workload.addon]
    sites = [entry for entry in entries if entry.name == workload.name]
    is_database = bool(entries) and workload.kind == "StatefulSet"  # no entry can ask for a stopped database
    # A deploy that was killed has set that count too, and so has a plan.
    is_applied = (
        bool(workload.applied_count) and not is_database and all(Application.from_entry(entry).replicas == 0 for entry in sites)
    )
    return workload.kind == "DaemonSet" or is_applied or bool(workload.hold) or is_ignored
