"""What sloth does on its own account: addons, charts, tenants and `reconcile`. The machines are toys."""

import json
import re
from functools import partial

from sloth.kube import threads
from tests.assistant.repository import Repository, connect, run_commands_on_toys, write_spec
from tests.kube.addons.toy import AddonWorld
from tests.search.objects.changes import patched
from tests.search.objects.judge import Said
from tests.search.objects.ways.way import any_change, can_be_undo, deletes, insist, make_object, way


def create_world(trial):
    patch, cluster, clock = trial.monkeypatch, trial.cluster, threads.time
    trial.world = AddonWorld(trial.folder, workers=0).install(patch)
    connect(patch, cluster.connection.server, cluster.folder, cluster.token)
    patch.setattr(threads, "time", clock)  # deletions wait for real controllers
    for limit in ("WARN_TIMEOUT", "FAIL_TIMEOUT"):
        patch.setattr(f"sloth.addon_manager.installer.{limit}", 0.0)
    patch.setattr("sloth.addon_manager.installer.await_object", lambda *_, **__: None)  # no pod becomes ready


def specify_folder(trial, item):
    trial.write(item)
    trial.world.addons(json.dumps([{"name": trial.namespace, "path": "manifests", "namespace": trial.namespace}]))


def specify_chart(trial, item, version="1.0.0"):
    trial.write_chart(item, version)
    trial.world.addons(json.dumps([{"name": trial.namespace, "chart": "chart", "namespace": trial.namespace}]))


def create_cluster(trial, specify, item):
    create_world(trial)
    trial.world.served(trial.cluster, trial.monkeypatch)
    specify(trial, item)
    trial.sloth("up", "--yes", check=True)


def install(specify, trial):
    """Install the addon. It takes over nobody's objects, so another maker writes them afterwards."""
    create_cluster(trial, specify, trial.change.before)
    if trial.maker != "sloth":
        make_object(trial)


def install_two_versions(trial):
    create_cluster(trial, specify_chart, trial.change.after)
    specify_chart(trial, trial.change.before, "2.0.0")
    list(insist(trial, "unasked", "up"))
    trial.transcript = ""


@way(any_change, "remove_key", prepare=partial(install, specify_folder))
def addon_up(trial):
    specify_folder(trial, trial.change.after)
    yield Said("preview", trial.sloth("plan").output)
    yield from insist(trial, "unasked", "up")


@way(any_change, "remove_key", prepare=partial(install, specify_chart))
def chart_apply(trial):
    specify_chart(trial, trial.change.after)
    yield Said("preview", trial.sloth("addons", "plan").output)
    yield from insist(trial, "unasked", "addons", "apply")


def specify_hook(trial, item, version="1.0.0"):
    """Make the object a hook, which Helm deletes and creates again at each upgrade."""
    hook = item and patched(item, {"metadata": {"annotations": {"helm.sh/hook": "pre-install,pre-upgrade"}}})
    specify_chart(trial, hook, version)


def can_be_hook(change):
    return change.before["kind"] in ("Secret", "ConfigMap", "PersistentVolumeClaim", "StatefulSet", "Database")


@way(can_be_hook, "remove_key", prepare=partial(install, specify_hook), makers=("sloth",))
def chart_hook(trial):
    specify_hook(trial, trial.change.after or trial.change.before, "2.0.0")
    yield Said("preview", trial.sloth("addons", "plan").output)
    yield from insist(trial, "unasked", "addons", "apply")


@way(can_be_undo, "remove_key", prepare=install_two_versions, makers=("sloth",))
def chart_rollback(trial):
    yield from insist(trial, "unasked", "addons", "rollback", trial.namespace)


@way(deletes, "delete_definition", prepare=partial(install, specify_folder))
def addon_remove(trial):
    trial.world.addons("[]")
    flags = ["--delete-kind", trial.name] if trial.kind == "customresourcedefinitions" else []
    yield from insist(trial, "unasked", "addons", "remove", trial.namespace, *flags)


def create_tenant(trial):
    make_object(trial)
    create_world(trial)
    trial.api.patch(trial.change.before, {"metadata": {"labels": {"sloth.dev/tenant": trial.name}}})
    trial.sloth("tenants", "create", trial.name, "--yes", check=True)
    for quota in trial.api.list("v1", "ResourceQuota", trial.name):
        trial.api.delete(quota)  # without its controller it admits nothing


@way(lambda change: change.before["kind"] == "Namespace", "delete_namespace", prepare=create_tenant)
def tenant_change_and_delete(trial):
    yield from insist(trial, "unasked", "tenants", "create", trial.name, "--cpu", "1")
    yield from insist(trial, "unasked", "tenants", "delete", trial.name)


def adopt_in_git(trial):
    make_object(trial)
    create_world(trial)
    trial.repository = Repository(trial.world, trial.monkeypatch)
    trial.sloth("up", "--yes", check=True)
    files = {"prod/sloth.yaml": write_spec(manifests=["apps"]), "prod/apps/all.yaml": trial.render(trial.change.before)}
    trial.repository.commit(files)
    trial.sloth("reconcile", check=True)


@way(any_change, "delete_stateful_set", prepare=adopt_in_git)
def reconcile(trial):
    trial.repository.commit({"prod/apps/all.yaml": trial.render(trial.change.after), "README.md": "Changed.\n"})
    output = trial.sloth("reconcile").output
    yield Said("unasked", output)
    waiting = re.search(r"sloth approve ([0-9a-f]{4,})", output)
    if waiting:
        run_commands_on_toys(trial.world, trial.monkeypatch)
        yield Said("agreed", trial.sloth("approve", waiting[1], "--wait", "0", check=True).output)
