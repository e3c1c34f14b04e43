"""Merges the audit log, the operation log, rollouts and events into one timeline of changes."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from textwrap import shorten
from typing import Any, Literal, NamedTuple

from sloth.applications.deploy_history import list_deploys
from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL, parse_journal
from sloth.engine import operation_log
from sloth.files.data_and_cache_directories import cluster_dir, data_dir
from sloth.fleet import authorize_sloth_operations
from sloth.fleet.filter_startup_events import drop_start_warnings
from sloth.fleet.list_permitted_objects import choose_namespace, list_if_permitted
from sloth.fleet.request_scope import Scope
from sloth.kube import EVERYWHERE, AsyncClient
from sloth.kube.audit.non_api_changes import SUFFIX
from sloth.kube.audit.reading import entries, is_about, is_by
from sloth.kube.wire import Object
from sloth.kube.workloads import revisions
from sloth.kube.workloads.filter_and_format_events import get_last_seen_time
from sloth.kube.workloads.find_pod_workload import WORKLOADS, Key, format_key
from sloth.kube.workloads.object_health import Tone
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.times import when
from sloth.kube.workloads.typed_view_base import images, part, text
from sloth.model.text_formatting import pluralize
from sloth.terminal.format_time import age

MOST_CHANGES = 200  # of each source
_AUDIT_BYTES = 1 << 20  # from the end of the log
_VERBS = {"apply": "applied", "create": "created", "delete": "deleted", "patch": "changed", "replace": "changed"}
_SUBRESOURCES = {
    "attach": "attached to",
    "eviction": "evicted",
    "exec": "shell or command started",
    "portforward": "port forwarded",
    "scale": "scaled",
}
_NODE_REASONS = ("NodeReady", "NodeNotReady", "NodeSchedulable", "NodeNotSchedulable", "RemovingNode")
_FORMER_NUMBERS = "deployment.kubernetes.io/revision-history"


class _Revision(NamedTuple):
    """A ReplicaSet or ControllerRevision. Each rollback to a ReplicaSet gives it a further number."""

    created: datetime
    numbers: list[int]
    images: list[str]
    cause: str


@dataclass(frozen=True)
class Reference:
    """A reference to an object. `kind` has the form `deployments.apps`."""

    kind: str
    namespace: str
    name: str


@dataclass(frozen=True, kw_only=True)
class Change:
    """An entry of the timeline. `run` is a run's ID, `plan` is a plan's digest, and `revision` is a rollout's number."""

    at: datetime
    source: Literal["audit", "run", "journal", "rollout", "event"]
    tone: Tone = "neutral"
    subject: str = ""
    summary: str
    by: str = ""
    about: Reference | None = None
    run: str = ""
    plan: str = ""
    revision: int = 0


def build_reference(key: Key) -> Reference:
    return Reference(*key)


async def read_changes(scope: Scope) -> list[Change]:
    """List the changes that the user may see, newest first, limited to the scope's namespace if it has one. Raises SlothError."""
    namespace = await choose_namespace(scope.client, scope.namespace)
    found = await read_rollouts_and_events(scope.client, namespace) + await read_deploys(scope.client, namespace)
    found += await read_audit_changes(scope)
    if await can_list_runs(scope):
        found += await asyncio.to_thread(read_operation_log, scope, ())
    return choose_newest(found, None)


async def read_audit_changes(scope: Scope) -> list[Change]:
    """List the changes in the audit log. Users without permission for the audit log see only their own entries."""
    everybody = await authorize_sloth_operations.is_allowed(scope.actor, scope.client, "list", "audit")
    calls = (
        each
        for each in entries(data_dir(scope.options.state_dir) / "audit", last_bytes=_AUDIT_BYTES)
        if is_about(each, scope.cluster.name, scope.client.connection)
        and (everybody or is_by(each, scope.actor.name))
        and scope.namespace in ("", EVERYWHERE, each.get("namespace"))
    )
    return await asyncio.to_thread(choose_newest, _describe_audit_calls(calls))


async def can_list_runs(scope: Scope) -> bool:
    is_whole = scope.cluster.source == "record" and scope.namespace in ("", EVERYWHERE)
    return is_whole and await authorize_sloth_operations.is_allowed(scope.actor, scope.client, "list", "runs")


def read_operation_log(scope: Scope, known: Sequence[tuple[datetime, datetime | None]]) -> list[Change]:
    """List the command-line runs in the operation log, except runs that began within one of the `known` time ranges."""
    return choose_newest(_describe_operation_log(cluster_dir(data_dir(scope.options.state_dir), scope.cluster.name), known))


def choose_newest(changes: Iterable[Change], most: int | None = MOST_CHANGES) -> list[Change]:
    return sorted(changes, key=lambda each: each.at, reverse=True)[:most]


async def read_rollouts_and_events(client: AsyncClient, namespace: str) -> list[Change]:
    kept: dict[Key, list[_Revision]] = defaultdict(list)
    for kind in ("replicasets", "controllerrevisions"):
        async for item in list_if_permitted(client, kind, namespace, []):
            meta, owner = item["metadata"], controller(item) or {}
            if owner.get("kind") in WORKLOADS and (at := when(meta.get("creationTimestamp"))):
                notes, template = part(meta, "annotations"), part(part(part(item, "data") or item, "spec"), "template")
                number = str(item.get("revision") or notes.get(revisions.REVISION_ANNOTATION))
                numbers = [int(each) for each in (*text(notes, _FORMER_NUMBERS).split(","), number) if each.isdecimal()]
                revision = _Revision(at, numbers or [0], images(part(template, "spec")), text(notes, revisions.CAUSE))
                kept[Key(WORKLOADS[owner["kind"]], meta["namespace"], owner["name"])].append(revision)
    events = [each async for each in list_if_permitted(client, "events", namespace, [], "type=Warning")]
    events = await drop_start_warnings(client, events)
    if namespace == EVERYWHERE:
        events += [
            each async for each in list_if_permitted(client, "events", namespace, [], "type=Normal,involvedObject.kind=Node")
        ]
    rollouts = (change for key, history in kept.items() for change in _describe_rollouts(key, sorted(history)))
    return [*choose_newest(rollouts), *choose_newest(await _describe_events(client, events))]


async def read_deploys(client: AsyncClient, namespace: str) -> list[Change]:
    """List the deploys of the applications whose journals the user may read. Raises SlothError."""
    journals = list_if_permitted(client, "configmaps", namespace, [], labels=JOURNAL_LABEL)
    return choose_newest([change async for item in journals for change in _describe_deploys(item)])


def _describe_deploys(item: Object) -> Iterator[Change]:
    """Describe the deploys and rollbacks in an application's journal."""
    name, deploys = item["metadata"]["labels"][JOURNAL_LABEL], list_deploys(parse_journal(item))
    about = Reference("deployments.apps", item["metadata"]["namespace"], name)
    for before, deploy in zip([None, *deploys], deploys, strict=False):
        if at := when(deploy.at):
            versions = f"{before.version} → {deploy.version}" if before and before.version != deploy.version else deploy.version
            subject, summary = f"Application {name}", f"deployed {versions}"
            yield Change(at=at, source="rollout", tone="good", subject=subject, summary=summary, by=deploy.author, about=about)


def _describe_rollouts(key: Key, history: list[_Revision]) -> Iterator[Change]:
    """Yield a change for each revision. Kubernetes keeps no time for a rollback, which creates nothing; the audit log has it."""
    by_number = {number: revision.images for revision in history for number in revision.numbers}
    for at, numbers, now, cause in history:
        pairs, number = zip(by_number.get(numbers[0] - 1, ()), now, strict=False), numbers[-1]
        changed = dict.fromkeys(_describe_image_change(old, new) for old, new in pairs if old != new)
        summary = f"image {', '.join(changed)}" if changed else "created" if numbers[0] == 1 else "new revision"
        summary += f": {cause}" if cause else ""
        yield Change(
            at=at,
            source="rollout",
            tone="good",
            subject=format_key(key),
            summary=summary,
            about=build_reference(key),
            revision=number,
        )


def _describe_image_change(old: str, new: str) -> str:
    (repository, _, old_tag), (other, _, new_tag) = old.rpartition(":"), new.rpartition(":")
    return f"{old_tag[:24]} → {new_tag[:24]}" if repository and repository == other else f"{old} → {new}"


async def _describe_events(client: AsyncClient, events: list[Object]) -> list[Change]:
    """Return the latest event of each object and reason as a change."""
    kinds = {(each.group, each.kind): each.full_name for each in await client.resources(fresh=False)} if events else {}
    latest: dict[tuple[Key, str], Change] = {}
    for event in events:
        about, at = part(event, "involvedObject"), when(get_last_seen_time(event))
        kind = kinds.get((text(about, "apiVersion").rpartition("/")[0], text(about, "kind")), "")
        key, reason = Key(kind, text(about, "namespace"), text(about, "name")), text(event, "reason")
        notable = event.get("type") == "Warning" or reason in _NODE_REASONS
        if at and notable and ((key, reason) not in latest or latest[key, reason].at < at):
            count = part(event, "series").get("count") or event.get("count") or 1
            latest[key, reason] = Change(
                at=at,
                source="event",
                tone="warning" if event.get("type") == "Warning" else "neutral",
                subject=format_key(key),
                summary=(shorten(text(event, "message")[:1000], 140, placeholder="…").lstrip("…") or reason)
                + (f" ({count} times)" if count > 1 else ""),
                about=build_reference(key) if kind and key.name else None,
            )
    return list(latest.values())


def _describe_audit_calls(calls: Iterable[dict[str, Any]]) -> Iterator[Change]:
    """Group audited API calls into changes. The calls of one plan form one change, as do repeated calls within a minute."""
    groups: dict[tuple[object, ...], list[dict[str, Any]]] = defaultdict(list)
    for call in calls:
        if call.get("probe"):
            continue
        # Runs have entries of their own, and sloth's other kinds are not in the cluster.
        if not call.get("dry_run") and call.get("kind") and not text(call, "kind").endswith(SUFFIX) and when(call.get("at")):
            what = call.get("plan") or tuple(call.get(each) for each in ("verb", "kind", "namespace", "name", "subresource"))
            groups[call.get("by"), what, call["at"][:16]].append(call)
    for group in groups.values():
        last = {Key(each["kind"], text(each, "namespace"), text(each, "name")): each for each in group}
        # A plan keeps its history in ConfigMaps: NAME.apply-NUMBER, and NAME.
        sets = {key.name.partition(".apply-")[0] for key in last if ".apply-" in key.name}
        keys = [key for key in last if key.kind != "configmaps" or key.name.partition(".apply-")[0] not in sets] or [*last]
        call, failed = last[keys[0]], any(part(last[key], "result").get("ok") is False for key in keys)
        verb = _SUBRESOURCES.get(text(call, "subresource")) or _VERBS.get(text(call, "verb"), text(call, "verb"))
        more = f", with {pluralize(len(keys) - 1, 'more object')}" if len(keys) > 1 else ""
        yield Change(
            at=datetime.fromisoformat(group[-1]["at"]),
            source="audit",
            tone="bad" if failed else "neutral",
            subject=format_key(keys[0]),
            summary=f"{verb}{more}: failed" if failed else f"{verb}{more}",
            by=text(call, "by"),
            about=build_reference(keys[0]) if keys[0].name and verb not in ("deleted", "evicted") else None,
            plan=text(call, "plan"),
        )


def _describe_operation_log(folder: Path, known: Sequence[tuple[datetime, datetime | None]]) -> Iterator[Change]:
    lines: dict[str, list[dict[str, Any]]] = defaultdict(list)
    for line in operation_log.read_operation_log(folder / "journal.jsonl"):
        lines[text(line, "run")].append(line)
    for first, *rest in lines.values():
        if first.get("kind") != "run" or not rest:
            continue
        at, outcome = datetime.fromtimestamp(first["at"], UTC), text(rest[-1], "outcome")
        if any(start <= at <= (end or at) + timedelta(seconds=1) for start, end in known):
            continue
        took, steps = age(int(rest[-1]["at"] - first["at"])), sum(bool(each.get("changed")) for each in rest)
        tone: Tone = "good" if outcome == "ok" else "bad" if outcome else "neutral"
        ended = f"succeeded after {took}, {pluralize(steps, 'change')}" if outcome == "ok" else f"failed after {took}: {outcome}"
        summary = ended if outcome else "is running, or was interrupted"
        yield Change(at=at, source="journal", tone=tone, subject=f"sloth {first['verb']}", summary=summary)
