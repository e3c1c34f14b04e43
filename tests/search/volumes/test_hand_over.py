"""A node that leaves and answers hands its volumes over: the nodes' real programs run, and meet on loopback."""

import os
import shutil

import pytest

from sloth.errors import ConnectError, Interrupted
from sloth.kube import Client
from sloth.phases.volumes.migration import migrate
from tests.search.volumes import test_cases
from tests.search.volumes.machine import kill_at
from tests.search.volumes.test_cases import refused

COVERS = (
    "sloth/phases/volumes/migration/migrate.py",
    "sloth/phases/volumes/migration/move_plan.py",
    "sloth/phases/volumes/migration",
    "sloth/phases/volumes/exchange.py",
    "sloth/phases/volumes/guard.py",
    "sloth/phases/nodes/remove.py",
    "sloth/backup/copy_volume_between_nodes.py",
    "sloth/backup/track_volume_moves.py",
    "sloth/cluster/predict_volume_loss.py",
    "sloth/backup/serve_volume.sh",
)

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop
REMOVE = "nodes remove work-2 --yes"


def edit_spec(shop, old, new):
    shop.world.spec.write_text(shop.world.spec.read_text().replace(old, new))


def interrupt(*_, **__):
    raise Interrupted("run/interrupted", "killed", hint="sloth up")


def count_no_members(*_):
    return [], []
    yield


def add_pod_with_uploads(shop):
    shop.provision("uploads", "work-2")  # it is empty
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("orders", "uploads")]
    shop.storage.create("Pod", "db", {"volumes": volumes, "containers": [{"name": "db", "image": "db"}]})


def assert_handed_over(shop, old_disk):
    """The claim has all files, on another disk, and nothing is left over."""
    assert shop.read("orders") == shop.files
    disks = [shop.disk(node) for node in shop.world.living()]
    assert old_disk not in disks and len([folder for disk in disks for folder in disk.glob("volumes/*")]) == 1
    volume = shop.api.get("pv", shop.api.get("pvc", "orders")["spec"]["volumeName"])
    assert volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
    assert not {"lost_volumes", "moved_volumes"} & shop.world.state.load().backup.keys()


@pytest.mark.parametrize(
    "line",
    [
        "up",
        "nodes remove work-2 --allow-data-loss",
        "nodes replace work-2",
        "nodes replace work-2 --add-first",
        "up --remove-first",
    ],
)
def test_move_is_announced_and_loses_nothing(shop, line):
    old = shop.disk("work-2")
    if line.startswith("up"):
        edit_spec(shop, "name: work", "name: big")
    question = refused(shop, line, "usage/no-terminal")
    assert "PVC default/orders from work-2" in question and "lost" not in question
    data = shop.ask(f"{line} --yes")
    assert data["moved_volumes"][-1]["to"] == shop.claims()["orders"][0] and "volumes" not in data
    assert_handed_over(shop, old)


def test_plan_and_dry_run_name_the_move_to_a_node_that_does_not_exist_yet(shop):
    old, before = shop.disk("work-2"), shop.folders()
    shop.api.cordon("cp-1")
    shop.storage.pod("db", "orders", "work-2")
    edit_spec(shop, "name: work", "name: big")
    for line, words in (
        ("nodes replace work-2 --add-first --dry-run", "move to other nodes"),
        ("plan --out saved", "moves to another node"),
    ):
        done = shop.run(line)
        assert done.exit_code == 0 and words in done.output and "lost" not in done.output and "data-loss" not in done.output
    assert shop.folders() == before
    assert "moved PVC default/orders from work-2 to big-" in shop.run("up saved").stdout
    assert_handed_over(shop, old)


def test_writes_between_interrupted_attempts_all_arrive(shop, monkeypatch):
    """Each attempt gets further. After each, a pod writes wherever the claim is, as if the node had been uncordoned."""

    def write():
        if "orders" in shop.claims():  # without its volume no pod starts
            assert shop.read("orders") == shop.files
            shop.files.add(shop.write("orders"))

    old = shop.disk("work-2")
    edit_spec(shop, "count: 2", "count: 1")
    for moment in ("send PVC", "receive PVC", "compare PVC", "in place"):
        assert shop.run("up --yes", kill_at(moment)).exit_code and shop.killed
        write()
    for call in ("delete", "create"):  # of the PersistentVolume
        with monkeypatch.context() as patch:
            patch.setattr(Client, call, interrupt)
            refused(shop, "up --yes", "run/interrupted")
        write()
    assert "orders" not in shop.claims()
    assert shop.run("up --yes", kill_at("dismiss")).exit_code and shop.killed
    write()
    assert shop.run("up --yes").exit_code == 0
    assert_handed_over(shop, old)


def test_copy_of_a_cancelled_removal_is_not_used_later(shop):
    old = shop.disk("work-2")
    shop.run(REMOVE, kill_at("in place"))
    for line in ("nodes uncordon work-2", "up --yes"):
        assert shop.run(line).exit_code == 0 and shop.claims()["orders"][0] == "work-2"
    shop.files.add(shop.write("orders"))
    assert shop.run(REMOVE).exit_code == 0
    assert_handed_over(shop, old)


@pytest.mark.parametrize("mishap", ["container", "write", "pod", "unreadable", "cut"])
def test_doubtful_copy_stops_the_removal_even_with_the_flag(shop, monkeypatch, mishap):
    def meddle(title):
        if "copy PVC" in title and "work-2" in title:  # the copy is complete
            if mishap == "write":
                shop.files.add(shop.write("orders"))
            elif mishap == "container":
                shop.world.host("work-2").facts["users"] = "4711"
            elif mishap == "pod":
                shop.storage.pod("late", "orders", "work-2")

    programs = {
        "unreadable": ("tar", 'REAL "$@" && case $* in *--sparse*) exit 2 ;; esac'),
        "cut": ("socat", 'case $* in *LISTEN*) exec REAL "$@" ;; esac; REAL "$@" | head -c -1'),
    }
    if mishap in programs:
        name, text = programs[mishap]
        (shop.home / name).write_text(f"#!/bin/sh\n{text.replace('REAL', shutil.which(name))}\n")
        (shop.home / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{shop.home}:{os.environ['PATH']}")
    assert "volumes/not-copied" in shop.run(f"{REMOVE} --allow-data-loss", meddle).output
    assert shop.claims()["orders"][0] == "work-2" and shop.read("orders") == shop.files
    assert not list(shop.disk("work-1").glob("volumes/*"))


def test_new_node_without_room_stops_the_run_before_the_drain(shop):
    shop.is_full = True
    output = refused(shop, "nodes replace work-2 --add-first --yes --allow-data-loss", "volumes/would-be-lost")
    assert "work-3: it has 0 B free" in output
    assert "work-2" in shop.schedulable() and shop.read("orders") == shop.files


def test_claims_of_one_pod_change_their_node_together(shop):
    add_pod_with_uploads(shop)
    shop.run(REMOVE, kill_at("receive PVC default/uploads"))
    assert shop.killed and {node for node, _ in shop.claims().values()} == {"work-2"}
    assert shop.run(REMOVE).exit_code == 0
    assert {node for node, _ in shop.claims().values()} == {"work-1"}
    assert (shop.read("orders"), shop.read("uploads")) == (shop.files, set())


def test_volume_that_comes_just_before_the_drain_stops_the_run_and_moves_in_the_next(shop):
    def provision(title):
        if "send PVC" in title and "late" not in shop.claims():
            shop.provision("late", "work-2")

    assert "since the check" in shop.run(REMOVE, provision).output
    assert shop.run("up --yes").exit_code == 0 and shop.claims()["late"][0] == "work-1"


def test_volume_avoids_the_node_that_is_replaced_next(shop):
    assert shop.run("nodes add work --yes").exit_code == 0
    assert [move["to"] for move in shop.ask("nodes replace work-2 work-1 --yes")["moved_volumes"]] == ["work-3"]


def test_cancelled_replacement_drops_its_copy(shop):
    def is_copied(_title):
        return bool(shop.world.state.load().backup.get("volumes"))

    shop.run(test_cases.REPLACE, is_copied)
    assert shop.killed and is_copied("")
    assert shop.run("nodes uncordon work-2").exit_code == 0
    assert not is_copied("") and shop.read("orders") == shop.files


def test_cancel_amid_the_exchange_leaves_the_claims_of_a_pod_on_one_node(shop, monkeypatch):
    add_pod_with_uploads(shop)
    with monkeypatch.context() as patch:
        patch.setattr(Client, "create", interrupt)  # of the first PersistentVolume
        refused(shop, REMOVE, "run/interrupted")
    later = shop.write("uploads")
    done = shop.run("nodes uncordon work-2")
    assert {node for node, _ in shop.claims().values()} == {"work-1"} and "work-2" in shop.schedulable()
    assert (shop.read("orders"), shop.read("uploads")) == (shop.files, {later})
    assert "PVC default/uploads from work-2 to work-1" in done.output


def test_claim_with_the_longest_name_moves(shop):
    claim = "a" * 206  # its folder's name has 255 bytes
    shop.provision(claim, "work-2")
    file = shop.write(claim)
    assert shop.run(REMOVE).exit_code == 0 and shop.read(claim) == {file}


def test_what_a_restore_has_set_aside_moves_with_its_volume(shop):
    shop.run("backup create --volumes")
    assert shop.run(f"volumes restore default/orders --path {min(shop.files)} --yes").exit_code == 0
    [aside] = shop.folder.parent.glob("*.before-*")
    edit_spec(shop, "count: 2", "count: 1")
    plan = shop.run("plan").output
    assert aside.name in plan and "lost" not in plan
    for moment in ("put stray", "dismiss"):
        assert shop.run("up --yes", kill_at(moment)).exit_code and shop.killed
    assert shop.run("up --yes").exit_code == 0
    node, folder = shop.claims()["orders"]
    assert shop.folders() == {(node, folder): shop.files, (node, folder + aside.suffix): shop.files}


@pytest.mark.parametrize("line", [REMOVE, "nodes replace work-2 --keep-volumes --yes"])
def test_what_a_restore_has_set_aside_within_a_mount_point_moves_too(shop, line):
    aside = ".sloth-before-20270101T000000Z"
    (shop.folder / aside).write_text(aside)
    assert shop.run(line).exit_code == 0
    assert shop.read("orders") == {*shop.files, aside}


def test_node_that_is_not_ready_hands_over_once_its_containers_have_ended(shop, monkeypatch):
    old = shop.disk("work-2")
    shop.storage.pod("db", "orders", "work-2")
    shop.api.patch("pods", "db", {"metadata": {"finalizers": ["example.com/kubelet"]}})  # nothing confirms its end
    shop.break_kubelet("work-2")
    monkeypatch.setattr(
        "sloth.node_setup.kubectl.api_and_node_readiness.parse_node_liveness", lambda *_, **__: False
    )  # toy kubelets always answer
    assert "sloth ssh work-2 -- sudo reboot" in refused(shop, REMOVE, "volumes/would-be-lost")
    assert "work-2" in shop.schedulable()
    del shop.world.host("work-2").facts["users"]
    assert shop.run(REMOVE).exit_code == 0
    assert_handed_over(shop, old)


def test_breaks_of_the_line_do_not_end_the_move(shop, monkeypatch):
    def break_once(title):
        if moments and moments[0] in title:
            raise ConnectError("connect/unreachable", f"timed out at {moments.pop(0)}", hint="sloth status")

    old, moments = shop.disk("work-2"), ["send PVC", "receive PVC", "copy PVC", "compare PVC", "containers that use", "in place"]
    monkeypatch.setattr("sloth.net.retry_node_transfer._PAUSE", 0)
    assert shop.run(REMOVE, break_once).exit_code == 0 and not moments
    assert_handed_over(shop, old)


def test_set_aside_folder_is_no_duplicate_after_a_failed_move(shop):
    aside = shutil.copytree(shop.folder, f"{shop.folder}.before-20270101T000000Z")
    assert shop.run(REMOVE, kill_at("in place")).exit_code and shop.killed
    assert shop.run("nodes uncordon work-2").exit_code == 0
    assert os.path.basename(aside) in shop.run("nodes replace work-2 --keep-volumes").output


def test_the_only_server_hands_its_volumes_over_also_after_an_interruption(shop, monkeypatch):
    monkeypatch.setattr(
        "sloth.phases.kubernetes.etcd_quorum_guard.read_etcd_members", count_no_members
    )  # degraded_cluster/test_server_move.py has an etcd
    for node in ("work-1", "work-2"):
        shop.api.cordon(node)
    shop.provision("uploads", "cp-1")
    files = {shop.write("uploads")}
    edit_spec(shop, "name: cp,", "name: main, schedulable: true,")
    assert "moves to another node" in shop.run("plan").output
    assert shop.run("up --yes", kill_at("compare PVC")).exit_code and shop.killed
    files.add(shop.write("uploads"))
    assert shop.run("up --yes").exit_code == 0
    assert "cp-1" not in shop.world.living()
    assert (shop.claims()["uploads"][0], shop.read("uploads")) == ("main-1", files)


def test_pods_with_moving_volumes_are_evicted_last(shop, monkeypatch):
    def note_drain(nodes, *others, drain=migrate.drain_nodes):
        kept.append(set(nodes["work-2"].keep))
        return drain(nodes, *others)

    kept = []
    shop.storage.pod("db", "orders", "work-2")
    monkeypatch.setattr(migrate, "drain_nodes", note_drain)
    assert shop.run(REMOVE).exit_code == 0
    assert kept == [{"default/db"}, set()]
