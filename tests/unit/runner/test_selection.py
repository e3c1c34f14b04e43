"""Changed files select their tests, for `make quick`, CI and `make owed`."""

import time
from pathlib import PurePosixPath

import pytest

from tests.runner import further, quick, run
from tests.runner.changes import list_changed_files, list_unreleased_changes
from tests.runner.selection import select_tests
from tests.runner.suites import BY_TEST, toy
from tests.runner.unexecuted import find_unexecuted
from tests.unit.test_commit import git

COVERS = (
    "tests/runner/selection.py",
    "tests/runner/quick.py",
    "tests/runner/further.py",
    "tests/runner/changes.py",
    "tests/runner/run.py",
    "tests/runner/execute.py",
)


@pytest.mark.parametrize(
    ("file", "first"),
    [
        ("sloth/runtime/state_sync/compare_and_update_replicas.py", "tests/cli/test_two_computers.py"),
        ("sloth/phases/volumes/migration/migrate.py", "tests/search/volumes/test_hand_over.py"),
        ("sloth/mesh/render_wireguard_config.py", "tests/unit/mesh/test_wireguard.py"),
        ("sloth/etcd/new/module.py", "tests/unit/etcd/"),
        ("tests/cli/test_init.py", "tests/cli/test_init.py"),
        ("tests/degraded_cluster/rows.py", "tests/degraded_cluster/"),
    ],
)
def test_the_closest_test_comes_first(file, first):
    assert quick.tests_of([file])[0].startswith(first)


def test_the_best_test_of_each_file_comes_before_all_others_and_none_twice():
    files = ["sloth/mesh/render_wireguard_config.py", "sloth/mesh/routes.py", "sloth/etcd/parse_member_list.py"]
    tests = quick.tests_of(files)
    assert tests[:3] == [quick.tests_of([file])[0] for file in files]
    assert len(tests) == len(set(tests))


def test_a_helper_selects_its_users_in_other_folders():
    assert "tests/unit/runner/test_selection.py" in quick.tests_of(["tests/unit/test_commit.py"])
    assert "tests/cli/volumes/test_guard.py" in quick.tests_of(["tests/cli/conftest.py"])


def test_tests_with_the_api_server_are_selected_only_if_it_is_cached():
    file, test = "sloth/manifests/plan_with_unreadable_secrets.py", "tests/kube/addons/test_planned_secrets.py"
    assert (test in quick.tests_of([file]), quick.tests_of([file], with_server=True)[0]) == (False, test)


@pytest.mark.parametrize(
    ("executed", "edited", "names"),
    [({1, 3}, (), ["one", "two"]), ({1, 2, 3}, (), []), ({1, 2, 3}, {4}, ["two"]), ({1, 2, 3}, {2}, [])],
)
def test_importing_a_function_does_not_count_as_executing_it(executed, edited, names):
    assert find_unexecuted("def one():\n    return 1\ndef two():\n    return 2\n", executed, edited) == names


def test_quick_names_a_file_that_its_tests_only_import(monkeypatch, capsys):
    monkeypatch.setattr(quick, "tests_of", lambda *_, **__: ["tests/unit/backup/test_recovery_target.py"])
    assert quick.main(["sloth/backup/wal/recovery_target.py", "sloth/backup/wal/pruning.py"]) == 0
    assert "sloth/backup/wal/pruning.py: its quick tests never execute" in capsys.readouterr().out


def test_nothing_is_guessed_from_a_name():
    files = ["sloth/runtime/init.py", "sloth/meshes/wireguard.py", "tests/unit/test_deleted.py"]
    assert select_tests(files).uncovered == files


@pytest.mark.parametrize(
    ("file", "gap"),
    [
        ("LICENSE", "no quick test covers it"),
        ("tests/ssh/test_sudo.py", "no quick test covers it; make test SUITES=ssh"),
        (
            "sloth/runtime/state_sync/managed_cluster_guard.py",
            "its closest tests need real parts; make test SUITES=managed/flows",
        ),
    ],
)
def test_quick_ends_with_what_it_does_not_cover(file, gap, capsys):
    assert quick.main(["--list", file, "sloth/runtime/state_sync/compare_and_update_replicas.py"]) == 0
    assert capsys.readouterr().out.endswith(f".py\n{file}: {gap}\n")


@pytest.mark.parametrize(
    ("file", "owed"),
    [
        ("distributions/kubeadm/upgrade.py", ["short/kubeadm-upgrade"]),
        ("sloth/mesh/tailscale/deep/new.py", ["mesh/tailscale"]),
        ("sloth/mesh/tailscale.py", ["lab"]),
        ("sloth/phases/kubernetes/virtual_ip.py", ["virtual-ip"]),
        ("sloth/errors.py", ["cluster"]),
        ("docs/testing.md", []),
        ("tests/sloth/mesh/test_new.py", []),
    ],
)
def test_a_file_owes_the_cheapest_suite_of_the_longest_path(file, owed):
    assert [suite.name for suite in select_tests([file]).owed.values()] == owed


def write(root, file):
    (root / PurePosixPath(file).parent).mkdir(parents=True, exist_ok=True)
    with (root / file).open("a", encoding="utf-8") as stream:
        stream.write(f"# {file}\n")


def commit(root, *files):
    for file in files:
        write(root, file)
    git(root, "add", ".")
    git(root, "commit", "--message", "change")


@pytest.fixture
def branch(tmp_path, monkeypatch):
    """A checkout of a branch without changes. Its main has gone on."""
    git(tmp_path, "init", "--initial-branch", "main")
    commit(tmp_path, "sloth/etcd/moved.py", "sloth/ssh/edited.py")
    git(tmp_path, "branch", "work")
    commit(tmp_path, "sloth/web/of_somebody_else.py")
    git(tmp_path, "switch", "work")
    monkeypatch.setattr(run, "ROOT", tmp_path)
    return tmp_path


@pytest.fixture
def performed(monkeypatch):
    """The names of the suites that the runner was about to run."""
    names = []
    monkeypatch.setattr(run, "_interrupt_on_signals", lambda: None)
    monkeypatch.setattr(run.Run, "perform", lambda _run, suites: names.extend(suite.name for suite in suites))
    return names


def test_changes_count_whether_committed_or_not_but_not_those_of_main(branch):
    git(branch, "mv", "sloth/etcd/moved.py", "sloth/moved.py")
    commit(branch)
    write(branch, "sloth/ssh/edited.py")
    write(branch, "sloth/net/new ü.py")
    changed = ["sloth/etcd/moved.py", "sloth/moved.py", "sloth/net/new ü.py", "sloth/ssh/edited.py"]
    assert list_changed_files(branch, "main") == changed


@pytest.mark.parametrize(("words", "expected"), [([], ["lab"]), (["--list"], []), (["check"], ["check", "lab"])])
def test_a_suite_that_two_folders_owe_is_named_and_run_once(branch, performed, capsys, words, expected):
    commit(branch, "sloth/ssh/edited.py", "sloth/mesh/new.py")
    assert run.main(["--since", "main", *words]) == 0
    assert performed == expected
    [row] = [line for line in capsys.readouterr().out.splitlines() if line.startswith("lab ")]
    assert row.endswith("  sloth/mesh/new.py sloth/ssh/edited.py")


def test_docs_owe_nothing(branch, performed, capsys):
    commit(branch, "docs/new.md")
    assert run.main(["--since", "main"]) == 0
    assert (performed, capsys.readouterr().out) == ([], "the changes since main owe no long suite\n")


def test_an_unknown_branch_is_refused(branch, performed, capsys):
    with pytest.raises(SystemExit, match="2"):
        run.main(["--since", "trunk"])
    assert "cannot compare with trunk" in capsys.readouterr().err
    assert performed == []


def test_without_a_base_changes_go_back_to_the_release_before_the_newest_commit(branch):
    assert list_unreleased_changes(branch) == [[], ["sloth/etcd/moved.py", "sloth/ssh/edited.py"]]
    git(branch, "commit", "--allow-empty", "--message", "Release 1.0.0")
    commit(branch, "older")
    commit(branch, "newer ü")
    git(branch, "commit", "--allow-empty", "--message", "Release 1.1.0")
    write(branch, "edited")
    assert list_unreleased_changes(branch) == [["edited"], [], ["newer ü"], ["older"]]


def test_further_tests_are_outside_the_gate_and_begin_with_the_newest_commit(branch):
    commit(branch, "sloth/operations/backup/forget_lost_nodes_on_restore.py")
    commit(branch, "sloth/operations/maintenance/new.py")
    newest = [file.name for file in further.list_files(branch, "HEAD~")]
    assert "tests/degraded_cluster/test_maintain.py" in newest
    assert "tests/degraded_cluster/test_maintain_guards.py" not in newest
    assert [file.name for file in further.list_files(branch, None)] == [*newest, "tests/degraded_cluster/test_former_nodes.py"]


def test_after_a_slow_gate_further_tests_are_only_named(branch, monkeypatch, performed, capsys):
    commit(branch, "sloth/operations/backup/forget_lost_nodes_on_restore.py")
    monkeypatch.setenv("CI", "true")
    monkeypatch.setenv(further.DEADLINE, str(time.time()))
    assert run.main(["further"]) == 0
    assert "did not fit into the time:\ntests/degraded_cluster/test_former_nodes.py\n" in capsys.readouterr().out


def test_a_fast_gate_leaves_no_more_than_fifteen_minutes(monkeypatch):
    monkeypatch.setenv(further.DEADLINE, str(time.time() + 86400))
    assert 14 * 60 < further.count_seconds_left() < 15 * 60


def write_tests(root, **bodies):
    for name, body in bodies.items():
        (root / f"test_{name}.py").write_text(f"import time\ndef test_it(): {body}\n")
    return [toy(name, "long", 1, (f"test_{name}.py",), options=BY_TEST) for name in bodies]


def test_a_further_test_that_fails_is_a_failure(tmp_path):
    result = further.run_files(write_tests(tmp_path, right="pass", wrong="assert False"), tmp_path, 3600, repeat=False)
    assert (result.verdict, result.tests, result.failures) == ("failed", 2, ["wrong test_it: assert False"])


def test_further_tests_are_interrupted_when_the_time_is_up(tmp_path):
    files = write_tests(tmp_path, one="time.sleep(3600)", two="time.sleep(3600)", waiting="assert False")
    result = further.run_files(files, tmp_path, 2)
    assert (result.verdict, result.left_out) == ("skipped", ["one", "two", "waiting"])
