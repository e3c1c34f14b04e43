"""A colleague has the repository and an SSH key of their own, and no record."""

import json
import shutil
from dataclasses import replace

import pytest

from sloth import registry
from sloth.artifacts.lock_file import lock_digest, read_lock
from sloth.contracts import read_user_ssh_config
from sloth.errors import ConnectError, StateError
from sloth.model.plan import MachineRequest
from sloth.model.secret import Secret
from sloth.node_setup.track_and_undo_host_changes import format_owner_line
from sloth.phases import apply_custom_host_setup, host_ownership
from sloth.registry import provider
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.ssh.keys import generate_key_pair
from tests.cli.test_two_computers import Computer, describe

COVERS = (
    "sloth/runtime/state_sync",
    "sloth/runtime/state_sync/fetch_state_from_cluster.py",
    "sloth/runtime/state_sync/remember_ssh_key_access.py",
    "sloth/runtime/state_sync/pin_control_plane_in_lock.py",
    "sloth/runtime/fetch_state.py",
    "sloth/runtime/load_newest_state.py",
    "sloth/phases/host_ownership.py",
    "sloth/cluster/delete_cluster.py",
)

ADMIT = f'  host: {{authorizedKeys: ["{generate_key_pair("bob").public.strip()}"]}}\n'


class Team:
    """Toy hosts have no host set-up, so here the user's own key opens the members while `is_admitted`."""

    def __init__(self, world, sloth, monkeypatch):
        self.world, self.lock = world, world.directory / "sloth.lock"
        self.is_admitted, self.revoked, self.logins = True, [], []
        self._open = world.open
        monkeypatch.setattr(world, "open", self.open)
        monkeypatch.setattr(apply_custom_host_setup, "has_setup", lambda *_: False)
        monkeypatch.setattr(read_user_ssh_config, "_query_ssh_config", _Unconfigured())
        for name in ("data", "bob"):
            (world.directory / name).mkdir(mode=0o700)
        self.alice, self.bob = Computer(world, sloth, "data"), Computer(world, sloth, "bob")
        world.write(workers=1)
        world.spec.write_text(world.spec.read_text() + ADMIT)

    def open(self, login):
        self.logins.append(login)
        session = self._open(replace(login, key=Secret("any key")))
        has_own_key = self.is_admitted and (
            not login.node[-1].isdigit() or self.world.host(login.node).has("/var/lib/toy/member")
        )
        if (login.key or login.first_key) in (None, *self.revoked) and (login.key or not has_own_key):
            raise ConnectError("connect/auth-refused", f"{login.node} rejected the login", where=login.node, hint="add the key")
        return session

    def empty_bobs_home(self):
        shutil.rmtree(self.bob.home)


class _Unconfigured:
    """In place of `ssh -G`, which would read the configuration of whoever runs the tests."""

    __call__ = staticmethod(read_user_ssh_config.default_config)

    def cache_clear(self):
        pass


@pytest.fixture
def new_team(world, sloth, monkeypatch):
    return Team(world, sloth, monkeypatch)


@pytest.fixture
def team(new_team):
    new_team.alice.must("up")
    return new_team


@pytest.fixture
def on_hosts(new_team, world, monkeypatch):
    """Return a function that writes a spec with one existing host."""
    keys = {name: generate_key_pair(name).public.strip() for name in ("cp-a", "cp-b")}
    wanted = [
        MachineRequest(
            name=name, cluster="", pool="", role="worker", ssh_public_key="", boot_key_private=None, boot_key_public=key
        )
        for name, key in keys.items()
    ]
    addresses = {machine.name: machine.address for machine in world.machines.apply(wanted)}
    for host in world.living().values():
        host.on(r"(?s).*", lambda *_: None)  # the inventory of an existing host
    monkeypatch.setattr(registry, "provider", provider)
    marks = {}

    def other_owner(node, facts, cluster):
        if not world.host(node.name).has("/var/lib/toy/member"):
            marks[node.name] = format_owner_line(node, cluster)
        return "" if marks[node.name] == format_owner_line(node, cluster) else "another cluster"

    monkeypatch.setattr(host_ownership, "describe_other_owner", other_owner)

    def write(name="a", more="", cluster="demo", **fields):
        host = {"name": name, "address": addresses[f"cp-{name}"], "user": "root", "hostKey": keys[f"cp-{name}"], **fields}
        pool = {"name": "cp", "role": "control-plane", "provider": "ssh", "hosts": [{k: v for k, v in host.items() if v}]}
        head = f"apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {{name: {cluster}}}\n"
        world.spec.write_text(f"{head}spec:\n  pools: [{json.dumps(pool)}]\n{more}")

    return write


def assert_first_commands_fetch(team):
    before = describe(team.world)
    for line in ("status", "plan", "up", "kubeconfig"):
        team.empty_bobs_home()
        assert "fetched its state" in team.bob.must(line).stderr, line
        assert replace(team.bob.record, revision=0) == replace(team.alice.record, revision=0, is_fetched=True), line
    assert describe(team.world) == before


def test_fetched_state_says_which_overlay_belongs_to_the_main_cluster(team):
    overlays = team.world.directory / "sloth.d"
    overlays.mkdir()
    (overlays / "prod.yaml").write_text("metadata: {name: demo}")
    team.alice.must("up --env prod")
    (overlays / "prod.yaml").write_text("{}")  # as 0.5.0 accepted it
    team.is_admitted = False
    assert "cannot tell whether sloth.d/prod.yaml was applied" in team.bob("up --env prod").stderr
    team.is_admitted = True
    team.bob.must("plan --env prod --exit-code")
    assert team.bob.record.founded


def test_any_first_command_fetches_the_state_and_down_removes_only_its_own_pin(team):
    read_lock(team.lock).pin_cluster("other", {"controlPlane": {}})
    team.alice.must("up")
    team.logins.clear()
    assert_first_commands_fetch(team)
    assert not any(login.key or login.first_key for login in team.logins)
    team.empty_bobs_home()
    team.bob.must("down -y")
    assert (team.world.machines.survey(), list(read_lock(team.lock).more["clusters"])) == ([], ["other"])


def test_script_needs_yes_to_remove_the_nodes_from_existing_hosts(new_team, on_hosts):
    on_hosts()
    new_team.alice.must("up -y")
    error = new_team.alice.fails("down")
    assert error["code"] == "usage/no-terminal" and "the node on host cp-a" in error["detail"]
    assert new_team.alice.record.node("cp-a").joined


@pytest.mark.parametrize("more", ["", ADMIT], ids=["unpinned", "pinned"])
def test_existing_hosts_are_found_by_the_spec(new_team, on_hosts, more):
    on_hosts(more=more)
    new_team.alice.must("up -y")
    new_team.alice.must("up -y")
    assert_first_commands_fetch(new_team)
    new_team.empty_bobs_home()
    for key in ("", generate_key_pair("stranger").public.strip()):
        on_hosts(more=more, hostKey=key)
        assert "could not fetch" in new_team.bob("status").output
        assert new_team.bob.record is None
    on_hosts(more=more, cluster="second")
    assert new_team.bob.fails("up -y")["code"] == "node/other-owner"


@pytest.mark.parametrize("line", ["plan", "up -y"])
def test_host_of_a_new_cluster_gets_one_refused_login(new_team, on_hosts, line):
    on_hosts(more=ADMIT)
    new_team.is_admitted = False
    assert (new_team.alice.fails(line)["code"], len(new_team.logins)) == ("connect/auth-refused", 1)


def test_colleague_adds_nodes_until_their_key_is_removed(team):
    team.bob.must("status")
    team.world.machines.delete(["work-1"])
    team.bob.must("up -y --allow-data-loss")
    team.bob.must("nodes add work -y")
    team.is_admitted = False
    before = describe(team.world)
    assert team.bob.fails("nodes add work -y")["code"] == "connect/auth-refused"
    team.empty_bobs_home()
    for line in ("status", "plan", "up -y", "kubeconfig"):
        assert team.bob.fails(line)["code"] == "state/unchecked", line
    assert (describe(team.world), team.bob.record) == (before, None)


def test_job_without_an_admitted_key_only_validates_but_fails_at_a_wrong_host_key(new_team, on_hosts):
    on_hosts(more=ADMIT)
    new_team.alice.must("up -y")
    new_team.is_admitted = False
    assert "no plan was made" in new_team.bob.must("plan --or-validate").stderr
    on_hosts(more=ADMIT, hostKey=generate_key_pair("stranger").public.strip())
    assert new_team.bob.fails("plan --or-validate")["code"] == "state/unchecked"


def test_unknown_host_key_is_refused_and_the_pin_of_a_deleted_cluster_blocks_nothing(team):
    stale = team.lock.read_text()
    team.lock.write_text(stale.replace(team.world.host("cp-1").host_key, "ssh-ed25519 AAAA"))
    assert (team.bob.fails("status")["code"], team.bob.record) == ("state/unchecked", None)
    team.alice.must("down -y")
    team.lock.write_text(stale)
    team.bob.must("up")
    assert read_lock(team.lock).cluster("demo")["id"] == team.bob.record.cluster_id


def test_nobody_founds_a_pinned_cluster_again_until_down_has_removed_the_pin(team, world, monkeypatch):
    stale, admitting = team.lock.read_text(), world.spec.read_text()
    team.alice.must("down -y -c demo")
    assert not read_lock(team.lock).cluster("demo")
    monkeypatch.setattr("tests.unit.commands.world.ToyProvider.runs_here", False)
    team.lock.write_text(stale)  # as with another account's token: no machines, and no answer
    team.bob.must("down -y")
    for spec in (admitting, admitting.replace(ADMIT, "")):
        world.spec.write_text(spec)
        assert (team.bob.fails("up -y")["code"], world.machines.survey()) == ("state/unchecked", [])
    with monkeypatch.context() as terminal:
        terminal.setattr(TerminalUser, "can_answer", True)
        terminal.setattr(TerminalUser, "ask", lambda *_: True)
        assert team.bob.fails("up")["code"] == "state/unchecked"
    team.bob.must("down -y --force")
    team.bob.must("up -y")


def test_commands_without_a_run_fetch_too_and_no_saved_form_of_the_lock_hides_the_cluster(team):
    text = team.lock.read_text()
    team.lock.write_text(f"<<<<<<< HEAD\n{text}=======\n{text}>>>>>>> theirs\n")
    for line in ("status", "kubeconfig", "up -y"):
        assert "merge conflict" in team.bob(line).stderr, line
    team.lock.write_text(text, encoding="utf-8-sig", newline="\r\n")
    for line in ("backup list", "state show", "state export bob.sloth", "addons list"):
        team.empty_bobs_home()
        assert "fetched its state" in team.bob.must(line).stderr, line
    team.empty_bobs_home()
    team.is_admitted = False
    assert "could not fetch" in team.bob.must("backup list").stderr


def test_pulled_lock_leads_past_a_rotated_key_but_only_forward(team):
    for host in team.world.living().values():
        host.on(r"(?s).*", lambda *_: None)  # the edits of authorized_keys
    old = team.alice.record
    team.bob.must("status")
    team.bob.must("certs rotate --ssh-key -y")
    assert team.bob.record.ssh_key in [login.key for login in team.logins], "the new key was never tried"
    team.revoked.append(old.ssh_key)
    diverged = team.world.state.save(replace(old, history=old.history.with_run("ff", by="", command="", at=0)))
    assert "diverged" in team.alice("status").output
    assert team.alice.record == diverged
    team.world.state.save(replace(old, revision=diverged.revision))
    team.alice.must("status")
    assert team.alice.record.ssh_key == team.bob.record.ssh_key


def test_pulled_lock_leads_to_a_new_control_plane(team):
    team.bob.must("nodes add work -y")
    team.world.state.save(team.alice.record.with_node("cp-1", host_keys=("ssh-ed25519 former",)))
    team.is_admitted = False  # the founder needs no key in the spec
    team.alice.must("status")
    assert team.alice.record.nodes == team.bob.record.nodes


def test_pulled_spec_leads_to_a_new_host(new_team, on_hosts):
    on_hosts("b")
    new_team.alice.must("up -y")
    record = new_team.alice.record
    former = {"leases": (replace(record.leases[0], name="cp-a"),), "nodes": {"cp-a": record.node("cp-b")}}
    new_team.world.state.save(replace(record, history=replace(record.history, saves=0), **former))
    new_team.alice.must("status")
    assert new_team.alice.record.leases == record.leases


def test_pin_outdates_no_saved_plan_and_a_damaged_one_is_refused(tmp_path):
    path, way = tmp_path / "sloth.lock", {"address": "192.0.2.1", "port": 22, "user": "root", "hostKeys": []}
    empty = read_lock(path)
    empty.pin_images("cloud", {"debian": "1"})
    digest = lock_digest(path)
    read_lock(path).pin_cluster("demo", {"controlPlane": {"cp-1": {**way, "jump": way}}})
    assert lock_digest(path) == digest
    for damaged in ([], {}, {**way, "port": 1 << 16}, {**way, "hostKeys": [1]}, {**way, "jump": {}}):
        empty.pin_cluster("demo", {"controlPlane": {"cp-1": damaged}})
        with pytest.raises(StateError, match="clusters"):
            read_lock(path)


def test_clone_without_the_state_s_address_founds_nothing_and_lifts_no_protection(new_team, world, sloth):
    plain, bob = world.spec.read_text(), {"SLOTH_DATA_DIR": str(new_team.bob.home)}
    world.spec.write_text(plain.replace("protect: false", "protect: true"))
    new_team.alice.must("up")
    machines, protected = world.machines.survey(), world.spec.read_text()
    world.spec.write_text(plain)
    assert "down/protected" in sloth("down", "-y", env=bob).stderr
    world.spec.write_text(f"{protected}  state: file://{world.directory}/team\n")
    new_team.alice.must("up -y")
    for edit in ("", f"  state: file://{world.directory}/other\n"):
        new_team.empty_bobs_home()
        world.spec.write_text(protected + edit)
        said = sloth("up", "-y", env=bob).stderr
        assert "state/unapproved" in said and ("has moved" in said or edit)
    assert world.machines.survey() == machines
    new_team.alice.must("nodes list -c demo")


def test_outdated_host_key_is_named_by_its_line(new_team, on_hosts):
    on_hosts(hostKey=generate_key_pair("before the reinstallation").public.strip())
    assert "`hostKey` at " in (detail := new_team.alice.fails("up -y")["detail"]) and "sloth.yaml:5:" in detail
