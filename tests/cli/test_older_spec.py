"""A spec that is older than the applied one undoes no change, and a replaced secret does not come back."""

import json
import os
import subprocess
import time
from dataclasses import replace
from itertools import count, repeat
from types import SimpleNamespace

import pytest
import yaml
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.cluster.render_ci_job_summary import escape_markdown
from sloth.config.load import load
from sloth.errors import CredentialsError
from sloth.fleet.find_problems_and_fixes import repair_nodes
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.secret import Secret
from sloth.operations.backup import action_prune
from sloth.runtime.state_sync.refuse_outdated_secrets import (
    list_replaced_secrets,
    refuse_older_revision,
    refuse_replaced_secrets,
    with_secret_digests,
)
from sloth.runtime.state_sync.refuse_outdated_spec import (
    advise_saved_plan,
    describe_undone_edits,
    find_undone_edits,
    is_any_path,
    make_addon_scope,
    with_applied_edits,
)
from sloth.runtime.terminal_prompts_and_progress import TerminalUser
from sloth.state.lock_owner import whoami
from sloth.state.record_json import dump_record, parse_record
from tests.cli.test_two_computers import describe, team  # noqa: F401

COVERS = (
    "sloth/runtime/state_sync/refuse_outdated_spec.py",
    "sloth/runtime/state_sync/spec_digests.py",
    "sloth/runtime/state_sync/tell_revert_from_stale_spec.py",
    "sloth/runtime/state_sync/refuse_outdated_secrets.py",
    "sloth/git/history.py",
    "sloth/model/applied_spec_history.py",
    "sloth/operations/backup/action_prune.py",
)

OLDER = "the spec undoes"
OUTDATED = "state/outdated-spec"


@pytest.fixture
def behind(world, team):  # noqa: F811
    """Return two computers. The first has applied an edit that the file lacks."""
    laptop, desktop = team()
    old = world.spec.read_text() + "  backup: {keep: {last: 2}}\n"
    for text in (old, old.replace("last: 2", "last: 30")):
        world.spec.write_text(text)
        laptop.must("up")
    world.spec.write_text(old)
    return laptop, desktop


def test_every_command_names_the_change_and_stops(world, behind, monkeypatch):
    desktop, before = behind[1], (describe(world), world.spec.read_text())
    page, saved = world.directory / "page.md", world.directory / "saved.plan"
    (warning,) = json.loads(desktop.must(f"plan --json --summary {page} --out {saved}").stdout)["warnings"]
    assert whoami() in warning
    assert warning.endswith(": spec.backup.keep.last")
    assert escape_markdown(warning) in page.read_text() and "❌" not in page.read_text()
    monkeypatch.setattr(TerminalUser, "ask", lambda _, question: pytest.fail(question))
    for has_terminal in (False, True):
        monkeypatch.setattr(TerminalUser, "can_answer", has_terminal)
        for line in ("up", "up --yes", "nodes add work", "nodes replace work-1 --yes", "backup schedule --yes"):
            error = desktop.fails(line)
            assert (error["code"], "spec.backup.keep.last" in error["detail"]) == (OUTDATED, True), line
    assert (describe(world), world.spec.read_text()) == before
    assert warning in desktop.must(f"up {saved}").output
    record = desktop.record
    assert OLDER not in desktop.must("up").output
    assert desktop.record == record


def test_saved_plan_overrides_only_the_edit_that_it_has_shown(world, behind):
    laptop, desktop = behind
    old = world.spec.read_text()
    desktop.must("plan --out saved.plan")
    world.spec.write_text(old.replace("last: 2", "last: 40"))
    laptop.must("up")
    world.spec.write_text(old)
    error = desktop.fails("up saved.plan")
    assert (error["code"], error["detail"]) == ("plan/moved", "spec: backup.keep.last was applied with another value since")


def test_without_git_only_a_directory_that_had_the_edit_takes_it_back(world, behind):
    laptop, desktop = behind
    old = world.spec.read_text()
    os.utime(world.spec, (1, 1))  # as from an archive
    assert laptop.fails("up --yes")["code"] == OUTDATED
    world.spec.write_text(old)
    assert OLDER not in laptop.must("plan").output
    world.spec.write_text(old.replace("last: 2", "last: 30"))
    desktop.must("up")
    world.spec.write_text(old)
    desktop.must("up")
    assert desktop.record.document["spec"]["backup"]["keep"]["last"] == 2


def git(folder, *words, age=0):
    """`age` is in seconds. Git's times have no fractions, so tests say which commit is older."""
    env = os.environ | dict.fromkeys(("GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"), f"{int(time.time()) - age} +0000")
    person = ("-c", "user.name=test", "-c", "user.email=test@example.com")
    return subprocess.run(
        ["git", *person, *words], cwd=folder, env=env, check=True, capture_output=True, text=True
    ).stdout.strip()


class Repository:
    """A checkout whose first commit is applied, and clones of it on the same computer."""

    def __init__(self, world, sloth):
        world.write(workers=1)
        self.world, self.sloth, self.main, self.text = world, sloth, world.directory / "main", world.spec.read_text()
        self.main.mkdir()
        git(self.main, "init", "-q", "-b", "main")
        self.first = self.commit(2, age=900)
        assert self.up() == 2

    def write(self, last, folder=None):
        ((folder or self.main) / "sloth.yaml").write_text(f"{self.text}  backup: {{keep: {{last: {last}}}}}\n")

    def commit(self, last=None, folder=None, age=-5):
        folder = folder or self.main
        if last:
            self.write(last, folder)
        git(folder, "add", "--all")
        git(folder, "commit", "-q", "--allow-empty", "-m", "Edit", age=age)
        return git(folder, "rev-parse", "HEAD")

    def check_out(self, commit, name="job", depth=()):
        """Fetch a commit as a pipeline does, into a directory that may exist."""
        folder = self.world.directory / name
        git(self.world.directory, "init", "-q", name)
        git(folder, "config", "remote.origin.url", self.main.as_uri())
        git(self.main, "config", "remote.origin.url", self.main.as_uri())
        git(folder, "fetch", "-q", *depth, "origin", commit)
        git(folder, "checkout", "-q", "--force", commit)
        return folder

    def up(self, folder=None):
        """Return the applied value, or the code of the refusal."""
        done = self.sloth("up", "--yes", "--json", "-f", str((folder or self.main) / "sloth.yaml"))
        if done.exit_code:
            return json.loads(done.stdout)["errors"][0]["code"]
        return self.world.state.load().document["spec"]["backup"]["keep"]["last"]


@pytest.fixture
def repository(world, sloth):
    return Repository(world, sloth)


@pytest.mark.parametrize("depth", [(), ("--depth=1",)], ids=["full", "shallow"])
@pytest.mark.parametrize("reuses_path", [False, True])
def test_pipeline_applies_a_revert_and_refuses_an_old_job(repository, depth, reuses_path):
    names = repeat("job") if reuses_path else (f"job-{number}" for number in count())

    def run_job(commit):
        return repository.up(repository.check_out(commit, next(names), depth))

    skipped, edit = repository.commit(7, age=800), repository.commit(30, age=700)
    assert [run_job(each) for each in (edit, repository.first, skipped)] == [30, OUTDATED, OUTDATED]
    git(repository.main, "checkout", "-q", "-b", "side", skipped)
    assert run_job(repository.commit(2, age=650)) == OUTDATED
    git(repository.main, "checkout", "-q", "main")
    repository.commit(age=600)  # no job runs for this one
    assert [run_job(each) for each in (repository.commit(2, age=500), edit)] == [2, OUTDATED]


@pytest.mark.parametrize("depth", [(), ("--depth=1",)], ids=["full", "shallow"])
def test_late_job_is_refused_after_the_job_of_its_revert(repository, depth):
    names = (f"job-{number}" for number in count())

    def run_job(commit):
        return repository.up(repository.check_out(commit, next(names), depth))

    edit, other, revert = repository.commit(30, age=800), repository.commit(age=700), repository.commit(2, age=600)
    assert [run_job(each) for each in (revert, edit, repository.first, other)] == [2, OUTDATED, 2, OUTDATED]
    revision = repository.world.state.load().history
    assert run_job(repository.commit(age=500)) == 2 and repository.world.state.load().history == revision
    colleague = repository.check_out(repository.first, "colleague", depth)
    repository.write(9, colleague)
    assert repository.up(colleague) == 9  # a new edit, which undoes nothing


@pytest.mark.parametrize("commits_first", [False, True])
def test_own_checkout_edits_a_value_back_but_is_refused_after_a_reset(repository, commits_first):
    repository.write(30)
    assert repository.up() == 30
    git(repository.main, "checkout", "sloth.yaml")
    assert repository.up() == 2
    (repository.commit if commits_first else repository.write)(31)
    assert repository.up() == 31
    edit = repository.commit()
    git(repository.main, "reset", "-q", "--hard", repository.first)
    assert repository.up() == OUTDATED
    git(repository.main, "reset", "-q", "--hard", edit)
    repository.write(2)
    assert repository.up() == 2


@pytest.mark.parametrize("depth", [(), ("--depth=1",)], ids=["full", "shallow"])
def test_colleague_takes_back_an_uncommitted_edit_only_after_pulling_it(repository, depth):
    repository.write(30)
    assert repository.up() == 30
    clone = repository.check_out(repository.first, depth=depth)
    repository.commit(folder=clone)
    assert repository.up(clone) == OUTDATED
    repository.check_out(repository.commit(), depth=depth)
    repository.write(2, clone)
    assert repository.up(clone) == 2


def test_squashed_edit_can_be_reverted(repository):
    git(repository.main, "checkout", "-q", "-b", "side")
    repository.commit(30, age=800)
    assert repository.up() == 30
    git(repository.main, "checkout", "-q", "main")
    repository.text += "# merged with another change\n"
    repository.commit(30, age=700)
    assert repository.up(repository.check_out(repository.commit(2, age=600))) == 2


def test_amended_commit_applies_and_the_commit_that_it_replaced_is_refused(repository):
    edit = repository.commit(30, age=800)
    assert repository.up() == 30
    repository.write(31)
    git(repository.main, "commit", "-q", "--all", "--amend", "--no-edit", age=700)
    assert repository.up() == 31
    git(repository.main, "reset", "-q", "--hard", edit)
    assert repository.up() == OUTDATED


def test_old_job_is_refused_if_git_cannot_read_its_checkout(repository, monkeypatch):
    assert repository.up(repository.check_out(repository.commit(30, age=800))) == 30
    folder = repository.check_out(repository.first)
    monkeypatch.setenv("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")
    monkeypatch.setenv("GIT_CONFIG_NOSYSTEM", "1")  # a runner may trust all directories
    monkeypatch.setenv("GIT_CONFIG_GLOBAL", os.devnull)
    (error,) = json.loads(repository.sloth("up", "--yes", "--json", "-f", str(folder / "sloth.yaml")).stdout)["errors"]
    assert (error["code"], "safe.directory" in error["detail"]) == (OUTDATED, True)


def test_other_repository_is_a_second_project(repository):
    other = repository.world.directory / "other"
    git(repository.world.directory, "init", "-q", "other")
    repository.commit(2, other)
    assert repository.up(other) == "usage/other-cluster"


def test_replaced_secret_comes_back_only_with_the_flag(world, team, monkeypatch):  # noqa: F811
    laptop, desktop = team()
    login = "{registry.example.com: {username: ci, password: {env: PASSWORD}}}"
    document = yaml.safe_load(world.spec.read_text())
    document["spec"].setdefault("kubernetes", {})["registries"] = {"logins": yaml.safe_load(login)}
    world.spec.write_text(yaml.safe_dump(document))
    for value in ("leaked-password", "rotated-password"):
        monkeypatch.setenv("PASSWORD", value)
        laptop.must("up")
    monkeypatch.setenv("PASSWORD", "leaked-password")
    name, before = "kubernetes.registries.logins.registry.example.com", describe(world)
    assert f"{name} has been replaced, which stops `sloth up`" in laptop.must("plan --out saved.plan --json").stdout
    assert laptop.fails("up saved.plan")["code"] == "credentials/replaced"
    for line in ("up --yes", "nodes add work", "nodes replace work-1 --yes"):
        assert desktop.fails(line)["code"] == "credentials/replaced", line
    assert describe(world) == before
    assert desktop.fails("up")["detail"].endswith(f" --put-back {name}")
    laptop.must(f"up --put-back {name}")
    desktop.must("up")
    monkeypatch.setenv("PASSWORD", "rotated-password")
    assert desktop.fails("up")["code"] == "credentials/replaced"


@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ("notify: {url: REF}", "notify.url"),
        ("backup: {to: 's3://b?region=r', accessKey: {env: HOME}, secretKey: REF}", "backup.secretKey"),
        ("host: {commands: [{name: join, run: 'true', env: {KEY: REF}}]}", "host.commands.join.KEY"),
        ("addons: [{name: web, chart: 'oci://example.com/web', version: 1.0.0, secrets: {db.key: REF}}]", "web/db.key"),
        ("addons: [{name: monitoring, values: {receiver: slack, receiverSecret: REF}}]", "monitoring/receiverSecret"),
    ],
)
def test_every_kind_of_stored_secret_is_remembered(tmp_path, monkeypatch, fields, name):
    head = "apiVersion: sloth.dev/v1\nkind: Cluster\nmetadata: {name: x}\nspec:\n"
    pools = "  pools: [{name: cp, role: control-plane, provider: local}]\n"
    (tmp_path / "sloth.yaml").write_text(f"{head}{pools}  {fields.replace('REF', '{env: VALUE}')}\n")
    record, found = Record(cluster="x", mesh_seed=Secret("seed of the test")), []
    for value in ("leaked", "rotated", "leaked"):
        monkeypatch.setenv("VALUE", f"https://example.com/{value}")
        run = make_run(record, load([tmp_path / "sloth.yaml"]))
        found.append(list_replaced_secrets(run, is_any_path))
        record = parse_record(dump_record(with_secret_digests(run, record, is_any_path)))
    assert found == [[], [], [name]] == [[], [], list_replaced_secrets(make_run(record, run.loaded), is_any_path)]
    with pytest.raises(CredentialsError) as refusal:
        refuse_replaced_secrets(make_run(record, run.loaded, env="staging"), is_any_path)
    assert refusal.value.detail.endswith(f"sloth up --env staging --put-back {name}")
    assert b"example.com" not in dump_record(record)
    assert with_secret_digests(run, Record(cluster="x", schema=1, mesh_seed=record.mesh_seed), is_any_path).secret_histories == {}
    if "/" in name:
        refuse_older_revision(make_run(record, run.loaded), name.partition("/")[0], "2100-01-01T00:00:00Z")
        with pytest.raises(CredentialsError, match=name):
            refuse_older_revision(make_run(record, run.loaded), name.partition("/")[0], "2020-01-01T00:00:00Z")


def test_advice_to_save_a_plan_keeps_the_environment():
    assert "`sloth plan --env staging --out FILE` and `sloth up --env staging FILE`" in advise_saved_plan(Options(env="staging"))


def make_run(record, loaded, env=""):
    return SimpleNamespace(record=record, loaded=loaded, options=Options(env=env), elapsed=0, fetcher=ExternalAddons(None))


def test_prune_keeps_what_the_applied_spec_keeps(behind, monkeypatch):
    policies, plan = [], action_prune.plan_pruning
    monkeypatch.setattr(action_prune, "plan_pruning", lambda *args, **more: policies.append(args[2]) or plan(*args, **more))
    assert "spec.backup.keep.last" in behind[1].must("backup prune --yes").output
    assert policies[0]["last"] == 30


def test_standard_input_and_python_callers_survive_catching_up(world, behind):
    laptop, desktop = behind
    edited = world.spec.read_text().replace("last: 2", "last: 31")
    done = CliRunner().invoke(app, ["up", "--yes", "-f", "-", "--state-dir", str(desktop.home)], input=edited)
    assert (done.exit_code, "caught up" in done.output) == (0, True), done.output
    repair_nodes(laptop.options, dry_run=True)
    assert laptop.record.history == desktop.record.history


def write_project(folder, *, count=1, ssh=(), values="a: 1\n", manifest="kind: A\n", image="1", pool=None):
    (folder / "site").mkdir(parents=True, exist_ok=True)
    pools = [{"name": "cp", "role": "control-plane"}, {"name": "work", "role": "worker", "count": count}]
    pools += [{"name": "more", "role": "worker", "count": pool}] if pool else []
    chart = {"name": "web", "chart": "oci://example.com/web", "version": "1.0.0", "values": {"file": "values.yaml"}}
    spec = {"pools": [{**each, "provider": "local"} for each in pools], "addons": [chart, {"name": "site", "path": "./site"}]}
    spec["access"] = {"ssh": [f"192.0.2.{number}/32" for number in (1, *ssh)]}
    files = {
        "sloth.yaml": yaml.safe_dump({"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "x"}, "spec": spec}),
        "sloth.lock": json.dumps({"schema": 1, "artifacts": [], "images": {"cloud": {"debian": image}} if image else {}}),
        "values.yaml": values,
        "site/all.yaml": manifest,
    }
    for name, text in files.items():
        (folder / name).write_bytes(text.encode())
    return load([folder / "sloth.yaml"])


@pytest.mark.parametrize(
    ("applied", "mine", "path"),
    [
        ([{"count": 2}, {"count": 3}], {"ssh": [2]}, "spec.pools[work].count"),
        ([{"count": 2}], {"count": 3}, ""),
        ([{"count": 2}], {"count": 2}, ""),
        ([{"ssh": [2]}], {"ssh": [3]}, "spec.access.ssh"),
        ([{"pool": 1}], {}, "spec.pools[more]"),
        ([{"pool": 1}, {}], {"pool": 2}, "spec.pools[more]"),
        ([{"values": "a: hunter2\n"}], {"values": "a: 1\nb: 2\n"}, "spec.addons[web]: values.yaml.a"),
        ([{"manifest": "kind: B\n"}], {"manifest": "kind: A\r\n"}, "spec.addons[site]: site/all.yaml"),
        ([{"manifest": "kind: A\r\n"}], {}, ""),
        ([{"image": "2"}], {}, "sloth.lock: images.cloud.debian"),
        ([{"image": "2"}], {"image": ""}, ""),
    ],
)
def test_only_former_values_undo_an_edit(tmp_path, applied, mine, path):
    record = Record(cluster="x", mesh_seed=Secret("seed of the test"), nodes={"cp-1": NodeRecord(joined=True)})
    for fields in ({}, {}, *applied):
        loaded = write_project(tmp_path / "theirs", **fields)
        run = make_run(record, loaded)
        record = parse_record(dump_record(with_applied_edits(run, replace(record, document=dict(loaded.raw)), is_any_path)))
    assert b"hunter2" not in dump_record(record)
    loaded = write_project(tmp_path / "mine", **mine)
    lines = describe_undone_edits(find_undone_edits(Options(), loaded, record))
    assert {line.split(": ", 1)[1] for line in lines} == {path} - {""}
    assert bool(find_undone_edits(Options(), loaded, record, make_addon_scope(["web"]))) == ("[web]" in path)
    assert not find_undone_edits(Options(), replace(loaded, copied=True), record)
