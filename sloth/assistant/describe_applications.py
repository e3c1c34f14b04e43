"""Lists the applications, and answers questions about applications from their existing health verdicts.

This module evaluates nothing itself.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Iterator, Sequence
from dataclasses import asdict, replace
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.deploy_history import list_deploys
from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL, parse_journal
from sloth.applications.rollback import read_database_name
from sloth.assistant.answer_type import Answer
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.fleet.list_permitted_objects import choose_namespace, list_if_permitted
from sloth.fleet.plans.identify_app_workloads import identify_app_workload
from sloth.fleet.request_scope import Scope
from sloth.health.app_observation_types import Process
from sloth.health.applications.describe_workloads import describe_process
from sloth.health.applications.verdict import Verdict
from sloth.kube.wire import Object
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.times import format_age, format_duration
from sloth.model.cron_to_systemd_calendar import find_next_run

_KINDS = ("deployments", "cronjobs", "statefulsets", "ingresses")
_MOST_DEPLOYS = 5
_COMMANDS = {
    "versions": "To deploy: `sloth app deploy {0} IMAGE`. To go back: `sloth app rollback {0}`.",
    "backups": "To back up now: `sloth backup create`. To restore: `sloth volumes restore NAMESPACE/VOLUME`.",
    "processes": "To read the logs: `sloth app logs {0}`. To restart: `sloth app restart {0}`.",
    "database": "To open the database: `sloth app psql {0}`.",
}


async def list_applications(scope: Scope) -> list[Verdict]:
    """List the applications that the user may see, with their processes and deploys, but no health verdict. Raises SlothError."""
    selected_namespace = await choose_namespace(scope.client, scope.namespace)

    async def read(kind: str, namespace: str = selected_namespace, labels: str = LABEL) -> list[Object]:
        return [item async for item in list_if_permitted(scope.client, kind, namespace, [], labels=labels)]

    journals, *lists = await asyncio.gather(read("configmaps", labels=JOURNAL_LABEL), *map(read, _KINDS))
    *_, servers, ingresses = lists
    deploys = {_identify(item, JOURNAL_LABEL): list_deploys(parse_journal(item))[::-1] for item in journals}
    workloads = [item for items in lists for item in items if identify_app_workload(item)]
    with_jobs = {item["metadata"]["namespace"] for item in workloads if item["kind"] == "CronJob"}
    jobs = [job for some in await asyncio.gather(*(read("jobs", each, "") for each in with_jobs)) for job in some]
    jobs.sort(key=lambda job: job["metadata"]["creationTimestamp"])

    def describe(name: str, namespace: str) -> Verdict:
        own = [item for item in workloads if _identify(item) == (name, namespace)]
        databases = {f"{name}-db", *(read_database_name(item["spec"].get("jobTemplate", item)) for item in own)}
        own += [item for item in servers if item["metadata"]["namespace"] == namespace and item["metadata"]["name"] in databases]
        rules = [rule for item in ingresses if _identify(item) == (name, namespace) for rule in item["spec"].get("rules", ())]
        return Verdict(
            name=name,
            namespace=namespace,
            severity="unknown",
            words="Not checked",
            domains=list(dict.fromkeys(rule["host"] for rule in rules if rule.get("host"))),
            processes=[describe_process(name, item, [job for job in jobs if _is_job_of_cron_job(job, item)]) for item in own],
            deploys=deploys.get((name, namespace), []),
        )

    return [describe(*key) for key in sorted({*map(_identify, workloads), *(key for key in deploys if deploys[key])})]


def _identify(item: Object, label: str = LABEL) -> tuple[str, str]:
    return item["metadata"]["labels"][label], item["metadata"]["namespace"]


def _is_job_of_cron_job(job: Object, cron_job: Object) -> bool:
    return bool((controller(job) or {}).get("uid") == cron_job["metadata"]["uid"])


async def describe_applications(
    scope: Scope, listed: Sequence[Verdict], topic: str, parts: Collection[str] = (), *, with_commands: bool = True
) -> Answer:
    """Describe one topic of the listed applications, with the verdict of `sloth status` if the user may read the verdict.

    `parts` holds names of roles or workloads.
    """
    reader = Reader(scope)
    judged = {(each.name, each.namespace): each for each in await reader.read_verdicts()}
    # As on the application's page, parts and deploys are read with the user's rights, and may be newer than the verdict.
    verdicts = [
        replace(judged.get((app.name, app.namespace), app), processes=app.processes, deploys=app.deploys) for app in listed
    ]
    lines = [line for verdict in verdicts for line in (*_format_topic(verdict, topic, parts), *_format_health(verdict))]
    lines += [*reader.notes, *(f"Not checked: {gap}." for gap in reader.gaps)]
    if with_commands and (commands := _COMMANDS.get("database" if topic == "processes" and "database" in parts else topic)):
        lines.append(commands.format(verdicts[0].name if len(verdicts) == 1 else "NAME"))
    return Answer(kind="applications", text="\n".join(lines), data=[asdict(verdict) for verdict in verdicts])


def select_processes(app: Verdict, parts: Collection[str]) -> list[Process]:
    """Return the processes that have one of these roles or workloads."""
    return [each for each in app.processes if each.role in parts or each.about.name in parts]


def _format_topic(app: Verdict, topic: str, parts: Collection[str]) -> Iterator[str]:
    now, is_all = datetime.now(UTC), topic in ("summary", "details")
    if is_all or topic in ("address", "certificate"):
        yield f"Address of {app.name}: {', '.join(app.urls or app.domains) or 'none'}"
    if topic == "certificate":
        end = datetime.fromtimestamp(app.certificate_expires, UTC)
        yield f"The certificate is valid until {end:%Y-%m-%d}." if app.certificate_expires else "The certificate was not read."
    if is_all or topic == "versions":
        yield f"Version of {app.name}: {app.version or 'not checked'}"
        for number, deploy in enumerate(app.deploys[: 1 if topic == "summary" else _MOST_DEPLOYS]):
            title = "Before that" if number else "Last complete deploy"
            yield f"{title}: {deploy.version}, {format_age(deploy.at, now)} ago, by {deploy.author or 'an unknown author'}"
    if is_all or topic == "processes":
        chosen = select_processes(app, parts) if parts else app.processes
        yield from [_format_process(each, now) for each in chosen] or [f"No {' or '.join(parts) or 'part'} found in {app.name}."]
    if is_all or topic == "backups":
        for claim, taken in app.backups.items():
            last = f"{format_duration(time.time() - taken)} ago" if taken else "none is known"
            yield f"Last backup of the volume {claim}: {last}"
        if not app.backups and not is_all:
            yield f"No backup of a volume of {app.name} is known." if app.at else f"The backups of {app.name} were not checked."


def _format_process(process: Process, now: datetime) -> str:
    line = f"{'Site' if process.role == 'web' else process.role.capitalize()} {process.about.name}: "
    if process.role != "job":
        return f"{line}{process.state}, version {parse_image_version(process.image)}"
    run = f"last run {format_age(process.last_run_at, now)} ago: {process.last_run}" if process.last_run else "no run is known"
    return f"{line}{run} (schedule: {process.state}{_format_next_run(process.state, now)})"


def _format_next_run(state: str, now: datetime) -> str:
    """Return the time of a job's next run in its own zone, or "" for a schedule that only Kubernetes can read."""
    schedule, _, zone = state.rpartition(" ")
    try:
        local = find_next_run(schedule, now.astimezone(ZoneInfo(zone)).replace(tzinfo=UTC).timestamp())
    except (ValueError, KeyError):
        return ""
    return f"; next run: {datetime.fromtimestamp(local, UTC):%Y-%m-%d %H:%M}" if local else ""


def _format_health(app: Verdict) -> Iterator[str]:
    checked = f" ({app.words}; checked {format_duration(time.time() - app.at)} ago)" if app.at else ""
    yield f"Health of {app.name}: {app.severity}{checked}"
    for fault in app.faults:
        yield f"  {'; '.join([fault.summary, *fault.effects])}" + (f". Next: `{fault.hint}`" if fault.hint else "")
