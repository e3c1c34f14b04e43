"""Finishes the restore of PostgreSQL databases: each replays its WAL in its own pod, and must then accept connections."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications.await_and_diagnose_rollout import Problem, diagnose_pod, read_log
from sloth.applications.postgres import is_replicated, read_scripts
from sloth.applications.switch_database_replication import Replicas
from sloth.backup.legacy_formats import are_database_scripts_outdated
from sloth.backup.wal.record_point_in_time_restores import with_rewinds
from sloth.backup.wal.recovery_target import format_recovery_target, parse_recovery_target
from sloth.cluster.volume_restore.request_and_result_types import ClaimResult, Object
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, flat
from sloth.kube import Client
from sloth.kube.object_readiness import health
from sloth.kube.threads import sleep
from sloth.kube.workloads.object_health import list_container_statuses
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.phase_and_request_types import PhaseRun, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched
from sloth.phases.discovery import connect_phases
from sloth.phases.find_control_plane_node import build_api_request
from sloth.phases.restart_pods_using_pvc import restart_pods

if TYPE_CHECKING:
    from sloth.runtime.run_context import RunContext

Say = Callable[[str], None]
_MAX_SECONDS_STALLED = 900.0  # seconds without progress; the pod itself waits up to ten minutes for a WAL batch
_MAX_STUCK = 180.0  # seconds in a state such as ImagePullBackOff
_MAX_RESTARTS = 2
_COPY_SECONDS = 4 * 3600.0  # for the operator to copy a restored database; a pod that fails ends the wait earlier
_PROGRESS = re.compile(r"sloth: (replaying WAL batch \d+ of \d+)")
_ENDED_EARLY = re.compile(r"sloth: the WAL is damaged or incomplete; (?:restore with --at (\d{4}-\d\d-\d\dT[\d:.]{15}Z))?")


def finish_database_restores(
    context: RunContext, results: Sequence[ClaimResult], *, is_drill: bool = False, overwrites: bool = False
) -> list[SlothError]:
    """Complete the restore of the databases among `results`, and wait until the databases accept connections.

    A restore drill does not wait, and runs each database on one server. With `overwrites`, a restore into the empty PVC of a
    replicated database replaces the replicas even if they work. Errors are returned instead of raised. Raises Interrupted.
    """
    phase = _FinishDatabases([result for result in results if result.is_database and result.is_restored], is_drill, overwrites)
    if not phase.databases:
        return []
    try:
        context.attempt([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
    except (Interrupted, KeyboardInterrupt):
        if not phase.awaited:
            raise
        summary = f"the data is restored, and database {phase.awaited} finishes its start without sloth"
        stopped = Interrupted("run/interrupted", summary, hint=_format_logs_command(phase.awaited))
        stopped.keeps_hint = True  # the same command would restore the data once more
        raise stopped from None
    except (SlothError, ManyErrors) as error:
        return [*phase.errors, *flat([error])]
    return phase.errors


@dataclass
class _FinishDatabases:
    databases: Sequence[ClaimResult]
    is_drill: bool
    overwrites: bool
    awaited: str = ""
    errors: list[SlothError] = field(default_factory=list)
    title: str = "Start databases"

    def run(self, cluster: Cluster) -> PhaseRun:
        now = int(time.time())
        rewinds = {result.claim: replace(result.rewind, finished=now) if result.rewind else None for result in self.databases}
        change = partial(with_rewinds, changes=rewinds)
        if change(cluster.record) != cluster.record:
            cluster = replace(cluster, record=(yield UpdateRecord(change=change)))
        for result in self.databases:
            if result.has_wal:
                yield build_api_request(
                    f"check the scripts of database {result.claim}", None, cluster, partial(_update_scripts, result)
                )
        for result in self.databases:
            if self.is_drill:
                yield build_api_request(
                    f"run database {result.claim} as a single instance", None, cluster, partial(_run_without_replicas, result)
                )
                continue
            self.awaited = result.claim
            if error := (
                yield build_api_request(
                    f"wait for database {result.claim}", None, cluster, partial(self._start, result), changes=False
                )
            ):
                self.errors.append(error)
        return cluster

    def _start(self, result: ClaimResult, client: Client, say: Say) -> SlothError | None:
        replicas = _find_replicas(result, client, say)
        if replicas is None:
            return _await_database(result, client, say)
        self.awaited = ""  # without sloth, the replicas would keep their former data
        if error := _await_database(result, client, say, is_started=lambda: bool(replicas.read_state())):
            return error
        try:
            replicas.finish_restore(overwrites=self.overwrites or result.action == "replaced")
        except KubernetesError as failure:
            return failure
        return None


def _find_replicas(result: ClaimResult, client: Client, say: Say) -> Replicas | None:
    server = _find_database_object(client, "statefulsets", result.claim)
    if not (server and is_replicated(dict(server)) and server["spec"].get("replicas")):
        return None
    namespace, _, name = result.claim.partition("/")
    return Replicas(client, namespace, name, say, stretched(_COPY_SECONDS))


def _run_without_replicas(result: ClaimResult, client: Client, say: Say) -> bool:
    """Run a replicated database on one server, because a restore drill has only one node.

    Returns whether the database had replicas.
    """
    if replicas := _find_replicas(result, client, say):
        replicas.start_single_server()
    return bool(replicas)


def _find_database_object(client: Client, kind: str, claim: str) -> Object | None:
    """Return the object of this kind that the `postgres` template created for a database, or None if not found.

    The object has the same name as the database's PVC.
    """
    namespace, _, name = claim.partition("/")
    (found,) = client.look_up([(client.resource(kind), namespace, name)])
    return found if found and (found["metadata"].get("labels") or {}).get(DATABASE) == name else None


def _update_scripts(result: ClaimResult, client: Client, say: Say) -> bool:
    """Update a database's scripts if the restored backup has brought back scripts that cannot replay the WAL."""
    scripts = _find_database_object(client, "configmaps", result.claim)
    if scripts is None or not are_database_scripts_outdated(scripts.get("data") or ()):
        return False
    say(f"database {result.claim} gets the scripts of this sloth, which its replay needs")
    client.patch("configmaps", scripts["metadata"]["name"], {"data": read_scripts()}, scripts["metadata"]["namespace"])
    restart_pods(result.as_volume(), client, but_pending=True)
    return True


def _await_database(
    result: ClaimResult, client: Client, say: Say, is_started: Callable[[], bool] | None = None
) -> KubernetesError | None:
    """Wait until the database accepts connections, for as long as the database makes progress.

    Returns an error if the database crashes or stalls.
    """
    claim = result.claim
    namespace, _, name = claim.partition("/")
    server = _find_database_object(client, "statefulsets", claim)
    if server is None:
        return None
    if server["spec"].get("replicas") == 0:
        say(f"database {claim} is scaled to 0, so it finishes the restore only at its next start")
        return None
    say(Activity(f"waiting until database {claim} accepts connections"))
    progressed = unstuck = time.monotonic()
    first_restarts: dict[str, int] = {}
    shown = last_replayed = ""
    while True:
        (pod,) = client.look_up([(client.resource("pods"), namespace, f"{name}-0")])
        if (
            is_started()
            if is_started
            else pod and health(pod).word == "Current" and _accepts_connections(client, namespace, name)
        ):
            return None
        problem = diagnose_pod(name, pod) if pod else Problem(name, "its pod does not exist")
        lines = read_log(client, namespace, problem.pod, "") if pod else []
        now = time.monotonic()
        replayed = next((line for line in reversed(lines) if "restored log file" in line), last_replayed)
        progressed, last_replayed = (progressed if replayed == last_replayed else now), replayed
        unstuck = unstuck if problem.stuck else now
        if (progress := [shown, *_PROGRESS.findall("\n".join(lines))][-1]) != shown:
            say(Activity(f"database {claim}: {progress}"))
            shown = progress
        restarts = sum(each.get("restartCount", 0) for each in list_container_statuses(pod or {}))
        restarts -= first_restarts.setdefault(pod["metadata"]["uid"] if pod else "", restarts)
        has_crashed = problem.crashed and restarts >= _MAX_RESTARTS
        if has_crashed or now - unstuck > stretched(_MAX_STUCK) or now - progressed > stretched(_MAX_SECONDS_STALLED):
            return _explain_failure(result, "\n".join([problem.text, *lines]))
        sleep(1.0)


def _explain_failure(result: ClaimResult, log: str) -> KubernetesError:
    """Build the error for a database that does not start.

    If the database's WAL ends early, the hint is a command that restores as much data as possible.
    """
    summary = f"database {result.claim} has its data back, but does not accept connections"
    hint = _format_logs_command(result.claim)
    if ended := _ENDED_EARLY.search(log):
        reached = parse_recovery_target(ended[1]) if ended[1] else 0
        if reached < result.wal_since:
            end, option = f"backup {result.backup}", f"--backup {result.backup}"
        else:  # the last commit can be a fraction of a second later than the end that the archive records
            end = ended[1] if reached <= result.taken else format_recovery_target(result.taken)
            option = f"--at {end}"
        summary = f"database {result.claim} does not start, because its WAL is damaged or incomplete after {end}"
        hint = f"sloth volumes restore {result.claim} {option}"
    return KubernetesError("volumes/database-not-ready", summary, detail=log, hint=hint)


def _accepts_connections(client: Client, namespace: str, name: str) -> bool:
    """Return whether PostgreSQL accepts connections, according to `pg_isready`.

    The pod's status is not enough, because after a restore of etcd it can still be the status from the backup.
    """
    with suppress(SlothError), mark_as_probes():
        return client.exec(f"{name}-0", ["pg_isready", "--quiet"], namespace).code == 0
    return False


def _format_logs_command(claim: str) -> str:
    namespace, _, name = claim.partition("/")
    return f"sloth kube logs statefulset/{name} --namespace {namespace}"
