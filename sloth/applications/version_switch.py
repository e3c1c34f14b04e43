"""Switches an application to another version. Deploys, rollbacks, failures and interruptions all use this code."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.definition import parse_image_version
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application
from sloth.applications.await_and_diagnose_rollout import await_rollouts
from sloth.applications.deploy_errors import Failures
from sloth.applications.deploy_lock_and_history_store import Journal, read_journal, update_journal
from sloth.applications.deployed_revision_configmap import (
    AT,
    AUTHOR,
    UNSTORED,
    find_marker_data,
    read_configuration,
    read_deployed_image,
    read_marker,
    without_configuration,
)
from sloth.applications.fill_secrets_from_cluster import digest_replaced_secrets
from sloth.applications.find_workloads_and_pods import (
    find_web_deployment,
    get_container,
    has_recreate_strategy,
    list_application_objects,
)
from sloth.applications.front_page_check import FrontPage
from sloth.applications.image_pull import Build, identify_version
from sloth.applications.postgres import CONTAINER as SERVER_CONTAINER
from sloth.applications.postgres import create_extensions, find_database_server, is_database_object
from sloth.applications.predict_downtime_and_data_loss import report_unpersisted_volumes
from sloth.applications.pull_and_inspect_image import add_image_volumes, pull_image
from sloth.applications.render import PART_OF
from sloth.applications.run_migration_job import JobRunner
from sloth.applications.saved_logs import read_last_lines
from sloth.applications.stop_unshared_volume_users import pause_jobs, resume_jobs, stop_pods
from sloth.applications.switch_database_replication import Replicas
from sloth.errors import ConnectError, Interrupted, KubernetesError, ManyErrors, SlothError, flat
from sloth.kube.response_cache import cache_reads, end_snapshot, read_ahead
from sloth.model.addon_settings import ServiceWait
from sloth.model.identify_change_author import find_author
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import FailedDeploy
from sloth.model.secret import mask
from sloth.model.text_formatting import format_age
from sloth.model.write_after_interrupt import allow_after_interrupt

if TYPE_CHECKING:
    from sloth.kube import Client

_FIRST_KINDS = ("Secret", "PersistentVolumeClaim", "NetworkPolicy")  # applied before any pod starts
_KEPT_DEPLOYS = 10
_KEPT_DIGESTS = 2000


@dataclass(frozen=True, kw_only=True)
class Version:
    """The objects of one version of an application, and the functions that apply the objects."""

    title: str
    objects: Sequence[Object]
    apply_some: Callable[[Sequence[Object]], object]  # writes only the given objects, and deletes nothing
    apply_all: Callable[[], object]  # writes all objects including the marker, which completes the deploy
    migration: Object | None = None
    stops: bool = False  # whether all pods stop first even though the version stays the same
    stores_revision: bool = True


def runs_other_version(app: Application, objects: Sequence[Object], client: Client) -> bool:
    """Return whether a Deployment in the cluster has another build or other secrets than these objects. Raises ApiError."""
    wanted = {name_of(item): identify_version(item) for item in objects if item["kind"] == "Deployment"}
    live = [
        item
        for item in list_application_objects(app, client, "deployments")
        if name_of(item) in wanted or item["spec"]["replicas"]
    ]
    return any(identify_version(item) != wanted.get(name_of(item), wanted.get(app.name)) for item in live)


class Switch:
    """Switches an application from one version to another. The caller holds the application's lock."""

    def __init__(self, app: Application, client: Client, say: Say, *, is_from_spec: bool = False, key: str = "") -> None:
        """Prepare a switch. `key` is the cluster's key for digests, which a caller that changes secrets must pass."""
        self._app, self._client, self._say, self._key = app, client, say, key
        self._failures = Failures(app, client, is_from_spec)
        self._migrator = JobRunner(client, app.step_seconds, say, self._failures.explain_migration)
        self._stopped_at: float | None = None
        self._has_begun = False
        self._is_noted = False  # in the journal, as unfinished
        self._previous_log: tuple[str, ...] = ()
        self.failure: FailedDeploy | None = None  # set when `run` has failed
        self.is_rolled_back = False
        self.deployed = read_marker(app, client)  # as it was before the switch

    def pull(self, objects: Sequence[Object], *, again: bool = False, wait: ServiceWait | None = None) -> Build:
        """Have a node pull the image of the site among these objects. `wait` names the nodes' BusyBox. Raises SlothError."""
        web = find_web_deployment(self._app.name, objects)
        build = pull_image(web, self._client, self._failures, self._say, again=again) if web else Build()
        return add_image_volumes(build, web, wait.image, self._failures, self._say) if web and wait else build

    def pull_database(self, server: Object) -> str:
        """Have a node pull the image of a database server. Return the digest, or "" for a loaded image. Raises SlothError."""
        build = pull_image(server, self._client, self._failures, self._say, container=SERVER_CONTAINER)
        return build.find_digest(get_container(server, SERVER_CONTAINER)["image"])

    def run(self, title: str, prepare: Callable[[], Version | None], find_last_good: Callable[[], Version | None]) -> None:
        """Switch to the version that `prepare` pulls and returns, if any. Raises SlothError, ManyErrors.

        After a failure or an interruption, the same steps lead back to the last good version.
        """
        try:
            if version := prepare():
                front_page = FrontPage(version.objects, self._client, self._failures, self._say)
                if self.deployed:
                    front_page.probe_old_version()
                self._record_start(version)
                self._start(version, verify=front_page.verify_new_version)
                report_unpersisted_volumes(self._app.name, version.objects, self._say)
        except (SlothError, ManyErrors) as errors:
            with allow_after_interrupt():  # one Ctrl-C must not leave the site stopped
                self._recover(title, flat([errors])[0], find_last_good)
            raise

    def restart(self) -> None:
        """Replace the pods of the site and then those of the workers, in the same version. Raises SlothError."""
        app = self._app
        if read_journal(app, self._client).unfinished:
            summary = f"the last deploy of {app.name} has not finished, so its pods may have different versions"
            raise KubernetesError("addons/not-ready", summary, hint=f"sloth app rollback {app.name} --dry-run")
        names = [name_of(item) for item in list_application_objects(app, self._client, "deployments")]
        for group in ([app.name], [name for name in names if name != app.name]):
            for name in group:
                self._client.rollout.restart("deployments", name, app.namespace)
            self._await_rollouts(group)

    @cache_reads()
    def _record_start(self, version: Version) -> None:
        """Record the switch in the journal before its first change, so that a later run can detect a killed process."""
        app, client = self._app, self._client
        read_ahead(partial(list_application_objects, app, client, "deployments"), partial(self._failures.redact, ""))
        replaced = digest_replaced_secrets(version.objects, client, self._key) if self._key else []
        log = read_last_lines(app, client, self._failures.redact) if runs_other_version(app, version.objects, client) else ()
        web = find_web_deployment(app.name, version.objects)

        def note(journal: Journal) -> Journal:
            return replace(
                journal,
                unfinished=get_container(web)["image"] if web else "",
                replaced_secrets=tuple(dict.fromkeys([*journal.replaced_secrets, *replaced]))[-_KEPT_DIGESTS:],
            )

        self._previous_log = log
        self._has_begun = True
        if web and self.deployed:
            update_journal(app, client, note)
            self._is_noted = True

    def _start(self, version: Version, *, is_going_back: bool = False, verify: Callable[[], None] = lambda: None) -> None:
        """Deploy the version: stop the pods if the volume is unshared, migrate, start the site, then workers and jobs."""
        end_snapshot()
        app, client, objects = self._app, self._client, version.objects
        server = find_database_server(objects)
        data = [item for item in objects if item["kind"] in _FIRST_KINDS or (server and is_database_object(item))]
        if server:
            replicas = Replicas(client, app.namespace, name_of(server), self._say, app.step_seconds)
            replicas.deploy(server, partial(self._apply, version, data), partial(self._await_rollouts, [name_of(server)]))
        else:
            self._roll_out(version, data)
        if not is_going_back:
            create_extensions(data, client)
        is_alone = has_recreate_strategy(objects)
        if is_alone and (version.stops or version.migration or runs_other_version(app, objects, client)):
            pause_jobs(app, client, self._say)
            if self._stopped_at is None and any(
                item["spec"]["replicas"] for item in list_application_objects(app, client, "deployments")
            ):
                self._stopped_at = time.monotonic()
            stop_pods(app, client, self._say, is_rejected=is_going_back)
        self._migrate(version.migration, is_alone=is_alone or self._stopped_at is not None)
        processes = [item for item in objects if item["kind"] == "Deployment"]
        self._roll_out(version, [item for item in processes if name_of(item) == app.name])
        self._roll_out(version, [item for item in processes if name_of(item) != app.name])
        verify()
        update_journal(app, client)
        with allow_after_interrupt():  # all pods are ready, so finishing is faster than going back
            version.apply_all()
            try:
                resume_jobs(app, client, objects)
                if processes:
                    update_journal(
                        app, client, _clear_unfinished if is_going_back else lambda journal: self._end(journal, version)
                    )
            except SlothError as error:  # the version is complete, and must not be undone
                self._say(
                    f"{app.name} runs version {version.title}, but the deploy is still marked as unfinished, "
                    f"and scheduled jobs may be paused ({error.summary}): run the same command again"
                )

    def _apply(self, version: Version, objects: Sequence[Object]) -> None:
        update_journal(self._app, self._client)  # stops here if another deploy has taken the lock
        version.apply_some(objects)

    def _roll_out(self, version: Version, objects: Sequence[Object]) -> None:
        if not objects:
            return
        self._apply(version, objects)
        if has_recreate_strategy(objects):  # if `ignore` lists the replica count, applying does not undo `stop_pods`
            wanted = {name_of(item): item["spec"].get("replicas", 1) for item in objects}
            for item in list_application_objects(self._app, self._client, "deployments"):
                if not item["spec"]["replicas"] and (count := wanted.get(name_of(item))):
                    self._client.patch("deployments", name_of(item), {"spec": {"replicas": count}}, self._app.namespace)
        self._await_rollouts([name_of(item) for item in objects if item["kind"] == "Deployment"])

    def _await_rollouts(self, names: Sequence[str]) -> None:
        if not names:
            return
        app, say, labels = self._app, self._say, f"{PART_OF}={self._app.name}"
        say(Activity(f"waiting for {', '.join(names)}"))
        problems = await_rollouts(
            self._client, app.namespace, labels, names, seconds=app.step_seconds, say=say, judges_status=not app.timeout
        )
        if problems:
            raise self._failures.explain_rollout(problems)

    def _migrate(self, job: Object | None, *, is_alone: bool) -> None:
        migrator = self._migrator
        earlier = find_migration(self._app, self._client)
        if earlier and (job or is_alone or not migrator.is_running(earlier)):
            migrator.delete(migrator.await_earlier_job(earlier))
        if not job:
            return
        try:
            migrator.run(job)
        finally:
            # Nothing else deletes this Job. A Job that cannot start must not start later, when nobody watches it.
            with allow_after_interrupt(), suppress(SlothError):
                if (live := find_migration(self._app, self._client)) and not migrator.is_running(live):
                    migrator.delete(live)

    def _end(self, journal: Journal, version: Version) -> Journal:
        if self._is_noted and not journal.unfinished:  # an attempt with a lost response has ended the deploy
            return journal
        data = find_marker_data(self._app.name, version.objects)
        deploys, now = list(journal.deploys), int(self._client.transport.read_clock())
        origin = {AUTHOR: self._client.connection.author or find_author(), AT: datetime.fromtimestamp(now, UTC).isoformat()}
        if not version.stores_revision:
            origin[UNSTORED] = "true"
        for deploy, notes in ((without_configuration(self.deployed), {}), (without_configuration(data), origin)):
            if read_deployed_image(deploy) and deploy not in map(without_configuration, deploys[-1:]):
                deploys.append(deploy | notes)
        configuration = read_configuration(data)
        return replace(
            journal,
            unfinished="",
            deploys=tuple(deploys[-_KEPT_DEPLOYS:]),
            written_image=configuration.application.image if configuration else "",
            finished_at=now,
            failure=None,
            previous_log=self._previous_log or journal.previous_log,
        )

    def _recover(self, title: str, error: SlothError, find_last_good: Callable[[], Version | None]) -> None:
        """Roll back after a failure, and add the result and the duration of the outage to `error` and to `failure`."""
        try:
            result, is_back = self._restore_last_good(error, find_last_good) if self._has_begun else ("no pod was changed", True)
        except (SlothError, ManyErrors) as second:
            result, is_back = f"the earlier version has not come back: {flat([second])[0].summary}", False
        seconds = 0 if self._stopped_at is None else max(1, round(time.monotonic() - self._stopped_at))
        if not isinstance(error, Interrupted):
            self.is_rolled_back = self._has_begun and is_back
            self.failure = FailedDeploy(
                version=title,
                at=int(self._client.transport.read_clock()),
                summary=mask(error.summary),
                down_seconds=seconds,
                is_still_down=bool(seconds) and not is_back,
            )
        outage = f"it was down for {format_age(seconds)}" if seconds and is_back else ""
        error.detail = "\n".join(filter(None, [error.detail, result, outage]))

    def _restore_last_good(self, error: SlothError, find_last_good: Callable[[], Version | None]) -> tuple[str, bool]:
        """Restore the last good version. Return the result as a sentence, and whether that version now runs."""
        app, client = self._app, self._client
        version = find_last_good()
        if version is None:
            return "", False
        if app.image:
            with suppress(KubernetesError, ConnectError):  # the way back matters more than the log
                log = (*read_last_lines(app, client, self._failures.redact, other_than=version.objects), error.summary)
                update_journal(app, client, lambda journal: replace(journal, failed_log=(*log, *error.detail.splitlines())))
        migration = find_migration(app, client)
        is_late = migration and not isinstance(error, Interrupted) and self._migrator.is_running(migration)
        if is_late and (self._stopped_at is not None or has_recreate_strategy(version.objects)):
            error.hint = f"sloth app rollback {app.name} --dry-run"
            return f"{app.name} stays stopped while the migration has its volume", False
        self._say(Activity(f"going back to version {version.title}"))
        self._start(version, is_going_back=True)
        return f"{app.name} runs as before, in version {version.title} with its variables and secrets", True


def _clear_unfinished(journal: Journal) -> Journal:
    return replace(journal, unfinished="")


def find_migration(app: Application, client: Client) -> Object | None:
    """Return the application's migration Job, if the cluster has one. Raises ApiError."""
    return next((job for job in list_application_objects(app, client, "jobs") if name_of(job) == f"{app.name}-migration"), None)


def read_version_name(name: str, objects: Sequence[Object], default: str = "") -> str:
    """Return the version name that the marker among these objects records, or else `default`."""
    deployed = read_deployed_image(find_marker_data(name, objects))
    return parse_image_version(deployed[0]) if deployed else default
