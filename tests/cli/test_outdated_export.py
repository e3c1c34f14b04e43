"""From an outdated export of a cluster without a copy of its state, the printed hints lead back, and destroy nothing."""

import hashlib
import json
import re
import shlex
from dataclasses import replace
from importlib import import_module
from pathlib import Path

import pytest

from sloth import registry
from sloth.cluster.refresh import compare_state_with_cluster
from sloth.model import secrets_at_rest_key_rotation
from sloth.model.common_command_options import Options
from sloth.model.secret import Secret
from sloth.operations.state import refresh
from sloth.runtime.load_spec_and_state import state_of
from sloth.ssh.keys import fingerprint, generate_key_pair
from tests.cli.conftest import next_command
from tests.cli.test_takeover import GIVEN, cheap_keys, export_as_earlier_release, move, refusal, run, works  # noqa: F401
from tests.screen import run_on_screen
from tests.unit.commands import toy
from tests.unit.commands.toy_state import forget_copies

COVERS = (
    "sloth/cluster/refresh",
    "sloth/cluster/check_imported_state.py",
    "sloth/operations/state/refresh.py",
    "sloth/phases/check_state_has_encryption_keys.py",
    "sloth/phases/unfinished_operations.py",
    "sloth/operations/backup/prepare_lost_cluster_restore.py",
    "sloth/state/remember_imported_files.py",
)

kubeadm = import_module("..encryption", type(registry.distribution("kubeadm")).__module__)
SSH = registry.provider("ssh")
LATER = {
    "replaced": ["nodes replace work-1"],
    "added": ["nodes add work"],
    "swapped": ["nodes replace work-1 --add-first"],
    "moved": ["nodes remove work-1", "nodes replace work-2"],
}


@pytest.fixture
def lose_laptop(world, move):  # noqa: F811
    exported = export_as_earlier_release(world)

    def lose(*lines):
        for line in lines:
            works(*line.split(), "--yes")
        forget_copies(world)
        move()
        works("state", "import", exported, env=GIVEN)

    return lose


def load_record():
    return state_of(Options(), "demo").load()


def list_disks(world):
    return {machine.id: dict(world.host(machine.name).files) for machine in world.machines.survey()}


def say(line):
    """Run a command, and return its output."""
    said = run(*shlex.split(line), env={"COLUMNS": "400"}).output
    assert "internal/" not in said, f"{line}: {said}"
    return said


def follow_hints(line):
    """Do what each command says, until one has run `up`."""
    for _ in range(8):
        said = say(line)
        if "nodes Ready, Kubernetes" in said:
            return
        if count := re.search(r"set `count` of pool work to (\d)", said):
            Path("sloth.yaml").write_text(Path("sloth.yaml").read_text().replace("count: 2", f"count: {count[1]}"))
        elif line == "plan" and "sloth up --trust-import" in said:
            line = "up --trust-import"
        else:
            line = next_command(said).removeprefix("sloth ") or "up"
    raise AssertionError(f"the hints lead nowhere: {said}")


@pytest.mark.parametrize("later", LATER)
def test_hints_lead_back_without_a_loss(later, world, lose_laptop):
    lose_laptop(*LATER[later])
    disks = list_disks(world)
    for line in ("recover --yes", "up --yes", "up --trust-import --yes"):
        say(line)
    assert list_disks(world) == disks
    follow_hints("up")
    works("plan", "--exit-code")
    assert "no problems found" in works("recover", "--dry-run")
    # After a removal, the old spec's count brings a further node.
    assert disks.keys() < list_disks(world).keys() if later == "moved" else disks == list_disks(world)


def test_trust_starts_a_stopped_control_plane_and_asks_it_first(world, lose_laptop):
    lose_laptop("nodes add work")
    world.machines.stop("cp-1")
    disks = list_disks(world)
    assert "work-3" in refusal("up", "--trust-import", "--yes")["detail"]
    assert list_disks(world) == disks


def test_restore_is_advised_once_no_machine_is_left(world, lose_laptop):
    lose_laptop()
    world.machines.destroy()
    assert next_command(works("state", "refresh")) == "sloth backup restore"


def test_key_without_a_witness_needs_its_fingerprint_and_then_vouches_for_others(world, lose_laptop, monkeypatch):
    lose_laptop("nodes replace work-1")
    key = world.host("cp-1").facts["active"] = generate_key_pair().public
    before = load_record().nodes
    with monkeypatch.context() as patch:
        for name in ("cp-1", "work-1"):
            patch.setattr(world.host(name), "run", lambda _: pytest.fail("a machine without proof was asked"))
        assert "--host-key cp-1=FINGERPRINT" in refusal("state", "refresh")["hint"]
        wrong = f"cp-1={fingerprint(generate_key_pair().public)}"
        assert refusal("state", "refresh", "--host-key", wrong)["code"] == "state/node-not-accepted"
        assert refusal("state", "refresh", "--host-key", "cp-1=yes")["code"] == "usage/host-key"
    assert load_record().nodes == before
    assert "work-1: accepted" in works("state", "refresh", "--host-key", f"cp-1={fingerprint(key)}")
    assert "nothing to change" in works("up", "--trust-import")


@pytest.mark.parametrize("fault", ["outside the mesh", "stopped"])
def test_machine_without_proof_is_not_accepted_and_can_be_given_up(fault, world, lose_laptop):
    lose_laptop("nodes replace work-1")
    host, before = world.host("work-1"), load_record().nodes
    if fault == "stopped":
        world.machines.stop("work-1")
    else:
        host.write(host.mesh.public_key, "another")
    for more in ([], ["--host-key", f"work-1={fingerprint(host.host_key)}"]):
        assert refusal("state", "refresh", *more)["code"] == "state/node-not-accepted"
    assert load_record().nodes == before
    world.machines.delete(["work-1"])
    works("up", "--trust-import", "--yes")


def test_record_that_was_rolled_back_is_refreshed_too(world):
    works("up")
    earlier = load_record()
    works("nodes", "replace", "work-1", "--yes")
    world.state.restore(replace(earlier, history=load_record().history))  # as a rollback does
    assert {next_command(say(line)) for line in ("plan", "recover --dry-run")} == {"sloth state refresh"}
    works("state", "refresh")
    works("plan", "--exit-code")
    assert "not changed" in works("state", "refresh")


def test_existing_host_needs_its_place_and_key_in_the_spec(world, move, monkeypatch):  # noqa: F811
    export_as_earlier_release(world)
    toy_provider, connect = registry.provider("local"), world.open
    monkeypatch.setattr(registry, "provider", lambda name: SSH if name == "ssh" else toy_provider)
    monkeypatch.setattr(world, "open", lambda login: connect(replace(login, key=Secret("the user's own"))))
    key = generate_key_pair().public
    world.machines._change("rack-a", {"id": "fake-99", "running": True, "host_key": key})
    world.host("rack-a").facts["active"] = key
    pool = "    - {name: rack, role: worker, provider: ssh, hosts: [{name: a, address: 192.0.2.99, user: root, hostKey: '%s'}]}\n"
    old = world.spec.read_text()
    world.spec.write_text(old + pool % key)
    works("up")
    forget_copies(world)
    disks = list_disks(world)
    move()
    works("state", "import", world.directory / "old.sloth", env=GIVEN)
    assert "add the pool or the host of rack-a" in refusal("state", "refresh")["hint"]
    Path("sloth.yaml").write_text(old + pool % generate_key_pair().public)
    assert f"set its `hostKey` to {fingerprint(key)}" in refusal("state", "refresh")["hint"]
    Path("sloth.yaml").write_text(old + pool % fingerprint(key))
    follow_hints("state refresh")
    works("plan", "--exit-code")
    assert list_disks(world) == disks and not load_record().node("rack-a").host_keys


@pytest.mark.parametrize("steps", [0, 1, 3])
def test_newer_key_of_secrets_is_recorded_and_an_older_one_is_not(steps, world, lose_laptop, monkeypatch):
    lose_laptop()
    first = secrets_at_rest_key_rotation.create_initial_encryption(Secret("1" * 64))
    newer = secrets_at_rest_key_rotation.start_key_rotation(first, Secret("2" * 64))
    for _ in range(steps):
        newer = secrets_at_rest_key_rotation.advance_rotation(newer)
    facts = toy._kube
    monkeypatch.setattr(toy, "_kube", lambda host: [*facts(host), "kube.encryption=digest"])
    monkeypatch.setattr(toy.Toy, "encryption_file", lambda _: "/keys", raising=False)
    monkeypatch.setattr(toy.Toy, "read_encryption", staticmethod(kubeadm.read), raising=False)
    world.host("cp-1").write("/keys", kubeadm.document(newer).reveal())
    assert "newer key" in refusal("up", "--trust-import")["detail"]
    works("state", "refresh")
    world.host("cp-1").write("/keys", kubeadm.document(first).reveal())
    works("state", "refresh")
    assert secrets_at_rest_key_rotation.parse(load_record().encryption) == newer


@pytest.mark.parametrize("recorded", [None, secrets_at_rest_key_rotation.create_initial_encryption(Secret("1" * 64)).dump()])
def test_copied_record_without_the_key_of_secrets_needs_a_refresh(recorded, world, monkeypatch):
    works("up", "--yes")
    world.state.save(replace(world.state.load(), encryption=recorded))
    held = secrets_at_rest_key_rotation.create_initial_encryption(Secret("2" * 64))
    digest = hashlib.sha256(held.keys["key1"].reveal().encode()).hexdigest()[:16]
    facts = toy._kube
    monkeypatch.setattr(toy, "_kube", lambda host: [*facts(host), *[f"kube.secret_keys=key1:{digest}"] * host.has("/keys")])
    monkeypatch.setattr(toy.Toy, "encryption_file", lambda _: "/keys", raising=False)
    monkeypatch.setattr(toy.Toy, "read_encryption", staticmethod(kubeadm.read), raising=False)
    world.host("cp-1").write("/keys", kubeadm.document(held).reveal())
    disks = list_disks(world)
    for command in ("plan", "up --yes", "certs rotate --encryption-key --yes", "nodes replace work-1 --yes"):
        assert refusal(*command.split())["code"] == "encryption/unknown-key", command
    assert list_disks(world) == disks
    works("state", "refresh")
    assert secrets_at_rest_key_rotation.parse(world.state.load().encryption).keys == held.keys
    works("up", "--yes")


def test_upgrade_since_the_export_is_not_turned_back(world, lose_laptop):
    lose_laptop()
    for host in world.living().values():
        host.write("/etc/toy.version", "v1.36.4")
    assert "v1.36.4" in refusal("up", "--trust-import")["detail"]
    assert json.loads(works("state", "refresh", "--json"))["data"]["changes"] == ["recorded Kubernetes v1.36.4"]


@pytest.mark.parametrize("upgraded", [["cp-1"], ["cp-1", "work-2"]])
def test_half_done_upgrade_leaves_each_node_its_version(upgraded, world, lose_laptop, monkeypatch):
    lose_laptop("nodes replace work-1")
    for name in upgraded:
        world.host(name).write("/etc/toy.version", "v1.36.4")
    given, prepare = {}, toy.Toy.prepare

    def note_version(self, node, cluster):
        given[node.name] = cluster.version
        return prepare(self, node, cluster)

    monkeypatch.setattr(toy.Toy, "prepare", note_version)
    monkeypatch.setattr(refresh, "choose_components", lambda _loaded, version, _record: {"coredns": version})
    assert "v1.36.4" in refusal("up", "--trust-import")["detail"]
    assert "unfinished upgrade" in works("state", "refresh")
    assert load_record().components["v1.36.4"] == {"coredns": "v1.36.4"}
    assert "not changed" in works("state", "refresh")
    assert "upgrade apply --resume" in say("up --trust-import")
    assert given == dict.fromkeys(world.living(), toy.VERSION) | dict.fromkeys(upgraded, "v1.36.4")


def test_upgrade_is_proven_by_an_api_server_and_by_no_worker(world, lose_laptop, monkeypatch):
    lose_laptop()
    world.host("work-1").write("/etc/toy.version", "v1.36.9")
    assert "not changed" in works("state", "refresh")
    facts = toy._kube
    monkeypatch.setattr(toy, "_kube", lambda host: [*facts(host), "kube.server=v1.36.4"])
    works("state", "refresh")
    assert load_record().upgrade == {"from": toy.VERSION, "to": "v1.36.4"}


def test_node_that_no_mesh_shows_is_named(world, lose_laptop, monkeypatch):
    lose_laptop("nodes add work")
    monkeypatch.setattr(compare_state_with_cluster, "run_on_witnesses", lambda *_: [])  # as with Tailscale
    assert "Kubernetes also has work-3" in say("state refresh")


def test_a_saved_plan_asks_for_no_trust_that_it_cannot_take(lose_laptop):
    lose_laptop()
    works("plan", "--out", "plan.json")
    screen = run_on_screen("up plan.json", answers=["y"])
    assert not screen.questions and "state/outdated-import" in screen.text, screen.text
