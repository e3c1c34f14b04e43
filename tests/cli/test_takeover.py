"""`sloth state export` on one machine, `sloth state import` on an empty one."""

import json
import shlex
import shutil
import stat
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from sloth.backup.defer_lowered_retention import is_imported_retention
from sloth.backup.state_entries import with_backup_location, with_keys
from sloth.cli.main import app
from sloth.errors import StateError
from sloth.model.command_preconditions import STRICT
from sloth.model.common_command_options import Options
from sloth.model.join_token_rotation import JoinTokens
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret, known_values
from sloth.operations.autoscaler.check_unfinished_operations import require_no_unfinished_work
from sloth.operations.state.export_import_files_and_notes import mark_imported
from sloth.phases.unfinished_operations import refuse_if_blocked
from sloth.runtime.backup_export import find_export_gap
from sloth.runtime.load_spec_and_state import load
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.state import aes_gcm_file_format
from tests.cli.conftest import next_command
from tests.unit.backup.material import keys
from tests.unit.commands import restore_flow
from tests.unit.commands.toy_state import forget_copies
from tests.unit.state.conftest import aws, aws_process  # noqa: F401  fixtures
from tests.unit.state.test_kms import new_key

COVERS = (
    "sloth/operations/state",
    "sloth/runtime/backup_export.py",
    "sloth/runtime/collect_spec_for_export.py",
    "sloth/cluster/check_imported_state.py",
    "sloth/state/export_file.py",
    "sloth/state/remember_last_export.py",
    "sloth/state/remember_imported_files.py",
    "sloth/model/outdated_state_export.py",
    "sloth/backup/defer_lowered_retention.py",
    "sloth/phases/unfinished_operations.py",
    "sloth/operations/autoscaler/check_unfinished_operations.py",
)

WORDS = "Grüße aus dem Keller"
GIVEN = {"SLOTH_EXPORT_PASSPHRASE": WORDS}


@pytest.fixture(autouse=True)
def cheap_keys(monkeypatch):
    monkeypatch.setattr(aes_gcm_file_format, "_SCRYPT_COST", 1 << 4)
    monkeypatch.setattr("sloth.operations.state.first_backup_key.generate_backup_keys", lambda _: keys())


@pytest.fixture
def move(tmp_path, monkeypatch):
    """Go to an empty folder of a machine with an empty home."""

    def go(name="new"):
        (tmp_path / name / "folder").mkdir(parents=True)
        monkeypatch.chdir(tmp_path / name / "folder")
        monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / name / "data"))
        monkeypatch.setenv("HOME", str(tmp_path / name))
        return tmp_path / name

    return go


@pytest.fixture
def typing(monkeypatch):
    """A terminal at which these secrets are typed; what is left of them stays in the list."""
    answers = []
    monkeypatch.setattr(TerminalUser, "can_answer", True)
    monkeypatch.setattr(TerminalUser, "ask_secret", lambda *_: answers.pop(0))
    return answers


def run(*words, env=None):
    return CliRunner().invoke(app, list(map(str, words)), env=env, prog_name="sloth")


def works(*words, env=None):
    done = run(*words, env=env)
    assert done.exit_code == 0, done.output
    return done.stdout


def refusal(*words, env=None):
    return json.loads(run(*words, "--output", "json", env=env).stdout)["errors"][0]


def files_here():
    return {str(path): path.read_bytes() for path in Path().rglob("*") if path.is_file()}


@pytest.fixture
def exported(world):
    works("up")
    works("state", "export", "demo.sloth", env=GIVEN)
    return world.directory / "demo.sloth"


def export_as_earlier_release(world):
    """Export a record without a run history."""
    works("up")
    world.state.save(with_keys(world.state.load(), keys()))
    forget_copies(world)
    works("state", "export", "old.sloth", env=GIVEN)
    return world.directory / "old.sloth"


def test_machines_and_home_are_lost_and_two_commands_bring_the_data_back(tmp_path, monkeypatch, move, typing):
    """The export is older than the cluster that it opens the backups of."""
    (tmp_path / "old").mkdir()
    world = restore_flow.standing(tmp_path / "old", monkeypatch)
    monkeypatch.chdir(world.directory)
    shutil.move(world.directory / "data/backups/shop", tmp_path / "nas")
    world.spec.write_text(f"# mine\n{world.spec.read_text()}  backup: {{to: 'file://{tmp_path}/nas'}}\n")
    works("up")
    typing += [WORDS, WORDS]
    works("state", "export", tmp_path / "shop.sloth")
    works("down", "--yes")
    spec = world.spec.read_bytes()
    shutil.rmtree(world.directory / "data")

    move()
    typing += ["a slip of the hand", WORDS]
    said = works("state", "import", tmp_path / "shop.sloth")
    assert said.endswith("only if all its machines are lost: sloth backup restore\nnext: sloth status\n")
    assert (Path("sloth.yaml").read_bytes(), typing) == (spec, [])
    works("backup", "restore", "--yes")
    assert world.living()["cp-1"].text(restore_flow.DATA) == "of the backup"
    assert "only key" not in works("up")


def test_restore_by_an_outdated_export_names_the_nodes_that_it_lacks(tmp_path, monkeypatch):
    world = restore_flow.standing(tmp_path, monkeypatch)
    monkeypatch.chdir(world.directory)
    record = world.state.load()
    gone = record.leases[-1].name
    world.state.save(replace(record.without_node(gone), imported_at=1))
    assert f"is outdated, and lacks {gone}" in run("backup", "restore", "--dry-run").output


def test_current_export_takes_over_a_running_cluster_without_a_variable(world, exported, move):
    assert stat.S_IMODE(exported.stat().st_mode) == 0o600
    assert not [value for value in (*known_values(), "Cluster") if value.encode() in exported.read_bytes()]
    machines = world.machines.survey()
    move()
    assert next_command(works("state", "import", exported, env=GIVEN)) == "sloth plan"
    Path("sloth.yaml").write_text(world.spec.read_text().replace("count: 2", "count: 3"))
    assert "work-3" in works("up")
    assert world.machines.survey()[: len(machines)] == machines
    assert "imported" not in run("up").stderr


def test_export_without_a_history_catches_up_with_a_cluster_that_has_a_copy(world, move):
    exported = export_as_earlier_release(world)
    works("nodes", "replace", "work-1", "--yes")
    move()
    works("state", "import", exported, env=GIVEN)
    assert "nothing to change" in works("up")


CHANGES = (
    "up --yes --allow-data-loss", "nodes add work --yes", "nodes remove work-1 --yes", "nodes replace work-1 --yes",
    "addons apply --yes", "addons remove metrics-server --yes", "upgrade apply --yes", "nodes update --yes", "certs rotate --yes",
    "certs rotate --ca --yes", "certs rotate --mesh-keys --yes", "backup schedule", "down --yes",
)  # fmt: skip


def test_outdated_export_stops_every_change_and_no_restore(world, move):
    exported = export_as_earlier_release(world)
    world.write(workers=3)
    works("up", "--yes")
    forget_copies(world)
    move()
    works("state", "import", exported, env=GIVEN)
    before = world.machines.survey(), {name: dict(host.files) for name, host in world.living().items()}
    for line in CHANGES:
        error = refusal(*line.split())
        assert error["code"] == "state/outdated-import" and error["hint"] == "sloth state refresh", line
    assert (world.machines.survey(), {name: dict(host.files) for name, host in world.living().items()}) == before
    assert "sloth down --force" in refusal("down", "--yes")["detail"]
    for line in ("volumes restore a/b --yes", "backup restore --yes", "backup prune --dry-run"):
        assert "state/outdated-import" not in run(*line.split()).output, line
    works("down", "--force", "--yes")


@pytest.mark.parametrize("change", [{"workers": 3}, {"workers": 1}])
def test_no_repair_turns_the_mesh_back_to_an_outdated_export(change, world, move):
    exported = export_as_earlier_release(world)
    world.write(**change)
    works("up", "--yes")
    forget_copies(world)
    move()
    works("state", "import", exported, env=GIVEN)
    before = world.machines.survey(), {name: dict(host.files) for name, host in world.living().items()}
    assert next_command(run("recover", "--dry-run").stdout) == "sloth state refresh"
    assert refusal("recover", "--yes", "--allow-data-loss")["code"] == "state/outdated-import"
    assert (world.machines.survey(), {name: dict(host.files) for name, host in world.living().items()}) == before


def test_import_marks_its_keep_as_unconfirmed():
    record = replace(with_keys(Record(cluster="lost"), keys()), document={"spec": {"backup": {"keep": {"last": 1}}}})
    policy = {"last": 1, "hourly": 0, "daily": 0, "weekly": 0}
    assert [is_imported_retention(each, policy) for each in (record, mark_imported(record))] == [False, True]


def test_down_after_an_import_minds_only_unknown_nodes(world, move):
    exported = export_as_earlier_release(world)
    world.write(workers=1)
    works("up", "--yes")
    forget_copies(world)
    move()
    works("state", "import", exported, env=GIVEN)
    works("down", "--yes")
    assert not world.machines.survey()


def test_gate_refuses_a_change_that_has_not_compared_the_import(world, exported):
    spec, record = load(world.options).spec, replace(world.state.load(), imported_at=1)
    with pytest.raises(StateError, match="may be outdated"):
        refuse_if_blocked(spec, record, STRICT)
    with pytest.raises(StateError, match="may be outdated"):
        require_no_unfinished_work(spec, record)
    refuse_if_blocked(spec, record, STRICT, changes=False)


def test_node_that_was_replaced_after_the_export_has_a_way_on_and_its_copy_is_named(world, move):
    exported = export_as_earlier_release(world)
    works("nodes", "replace", "work-2", "--yes")
    forget_copies(world)
    copy = move() / "data/backups/demo/kept-demo-0123456789ab.tar.gz.cms"
    works("state", "import", exported, env=GIVEN)
    copy.parent.mkdir(parents=True)
    copy.write_text("rows")
    works("state", "refresh")
    done = run("up", "--trust-import")
    assert done.exit_code == 0 and copy.name in done.stderr and copy.exists(), done.output
    assert "nothing to change" in works("up")


def test_script_without_a_passphrase_is_told_what_opens_its_export(world, move):
    works("up")
    answer = json.loads(works("state", "export", "demo.sloth", "--output", "json"))
    [warning] = answer["warnings"]
    assert not answer["data"]["portable"] and str(world.directory / "data/key") in warning and "sloth state export" in warning
    home = move()
    error = refusal("state", "import", world.directory / "demo.sloth")
    assert error["code"] == "state/wrong-passphrase" and "--passphrase-file" in error["hint"]
    assert files_here() == {} and not (home / "data/key").exists()
    works("state", "import", world.directory / "demo.sloth", "--passphrase-file", world.directory / "data/key")
    assert "nothing to change" in works("up")


def test_export_under_a_key_service_names_it_and_opens_with_it(world, move, aws, monkeypatch):  # noqa: F811
    service = {"SLOTH_SECRETS_PROVIDER": new_key(aws)}
    works("up", env=service)
    assert service["SLOTH_SECRETS_PROVIDER"].partition("?")[0] in works("state", "export", "demo.sloth", env=service)
    works("state", "export", "own.sloth", env=service | GIVEN)
    move()
    assert "SLOTH_SECRETS_PROVIDER" in refusal("state", "import", world.directory / "demo.sloth")["hint"]
    works("state", "import", world.directory / "demo.sloth", env=service)
    move("other")
    works("state", "import", world.directory / "own.sloth", env=GIVEN)


@pytest.mark.parametrize("answers", [[""], ["short"] * 3, [WORDS, "other words", WORDS, "", ""]])
def test_nothing_is_written_without_the_same_passphrase_twice(answers, world, typing):
    works("up")
    typing += answers
    assert "credentials/passphrase" in run("state", "export", "demo.sloth").stderr
    assert not Path("demo.sloth").exists() and not typing


@pytest.mark.parametrize("flags", [["--yes"], ["--output", "json"]])
def test_script_on_a_terminal_is_not_asked(flags, world, typing):
    works("up")
    assert "opens only with this machine" in works("state", "export", "demo.sloth", *flags)


def test_passphrase_file_may_come_from_any_editor(exported, move, tmp_path):
    move()
    forms = [WORDS.encode(), f"{WORDS}\r\n".encode("utf-8-sig"), f"{WORDS}\r\n".encode("utf-16"), f"{WORDS}\n".encode("cp1252")]
    forms += [f"{WORDS} \r\n  \n".encode(), WORDS.replace(" ", "\N{NO-BREAK SPACE}").encode()]
    for form in forms:
        (tmp_path / "words").write_bytes(form)
        works("state", "import", exported, "--yes", env={"SLOTH_EXPORT_PASSPHRASE_FILE": str(tmp_path / "words")})
    assert refusal("state", "import", exported, env={"SLOTH_EXPORT_PASSPHRASE": ""})["code"] == "credentials/passphrase"


def test_unseen_blank_in_the_passphrase_file_need_not_be_typed(world, move, typing):
    works("up")
    Path("words").write_text(f"{WORDS} \r\n")
    works("state", "export", "demo.sloth", "--passphrase-file", "words")
    move()
    typing.append(WORDS)
    works("state", "import", world.directory / "demo.sloth")


def test_files_of_the_spec_come_along_and_secrets_are_only_named(world, move):
    works("up")
    texts = ["sloth.lock", "apps/web/a.yaml", "base/b.yaml", "values.yaml", "chart/Chart.yaml", "motd"]
    for name in (*texts, "apps/.env", "apps/token", "unrelated"):
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text("{}" if name != "sloth.lock" or not Path(name).exists() else Path(name).read_text())
    Path("apps/kustomization.yaml").write_text("resources: [../base, web]")
    Path("apps/link").symlink_to(__file__)
    Path("sloth.d").mkdir()
    Path("sloth.d/prod.yaml").write_text(
        """metadata: {name: demo}
spec:
  host: {files: [{path: /etc/motd, content: {file: motd}}]}
  backup: {to: "s3://shop/backups", accessKey: {env: BACKUP_ID}, secretKey: {file: apps/token}}
  addons:
    - {name: apps, path: apps}
    - {name: shop, chart: ./chart, values: {file: [values.yaml, ../shared.yaml]}}
"""
    )
    wanted = {name: Path(name).read_bytes() for name in (*texts, "sloth.yaml", "sloth.d/prod.yaml", "apps/kustomization.yaml")}
    said = works("state", "export", "demo.sloth", "--env", "prod", env=GIVEN)
    wanted["sloth.lock"] = Path("sloth.lock").read_bytes()  # the export has created and pinned the backup key
    move()
    again = works("state", "import", world.directory / "demo.sloth", env=GIVEN)
    assert files_here() == wanted
    assert next_command(again) == "sloth plan --file sloth.yaml --file sloth.d/prod.yaml"
    for need in ("BACKUP_ID", "the file apps/token", "apps/link", "../shared.yaml", "s3://shop/backups"):
        assert need in said and need in again


def test_import_overwrites_no_file_and_leaves_another_clusters_folder_alone(world, exported, move):
    move()
    for text, more in (
        (f"# edited\n{world.spec.read_text()}", []),
        (world.spec.read_text().replace("demo", "x"), ["-c", "demo"]),
    ):
        Path("sloth.yaml").write_text(text)
        said = works("state", "import", exported, "--yes", *more, env=GIVEN)
        assert Path("sloth.yaml").read_text() == text and ("has no spec of demo" if more else "they differ: sloth.yaml") in said
    move("dry")
    assert "sloth.yaml is created" in works("state", "import", exported, "--dry-run", env=GIVEN) and files_here() == {}


@pytest.mark.parametrize("name", ["../out", "/out", "a/../../out", ".git/config", ""])
def test_export_with_a_path_outside_the_folder_is_refused(name, world, move):
    works("up")
    works("state", "export", "plain.json", "--show-secrets", "--yes")
    plain = json.loads(Path("plain.json").read_text())
    plain["kit"]["files"][name] = ""
    Path("plain.json").write_text(json.dumps(plain))
    move()
    assert refusal("state", "import", world.directory / "plain.json")["code"] == "state/no-export" and files_here() == {}


def test_reminder_comes_with_backups_and_lasts_until_a_current_export_opens_elsewhere(world, monkeypatch):
    def gap():
        found = find_export_gap(world.options, world.state.load())
        return found.kind if found else None

    assert "state export" not in works("up")
    world.state.save(with_backup_location(with_keys(world.state.load(), keys()), "file:///nas"))
    assert "only key to the backups of demo" in works("up")
    works("state", "export", "tied.sloth")
    assert gap() == "missing"
    works(*shlex.split(find_export_gap(world.options, world.state.load()).hint)[1:], env=GIVEN)
    assert "state export" not in works("up")
    record = world.state.load()
    changes = [{"ssh_public_key": "other"}, {"kubernetes_version": "v9"}, {"document": {"spec": {}}}]
    for later in (record.with_node("work-9", joined=True), *(replace(record, **change) for change in changes)):
        assert find_export_gap(world.options, later) is None
    moved = replace(record, document={"spec": {"backup": {"to": "s3://other"}}})
    for later in (with_keys(record, replace(keys(), certificate="other")), moved):
        assert find_export_gap(world.options, later).kind == "outdated"

    shared = Options(state=f"file://{world.directory}/shared", state_dir=world.directory / "elsewhere")
    assert find_export_gap(shared, record).kind == "missing"
    monkeypatch.setenv("SLOTH_PASSPHRASE", WORDS)
    for kind, is_elsewhere in (("ext4", False), ("9p", False), ("nfs4", True)):
        mounts = [(Path("/"), "nfs"), (world.directory.resolve(), kind), (world.directory / "share", "nfs")]
        monkeypatch.setattr("sloth.files.detect_network_file_system.list_mounts", mounts.copy)
        assert (find_export_gap(shared, record) is None) == is_elsewhere
    assert find_export_gap(replace(shared, state="s3://bucket/a"), record) is None
    assert find_export_gap(replace(shared, state="s3://bucket/a?endpoint=http://127.0.0.1:9000"), record).kind == "missing"
    assert find_export_gap(replace(shared, state=""), record).kind == "missing"


def test_an_export_from_the_middle_of_a_rotation_says_how_to_finish_it(world, exported, move):
    rotation = JoinTokens(id="20250102T030405Z", agent=Secret("pending", known=False))
    world.state.save(replace(world.state.load(), join_tokens=rotation.dump()))
    works("state", "export", "middle.sloth", env=GIVEN)
    move("first")
    assert "join tokens" not in works("state", "import", exported, env=GIVEN)
    move("second")
    assert "sloth certs rotate --join-tokens" in works("state", "import", exported.with_name("middle.sloth"), env=GIVEN)
