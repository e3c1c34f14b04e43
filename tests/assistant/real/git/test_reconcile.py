"""`sloth reconcile`: real Git, toy machines for the spec, a real API server for manifests."""

import json
import subprocess
from types import SimpleNamespace

import pytest

from sloth.backup.state_entries import with_backup_location, with_keys
from sloth.cli import propose_and_reconcile_commands as git_command
from sloth.fleet.plans.store import PlanStore
from sloth.gitops import reconcile_systemd_timer
from sloth.model.common_command_options import Options
from sloth.operations.backup import action_prune
from sloth.runtime.load_spec_and_state import data_root
from sloth.testing import FakeMachines
from tests.assistant.repository import git, read_all, run_commands_on_toys, write_files, write_spec
from tests.tools import require
from tests.unit.backup.material import keys
from tests.unit.backup.test_protection import Shop
from tests.unit.commands.test_kept_version import release
from tests.unit.commands.toy import VERSION
from tests.version_data import NEWEST
from tests.web.toys import wait_for

SPEC = "prod/sloth.yaml"
WITH_APPS = write_spec(manifests=["apps"])


def list_machines(repo):
    return sorted(machine.name for machine in FakeMachines(repo.world.directory).survey())  # also after another process


def write_object(kind, namespace, name, version="v1", **fields):
    return json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": namespace}, **fields})


def write_settings(namespace, name="settings", color="blue"):
    return write_object("ConfigMap", namespace, name, data={"color": color})


def write_claim(namespace, name="data"):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return write_object("PersistentVolumeClaim", namespace, name, spec=spec)


def write_database(namespace, replicas=2, **policy):
    pod = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "db:1"}]}}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "db"}}, "template": pod}
    spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": json.loads(write_claim(namespace))["spec"]}]
    return write_object("StatefulSet", namespace, "db", "apps/v1", spec={**spec, "persistentVolumeClaimRetentionPolicy": policy})


def read_typed_name(document):
    return PlanStore(data_root(Options())).find(document["data"]["waiting"]["digest"]).plan.confirm


def fail(envelope, *words):
    code, document = envelope("reconcile", *words)
    assert code not in (0, 3)
    return document["errors"][0]


def test_the_branch_is_applied_and_the_checkout_is_not(running, envelope):
    commit = running.commit({SPEC: write_spec(2)})
    git(running.mine, "checkout", "--quiet", "-b", "experiment")
    write_files(running.mine, {SPEC: write_spec(5)})
    before = read_all(running.mine)

    code, preview = envelope("reconcile", "--dry-run")
    assert (code, list_machines(running)) == (0, ["cp-1", "work-1"])
    code, done = envelope("reconcile")

    assert (code, done["data"]["commit"], list_machines(running)) == (0, commit, ["cp-1", "work-1", "work-2"])
    assert done["data"]["spec"] == preview["data"]["spec"] != []
    assert read_all(running.mine) == before
    write_files(running.mine, {SPEC: "spec: [half an edit"})
    assert envelope("reconcile")[0] == 0
    assert commit in json.dumps(envelope("audit", "show", "--plan", commit[:8])[1]["data"])
    data = running.world.directory / "data"
    assert [path.name.partition("-")[2] for path in sorted(data.glob("logs/demo/*.log"))].count("up.log") == 1
    assert json.loads((data / "spec-places/demo.json").read_text())["files"] == [str(running.world.spec)]


def test_a_newer_default_version_changes_nothing(running, envelope, monkeypatch):
    release(monkeypatch, NEWEST, VERSION)
    assert envelope("reconcile")[1]["data"]["spec"] == []
    running.commit({SPEC: write_spec(2)})
    assert envelope("reconcile", "--cluster", "demo")[0] == 0
    assert list_machines(running) == ["cp-1", "work-1", "work-2"]
    assert running.world.state.load().kubernetes_version == VERSION


def test_with_nothing_to_do_nothing_is_written(served, envelope, namespace):
    served.commit({SPEC: WITH_APPS, "prod/apps/a.yaml": write_settings(namespace)})
    assert envelope("reconcile")[0] == 0
    served.commit({"README.md": "More.\n"})
    data = served.world.directory / "data"
    before = [read_all(data / part) for part in ("clusters", "audit", "logs", "spec-places")]

    code, done = envelope("reconcile", "--cluster", "demo")

    assert (code, done["data"]["spec"], done["data"]["objects"], done["data"]["waiting"]) == (0, [], [], None)
    assert [read_all(data / part) for part in ("clusters", "audit", "logs", "spec-places")] == before


def test_a_node_is_removed_only_by_an_approval_of_that_commit(served, sloth, envelope, client, namespace, monkeypatch):
    run_commands_on_toys(served.world, monkeypatch)
    served.commit({SPEC: write_spec(0, manifests=["apps"]), "prod/apps/a.yaml": write_settings(namespace)})

    code, first = envelope("reconcile")
    assert (code, list_machines(served)) == (3, ["cp-1", "work-1"])
    assert "work-1" in first["data"]["waiting"]["risks"][0]
    assert read_typed_name(first) == ""
    assert client.get("configmaps", "settings", namespace)["data"] == {"color": "blue"}
    assert f"next: sloth approve {first['data']['waiting']['digest'][:4]}" in sloth("reconcile").stdout

    served.commit({"README.md": "More.\n"})
    assert envelope("approve", first["data"]["waiting"]["digest"])[1]["errors"][0]["code"] == "assistant/stale-plan"
    assert fail(envelope, "--approved", "0" * 64)["code"] == "git/moved"
    assert list_machines(served) == ["cp-1", "work-1"]
    code, approved = envelope("approve", envelope("reconcile")[1]["data"]["waiting"]["digest"])
    assert (code, approved["errors"], list_machines(served)) == (0, [], ["cp-1"])


def test_drift_is_listed_and_undone_and_only_its_own_objects_are_pruned(served, envelope, client, namespace):
    files = {f"prod/apps/{name}.yaml": write_settings(namespace, name) for name in ("one", "two", "three")}
    served.commit({SPEC: WITH_APPS, **files})
    client.create(json.loads(write_settings(namespace, "foreign")))
    assert envelope("reconcile")[0] == 0
    served.pull()
    client.patch("configmaps", "one", {"data": {"color": "red"}}, namespace)
    client.delete("configmaps", "two", namespace)
    commit = served.commit({"prod/apps/three.yaml": None})
    write_files(served.mine, {SPEC: write_spec(2, manifests=["apps"])})

    code, found = envelope("status", "--drift")
    rows = [(row["layer"], row["what"]) for row in found["data"]["drift"]]
    assert code == 4
    assert ("machines", "create machine") in rows
    assert [what for layer, what in rows if layer == "manifests"] == [
        f"{action} ConfigMap {namespace}/{name}" for action, name in (("change", "one"), ("create", "two"), ("delete", "three"))
    ]

    assert envelope("reconcile")[0] == 0
    left = {item["metadata"]["name"]: item["data"]["color"] for item in client.list("configmaps", namespace)}
    assert left == {"one": "blue", "two": "blue", "foreign": "blue"}
    assert '"three"' in json.dumps(envelope("audit", "show", "--plan", commit[:8])[1]["data"])


def test_what_can_lose_a_volume_waits_and_the_rest_goes_on(served, envelope, client, namespace, monkeypatch):
    run_commands_on_toys(served.world, monkeypatch)
    other = f"{namespace}-old"
    files = {"claim": write_claim(namespace), "owner": write_settings(namespace, "owner"), "a": write_settings(namespace)}
    files |= {"space": write_object("Namespace", "", other), "db": write_database(namespace, whenScaled="Delete")}
    served.commit({SPEC: WITH_APPS, **{f"prod/apps/{name}.json": text for name, text in files.items()}})
    assert envelope("reconcile")[0] == 0
    owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "owner"}
    owner["uid"] = client.get("configmaps", "owner", namespace)["metadata"]["uid"]
    client.create(
        {**json.loads(write_claim(namespace)), "metadata": {"name": "x", "namespace": namespace, "ownerReferences": [owner]}}
    )
    client.create(json.loads(write_claim(namespace, "data-db-1")))
    client.create(json.loads(write_settings(other)))
    changed = {"prod/apps/db.json": write_database(namespace, 1, whenScaled="Delete")}
    changed["prod/apps/a.json"] = write_settings(namespace, color="green")
    served.commit({**changed, **dict.fromkeys(f"prod/apps/{name}.json" for name in ("claim", "space", "owner"))})

    code, done = envelope("reconcile")

    assert (code, [each["name"] for each in done["data"]["objects"]]) == (3, ["settings"])
    assert sorted({risk.split()[1] for risk in done["data"]["waiting"]["risks"]}) == [
        "ConfigMap", "Namespace", "PersistentVolumeClaim", "StatefulSet",
    ]  # fmt: skip
    assert read_typed_name(done) == served.world.name

    def read_state():
        marked = [client.get("persistentvolumeclaims", "data", namespace), client.get("namespaces", other)]
        return ["deletionTimestamp" in each["metadata"] for each in marked], client.get("sts", "db", namespace)["spec"][
            "replicas"
        ]

    assert read_state() == ([False, False], 2)
    assert envelope("approve", done["data"]["waiting"]["digest"])[0] == 0
    assert read_state() == ([True, True], 1)
    assert envelope("reconcile")[0] == 0  # what is being deleted waits no more


def test_a_retention_policy_that_deletes_waits(served, envelope, namespace):
    served.commit({SPEC: WITH_APPS, "prod/apps/db.json": write_database(namespace, whenDeleted="Retain")})
    assert envelope("reconcile")[0] == 0
    served.commit({"prod/apps/db.json": write_database(namespace, 1, whenDeleted="Retain")})
    assert envelope("reconcile", "--dry-run")[1]["errors"] == []
    assert envelope("reconcile", "--dry-run")[0] == 0
    served.commit({"prod/apps/db.json": write_database(namespace, 1, whenDeleted="Delete")})
    assert envelope("reconcile", "--dry-run")[0] == 3


def test_what_is_harmless_only_with_a_waiting_change_waits_too(served, envelope, client, namespace):
    served.commit({SPEC: WITH_APPS, "prod/apps/db.json": write_database(namespace, whenScaled="Delete")})
    assert envelope("reconcile")[0] == 0
    client.create(json.loads(write_claim(namespace, "data-db-1")))
    limits = {"maxReplicas": 1, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db"}}
    autoscaler = write_object("HorizontalPodAutoscaler", namespace, "db", "autoscaling/v2", spec=limits)
    database = write_database(namespace, whenScaled="Retain", whenDeleted="Delete")
    served.commit({"prod/apps/db.json": database, "prod/apps/autoscaler.json": autoscaler})
    code, done = envelope("reconcile")
    assert (code, done["data"]["objects"]) == (3, [])


def test_what_an_operator_or_the_collector_would_delete_waits(served, envelope, client, namespace):
    """CloudNativePG deletes the claims of the instances that go (cloudnative-pg#7941); Flux uninstalls a deleted release."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    for kind in ("Database", "HelmRelease"):
        names = {"kind": kind, "plural": f"{kind.lower()}s"}
        spec = {"group": "guard.example.com", "scope": "Namespaced", "names": names, "versions": [version]}
        meta = {"name": f"{names['plural']}.{spec['group']}"}
        client.apply(
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": meta, "spec": spec}
        )
        wait_for(lambda: f"{kind.lower()}s" in [each.plural for each in client.resources(fresh=True)])  # noqa: B023

    def write(instances, **meta):
        item = json.loads(write_object("Database", namespace, "db", "guard.example.com/v1", spec={"instances": instances}))
        return {"prod/apps/db.json": json.dumps({**item, "metadata": item["metadata"] | meta})}

    def is_held(files):
        served.commit(files)
        return {0: False, 3: True}[envelope("reconcile", "--dry-run")[0]]

    release = write_object("HelmRelease", namespace, "shop", "guard.example.com/v1")
    served.commit({SPEC: WITH_APPS, **write(3), "prod/apps/release.json": release})
    assert envelope("reconcile")[0] == 0
    owner = {"apiVersion": "guard.example.com/v1", "kind": "Database", "name": "db"}
    owner["uid"] = client.get("databases.guard.example.com", "db", namespace)["metadata"]["uid"]
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    meta = {"name": "db-3", "ownerReferences": [owner]}
    client.create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": meta, "spec": claim}, namespace)
    cases = [
        write(2),
        write(3, ownerReferences=[{**owner, "name": "gone", "uid": "1"}]),
        write(4),
        {"prod/apps/release.json": None},
    ]
    assert list(map(is_held, cases)) == [True, True, False, True]


def test_a_bad_commit_changes_nothing(served, envelope, client, namespace, tmp_path):
    good = {SPEC: WITH_APPS, "prod/apps/a.yaml": write_settings(namespace)}
    served.commit(good)
    assert envelope("reconcile")[0] == 0
    grown = write_spec(2, manifests=["apps"])
    command = write_spec(2, manifests=["apps"]) + f"  network: {{proxy: {{url: {{command: [touch, {tmp_path}/ran]}}}}}}\n"
    cases = [
        ({"prod/apps/a.yaml": None}, "git/no-manifests"),
        ({"prod/apps/a.yaml": "# nothing\n"}, "git/no-manifests"),
        ({"prod/apps/a.yaml": "<<<<<<< HEAD\na: [\n"}, "kube/no-object"),
        ({SPEC: None}, "git/no-spec"),
        ({SPEC: grown.replace("name: demo", "name: other")}, "git/other-cluster"),
        ({SPEC: write_spec(2, manifests=["../.."])}, "git/outside"),
        ({SPEC: command}, "git/new-reference"),
        ({SPEC: grown.replace("count: 2", "count: many")}, "config/"),
    ]
    for files, code in cases:
        served.commit({**good, SPEC: grown, **files})
        error = fail(envelope)
        assert error["code"].startswith(code)
        assert "run-" not in json.dumps(error)
    (tmp_path / "outside.yaml").write_text(write_settings(namespace, "outside"))
    (served.theirs / "prod/apps/link.yaml").symlink_to(tmp_path / "outside.yaml")
    served.commit(good)
    assert fail(envelope)["code"] == "git/outside"

    assert [item["metadata"]["name"] for item in client.list("configmaps", namespace)] == ["settings"]
    assert list_machines(served) == ["cp-1", "work-1"]
    assert not (tmp_path / "ran").exists()


def write_soup(namespace, **fields):
    """A definition and an object of it. `salt` is required, but has a default."""
    group = f"{namespace}.example.com"
    own = {"type": "object", "required": ["salt"], "properties": {"salt": {"type": "integer", "default": 1}}}
    own["x-kubernetes-validations"] = [{"rule": "self.salt < 10"}]
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": own}}}
    spec = {"group": group, "scope": "Namespaced", "names": {"plural": "soups", "kind": "Soup"}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    definition = write_object("CustomResourceDefinition", None, f"soups.{group}", "apiextensions.k8s.io/v1", spec=spec)
    return [definition, write_object("Soup", namespace, "leek", f"{group}/v1", spec=fields)]


def test_a_commit_is_checked_whole_and_a_late_failure_lists_what_was_applied(served, envelope, client, namespace):
    def commit(spec, color, *texts):
        served.commit({SPEC: spec, "prod/apps/a.yaml": "\n---\n".join([write_settings(namespace, color=color), *texts])})

    commit(WITH_APPS, "blue", write_settings(namespace, "old"))
    assert envelope("reconcile")[0] == 0
    new = f"{namespace}-new"
    cases = [
        [write_database(namespace, -1)],
        [write_object("Namespace", "", namespace), write_database(namespace, -1)],
        [write_object("Namespace", "", new), write_database(new, -1)],
        [write_settings(new)],
        write_soup(namespace, salt="much"),
    ]
    for texts in cases:
        for spec in (WITH_APPS, write_spec(2, manifests=["apps"])):
            commit(spec, "red", *texts)
            assert fail(envelope)["code"].startswith("kube/")
            assert client.get("configmaps", "settings", namespace)["data"] == {"color": "blue"}
            assert list_machines(served) == ["cp-1", "work-1"]

    commit(WITH_APPS, "red", *write_soup(namespace))
    assert envelope("reconcile", "--dry-run")[0] == 0
    commit(WITH_APPS, "red", *write_soup(namespace, salt=10))  # only the server evaluates a rule
    code, done = envelope("reconcile")
    client.delete("crd", f"soups.{namespace}.example.com")
    applied = [(row["action"], row["kind"]) for row in done["data"]["objects"]]
    assert (code, applied) == (15, [("create", "CustomResourceDefinition"), ("change", "ConfigMap")])


def test_a_rewritten_history_must_be_accepted(running, sloth, envelope):
    running.commit({SPEC: write_spec(2)})
    assert envelope("reconcile")[0] == 0
    git(running.theirs, "commit", "--quiet", "--amend", "--message", "Another")
    git(running.theirs, "push", "--quiet", "--force", "origin", "main")

    error = fail(envelope)

    assert error["code"] == "git/rewritten"
    assert fail(envelope, "--accept", "0123456789")["code"] == "git/rewritten"
    preview = error["hint"].split()[1:]
    assert sloth(*preview).exit_code == 0
    assert fail(envelope)["code"] == "git/rewritten"
    assert sloth(*(word for word in preview if word != "--dry-run")).exit_code == 0
    assert envelope("reconcile")[0] == 0


def test_no_cluster_is_created_or_started_and_the_lock_counts(repo, sloth, envelope):
    assert (fail(envelope)["code"], list_machines(repo)) == ("git/no-cluster", [])
    assert sloth("up", "--yes").exit_code == 0
    repo.commit({SPEC: write_spec(2)})
    state = repo.world.state
    state.lock("upgrade")
    assert fail(envelope)["code"] == "state/locked"
    state.unlock()
    for name in list_machines(repo):
        repo.world.machines.stop(name)
    fail(envelope)
    assert [machine.running for machine in repo.world.machines.survey()] == [False, False]
    repo.world.machines.destroy()
    fail(envelope)
    assert list_machines(repo) == []


def test_a_secret_file_next_to_the_spec_is_found_from_anywhere(running, envelope, monkeypatch):
    login = "{registry.example.com: {username: jo, password: {file: password.txt}}}"
    write_files(running.mine, {"prod/password.txt": "of-the-registry\n"})
    running.commit({SPEC: write_spec() + f"  kubernetes: {{registries: {{logins: {login}}}}}\n"})
    assert fail(envelope)["code"] == "git/new-reference"
    running.pull()
    monkeypatch.chdir(running.theirs)
    assert envelope("reconcile", "--cluster", "demo")[0] == 0


def test_a_checkout_without_a_remote_with_an_overlay_and_a_kustomization(served, envelope, client, namespace, monkeypatch):
    require("kubectl")
    files = {
        "prod/sloth.d/big.yaml": "metadata: {name: demo}\nspec: {pools: [{name: work, count: 2}], git: {manifests: [../apps]}}\n"
    }
    files |= {"apps/kustomization.yaml": "resources: [a.yaml]\nnamePrefix: our-\n", "apps/a.yaml": write_settings(namespace)}
    (served.theirs / "elsewhere").symlink_to(served.root)  # not among the cluster's files
    served.commit(files)
    served.pull()
    git(served.mine, "remote", "remove", "origin")
    monkeypatch.setenv("GIT_DIR", str(served.theirs / ".git"))  # as in a hook
    before = read_all(served.theirs)

    assert envelope("reconcile", "--env", "big")[0] == 0
    assert envelope("reconcile", "--cluster", "demo")[1]["data"]["waiting"] is None

    assert client.get("configmaps", "our-settings", namespace)["data"] == {"color": "blue"}
    assert (len(list_machines(served)), read_all(served.theirs)) == (3, before)


def test_watching_backs_off_and_goes_on(running, sloth, monkeypatch):
    away, pauses = running.bare.with_name("away"), []
    running.commit({SPEC: write_spec(2)})
    running.bare.rename(away)

    def pause(seconds):
        pauses.append(seconds)
        if len(pauses) == 3:
            away.rename(running.bare)
        if len(pauses) == 6:
            raise KeyboardInterrupt

    monkeypatch.setattr(git_command, "time", SimpleNamespace(sleep=pause, strftime=str))
    done = sloth("reconcile", "--watch", "--every", "10")

    assert (done.exit_code, pauses, len(list_machines(running))) == (0, [20, 40, 80, 10, 10, 10], 3)
    assert (done.stderr.count("cannot reach"), done.stdout.count("nothing to change")) == (1, 1)


@pytest.mark.parametrize("user", [0, 1000])
def test_systemd_accepts_the_units(repo, envelope, monkeypatch, tmp_path, user):
    monkeypatch.setattr(reconcile_systemd_timer, "find_unit_folder", lambda system: tmp_path / "units")
    monkeypatch.setattr(
        reconcile_systemd_timer, "os", SimpleNamespace(**{**vars(reconcile_systemd_timer.os), "geteuid": lambda: user})
    )
    words = ("reconcile", "--every", "300", "--state-dir", str(tmp_path / 'a "b" 100% $c'), "--timer")

    printed = envelope(*words, "print")[1]["data"]["units"]
    assert not (tmp_path / "units").exists()
    assert envelope(*words, "install")[0] == 0

    units = sorted((tmp_path / "units").iterdir())
    assert {path.name: path.read_text() for path in units} == printed
    done = subprocess.run([require("systemd-analyze"), "verify", "--man=no", *units], capture_output=True, text=True, check=False)
    assert (done.returncode, [line for line in done.stderr.splitlines() if "sloth" in line]) == (0, [])
    units[0].write_text("[Unit]\n")
    assert envelope(*words, "install")[1]["errors"][0]["code"] == "git/unit-exists"


def test_backups_are_pruned_by_flag_and_a_commit_cannot_lower_keep(running, envelope, tmp_path_factory, monkeypatch):
    shop, state = Shop(tmp_path_factory.mktemp("backups"), "demo"), running.world.state
    monkeypatch.setattr(action_prune, "find_damage", lambda *_: "")

    def commit(last):
        running.commit(
            {SPEC: f"{write_spec()}  backup: {{schedule: never, to: '{shop.place.address}', keep: {{last: {last}}}}}\n"}
        )

    commit(3)
    assert envelope("reconcile")[0] == 0
    state.save(with_backup_location(with_keys(state.load(), keys()), shop.place.address))
    names = [shop.store(days) for days in (4, 3, 2, 1)]
    assert "pruned_backups" not in envelope("reconcile")[1]["data"]
    commit(1)
    for flags, count in ((["--dry-run"], 4), ([], 3)):
        code, answer = envelope("reconcile", "--prune-backups", *flags)
        assert (code, answer["data"]["pruned_backups"], shop.count()) == (0, names[:1], count)
        assert "was lowered" in str(answer["warnings"])
    units = envelope("reconcile", "--prune-backups", "--timer", "print")[1]["data"]["units"]
    assert '"--prune-backups" "--repeated"' in units["sloth-reconcile-demo.service"]
