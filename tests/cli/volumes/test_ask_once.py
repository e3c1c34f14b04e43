"""One refusal or question lists all losses of a run before its first change, and consent covers only those."""

import json

import pytest

from sloth.cluster import data_loss_consent
from tests.answers import answer_questions
from tests.cli.volumes.test_guard import REFUSED, failure, machine, state
from tests.screen import run_on_screen

COVERS = (
    "sloth/cluster/data_loss_consent.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/cluster/create_or_update_cluster.py",
    "sloth/cluster/change/confirm.py",
    "sloth/cluster/change/pre_change_safety_review.py",
    "sloth/cluster/change/node_change_workflow.py",
    "sloth/cluster/change/run_batches.py",
    "sloth/phases/addons/losses.py",
    "sloth/phases/addons/apply.py",
    "sloth/phases/nodes/list_drain_losses.py",
    "sloth/phases/volumes/guard.py",
)

SET = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: NAME}
spec:
  replicas: COUNT
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
  selector: {matchLabels: {app: NAME}}
  template: {metadata: {labels: {app: NAME}}, spec: {containers: [{name: db, image: db}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce]}}]
"""
CLAIMS = ("default/data-db-1", "default/data-queue-1")


def specify(world, replicas, workers=2):
    world.write(workers=workers)
    addons = [{"name": name, "path": f"{name}.yaml", "wait": False} for name in ("db", "queue")]
    world.spec.write_text(f"{world.spec.read_text()}  addons: {json.dumps(addons)}\n")
    for name in ("db", "queue"):
        (world.directory / f"{name}.yaml").write_text(SET.replace("NAME", name).replace("COUNT", str(replicas)))


def claim(storage, name, app):
    storage.volume(name, {"nfs": {"server": "files", "path": f"/{name}"}})
    storage.create("PersistentVolumeClaim", name, {"volumeName": f"pv-{name}"}, labels={"app": app})


def replicas(storage):
    return [item["spec"]["replicas"] for item in storage.client.list("statefulsets")]


def after_the_list(monkeypatch, then):
    """Call `then` once the run has listed its losses."""
    real = data_loss_consent.digest_losses
    monkeypatch.setattr(data_loss_consent, "digest_losses", lambda texts: then() or real(texts))


@pytest.fixture
def databases(world, storage, sloth):
    specify(world, 2)
    assert sloth("up").exit_code == 0
    for app in ("db", "queue"):
        claim(storage, f"data-{app}-1", app)
    storage.local("orders", "work-2")


@pytest.mark.parametrize(("command", "workers"), [("up", 1), ("up", 2), ("up", 3), ("addons apply", 2)])
def test_one_refusal_lists_everything_before_any_change(world, storage, databases, envelope, sloth, command, workers):
    specify(world, 1, workers)
    lost = [*CLAIMS, *(["default/orders"] if workers == 1 else [])]
    before = state(world, storage)
    (error,) = envelope(*command.split(), "--yes")[1]["errors"]
    assert [name for name in lost if name in error["detail"]] == lost
    assert (state(world, storage), replicas(storage)) == (before, [2, 2])

    done = sloth(*command.split(), "--yes", "--allow-data-loss", "--log-format", "json")
    events = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
    first_change = next(at for at, event in enumerate(events) if event.get("changed"))
    assert [name for name in lost if name in json.dumps(events[:first_change])] == lost
    assert (done.exit_code, replicas(storage)) == (0, [1, 1])


@pytest.mark.parametrize("command", ["up", "nodes remove work-1", "nodes replace work-1", "nodes add work"])
def test_one_question_covers_the_nodes_that_left_the_spec(world, storage, sloth, monkeypatch, command):
    world.write(workers=4)
    assert sloth("up").exit_code == 0
    storage.create("Node", "work-4", {}, labels={"kubernetes.io/hostname": "work-4"})
    storage.local("orders", "work-4")
    world.write(workers=2)
    questions, before = [], state(world, storage)
    answer_questions(monkeypatch, lambda question: questions.append(question) or state(world, storage) == before)
    done = sloth(*command.split(), "--allow-data-loss")
    assert done.exit_code == 0, done.output
    (question,) = questions
    assert "PVC default/orders on work-4" in question and "work-4" in question.splitlines()[-1]


@pytest.mark.parametrize("command", ["nodes remove work-2", "nodes replace work-2"])
def test_flag_does_not_cover_a_volume_that_comes_later(world, storage, envelope, monkeypatch, command):
    old = machine(world, "work-2")
    with monkeypatch.context() as patch:
        after_the_list(patch, lambda: storage.local("late", "work-2"))
        assert failure(envelope(*command.split(), "--yes", "--allow-data-loss")) == REFUSED
    assert machine(world, "work-2") == old
    assert envelope(*command.split(), "--yes", "--allow-data-loss")[0] == 0


@pytest.mark.parametrize("command", ["up", "addons apply"])
def test_flag_does_not_cover_a_claim_that_comes_later(world, storage, sloth, envelope, monkeypatch, command):
    specify(world, 2)
    assert sloth("up").exit_code == 0
    specify(world, 1)
    with monkeypatch.context() as patch:
        after_the_list(patch, lambda: claim(storage, "data-db-1", "db"))
        assert failure(envelope(*command.split(), "--yes", "--allow-data-loss")) == (15, "addons/data-loss")
    assert replicas(storage) == [2, 2]
    assert envelope(*command.split(), "--yes", "--allow-data-loss")[0] == 0


@pytest.mark.parametrize("command", ["up", "addons apply"])
def test_the_typed_name_accepts_only_the_listed_losses_of_addons(world, storage, sloth, monkeypatch, command):
    specify(world, 2)
    assert sloth("up").exit_code == 0
    claim(storage, "data-db-1", "db")
    specify(world, 1)
    name = world.state.load().cluster
    assert run_on_screen(command, ["y"]).exit_code == 15
    with monkeypatch.context() as patch:
        after_the_list(patch, lambda: claim(storage, "data-queue-1", "queue"))
        assert "not listed before" in run_on_screen(command, [name]).text
    assert replicas(storage) == [2, 2]
    screen = run_on_screen(command, [name])
    (question,) = screen.questions
    assert all(each in " ".join(question) for each in CLAIMS)
    assert (screen.exit_code, replicas(storage)) == (0, [1, 1])


def test_dry_runs_of_addons_list_and_change_nothing(world, storage, databases, sloth):
    specify(world, 1)
    before = state(world, storage), storage.client.list("statefulsets")
    refused, allowed = (sloth("addons", "apply", "--dry-run", *flag).stdout for flag in ((), ["--allow-data-loss"]))
    assert all(name in refused and name in allowed for name in CLAIMS)
    assert "refused (addons/data-loss)" in refused and "db: change StatefulSet default/db" in allowed
    world.write()
    assert "StatefulSet default/db" in sloth("addons", "remove", "db", "--dry-run").stdout
    specify(world, 1)
    assert (state(world, storage), storage.client.list("statefulsets")) == before


def test_up_with_nothing_to_do_compares_addons_once(databases, sloth):
    assert sloth("up", "--debug").stderr.count("compare addons with the cluster") == 1


def test_drain_evicts_only_the_unmanaged_pods_that_it_has_listed(storage, sloth):
    storage.pod("bare", "orders", "work-1", managed=False)
    assert "kube/would-be-lost" in sloth("nodes", "drain", "work-1").stderr
    done = sloth("nodes", "drain", "work-1", "--allow-data-loss")
    assert (done.exit_code, "pod default/bare on work-1" in done.stderr, storage.names("pods")) == (0, True, [])
