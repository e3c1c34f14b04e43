"""Deploys a project's database from the template `postgres`.

The database's PVC is kept, and the password is not part of any manifest set.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from sloth.addon_manager.data_loss_guard import refuse_other_major
from sloth.addon_manager.manifest_source_protocols import with_changes
from sloth.addon_manager.render_manifest_templates import DATABASE
from sloth.applications import postgres
from sloth.applications.application import DATABASE_URL
from sloth.errors import ConfigError, KubernetesError, SlothError
from sloth.kube.applying.manifests_api_types import Proposal
from sloth.kube.applying.plan_types import Change
from sloth.kube.wire import Object
from sloth.micro.route_types_and_checks import PROJECT_LABEL
from sloth.model.progress_event_types import Activity
from sloth.operations.micro.deploy_settings import TABLE
from sloth.operations.micro.deployment.broker_objects import CLAIM, NO_PRUNE_ANNOTATIONS
from sloth.operations.micro.deployment.choose_event_broker import find_missing_storage_class
from sloth.operations.micro.deployment.common_workload_objects import Home
from sloth.operations.micro.deployment.read_project_for_deploy import Release
from sloth.operations.micro.deployment.store_rollback_versions import to_restorable_manifest
from sloth.operations.micro.deployment.target_cluster import Target
from sloth.operations.micro.deployment.wait_for_pods import wait_ready

_AWAIT_PORT = """\
import socket, sys, time
while True:
    try:
        socket.create_connection((sys.argv[1], 5432), 5).close()
        break
    except OSError as error:
        print(f"waiting for {sys.argv[1]}: {error}")
        time.sleep(2)
"""


def create_database(release: Release, home: Home, *, is_exported: bool = False) -> list[Object]:
    """Return the objects of the project's own database, if it has one."""
    if (values := release.settings.own_database) is None:
        return []
    objects = postgres.render_database(home.database, home.namespace, values, home.select(home.database))
    if is_exported:
        _find_claim(objects)["metadata"]["annotations"] |= NO_PRUNE_ANNOTATIONS
    return objects


def create_database_keeping_pod(release: Release, target: Target, home: Home) -> list[Object]:
    """Return the objects of the project's own database, adjusted so that a running server does not restart needlessly."""
    objects = create_database(release, home)
    return objects and postgres.avoid_server_restart(objects, target.find("statefulsets", home.database, home.namespace))


def add_database_wait(job: Object, home: Home) -> None:
    """Let an exported migration wait for the database, which other tools create at the same time."""
    if home.database:
        command = ["python3", "-c", _AWAIT_PORT, home.database]
        gate = home.create_container("await-database", "services", command, cpu="10m", memory="32Mi")
        job["spec"]["template"]["spec"]["initContainers"] = [gate]


def plan_database(release: Release, target: Target, home: Home) -> list[dict[str, Any]]:
    """Refuse a database that cannot start, and return the plan's line for a new password. Raises SlothError."""
    if not home.database:
        return []
    _warn_of_ignored_url(release, target, home)
    is_new = postgres.lacks_password(home.database, home.namespace, target.client)
    if objects := create_database(release, home):
        refuse_other_major(objects, target.client, is_project=True)
        _require_storage(target, home, _find_claim(objects))
    elif is_new:
        summary = f"the namespace {home.namespace} has no database {home.database}: nothing was changed"
        raise KubernetesError("micro/no-secret", summary, hint=f'for one of its own, set database = "postgres" in {TABLE}')
    return [{"action": "create", "kind": "Secret", "name": home.database, "fields": [], "losses": []}] if is_new else []


def create_password(target: Target, project: str, namespace: str, database: str) -> None:
    """Create the Secret with the database's password, unless the Secret exists. Raises SlothError."""
    postgres.create_password(database, namespace, target.client, {PROJECT_LABEL: project})


def start_database(release: Release, target: Target, home: Home, proposal: Proposal, seconds: float, *, waits: bool) -> None:
    """Apply the database's part of a plan, wait for the server, and create the extensions. Raises SlothError.

    A server that does not start goes back. Without `waits`, only extensions are a reason to wait.
    """
    say, manifests = release.options.user.notify, target.client.manifests
    create_password(target, home.project, home.namespace, home.database)
    changes = [each for each in proposal.changes if each.object and _is_database_object(each.object)]
    members = {each.key: each for each in (*proposal.plan.before, *manifests.apply(with_changes(proposal, changes)))}
    if not (waits or (release.settings.own_database or {}).get("extensions")):
        return
    say(Activity(f"waiting for {home.database}"))
    try:
        wait_ready(target.client, home.project, home.namespace, [home.database], seconds=seconds, say=say)
        postgres.create_extensions(create_database(release, home), target.client)
    except (SlothError, KeyboardInterrupt):
        if reversals := _list_rollback_changes(changes):
            manifests.apply(replace(proposal, plan=replace(proposal.plan, changes=reversals, before=tuple(members.values()))))
            say(f"{home.database} goes back to the server that ran before")
        raise


def describe_kept_databases(proposal: Proposal) -> list[str]:
    """Return a line for each database whose server the plan deletes."""
    deleted = [each for each in proposal.changes if (each.action, each.entry.kind) == ("delete", "StatefulSet")]
    return [f"The PVC and the Secret {each.entry.name} stay." for each in deleted if each.live and _is_database_object(each.live)]


def _warn_of_ignored_url(release: Release, target: Target, home: Home) -> None:
    settings = release.settings
    for name in sorted({name for each in (settings, settings.migration, *settings.services.values()) for name in each.secrets}):
        if DATABASE_URL in ((target.find("secrets", name, home.namespace) or {}).get("data") or {}):
            release.options.user.warn(
                f"{DATABASE_URL} of the Secret {name} has no effect: to use it, remove `database` from {TABLE}"
            )


def _list_rollback_changes(changes: Sequence[Change]) -> tuple[Change, ...]:
    if not any(each.live and each.live.get("status", {}).get("readyReplicas") for each in changes):
        return ()
    changed = [each for each in changes if each.action == "change" and each.entry.kind != CLAIM]
    return tuple(Change("change", each.entry, object=to_restorable_manifest(each.live)) for each in changed if each.live)


def _require_storage(target: Target, home: Home, claim: Object) -> None:
    if target.find("persistentvolumeclaims", home.database, home.namespace):
        return
    missing, names = find_missing_storage_class(target, claim["spec"].get("storageClassName"))
    if missing:
        raise ConfigError(
            "micro/no-storage",
            f"{target.name} has no {missing} for the database of {home.project}: nothing was changed",
            detail=f"storage classes: {', '.join(names) or 'none'}",
            hint=f'set database = {{ class = "{names[0]}" }} in {TABLE}' if names else "sloth addons add local-path",
        )


def _find_claim(objects: Sequence[Object]) -> Object:
    return next(each for each in objects if each["kind"] == CLAIM)


def _is_database_object(item: Object) -> bool:
    return DATABASE in item["metadata"].get("labels", {})
