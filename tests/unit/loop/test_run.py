"""The runner, on a small repository with real Git and pytest."""

import os
import subprocess
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest

from tests import run as runner
from tests.execute import execute
from tests.ledger import Entry, Ledger
from tests.suites import Suite

FINE = Suite("fine", "due", inputs=("src",), commands=(("python", "-c", "pass"),))
BROKEN = Suite("broken", "due", commands=(("python", "-c", "raise SystemExit(3)"), ("python", "-c", "pass")))


def commit(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)
    git = ["git", "-c", "user.name=tests", "-c", "user.email=tests@localhost"]
    for words in (["init", "-q"], ["add", "-A"], ["commit", "-qm", "change"]):
        subprocess.run([*git, *words], cwd=root, check=True)


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    for name in [name for name in os.environ if name.startswith(("PYTEST", "COV"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "repo").mkdir()
    commit(tmp_path / "repo", {"src/a.py": "1", "tests/other.txt": "", "pytest.ini": "[pytest]\n"})
    return tmp_path / "repo"


def perform(root, suites, *selections):
    run = runner.Run(suites, root)
    run.perform(selections)
    return run


def test_run_goes_on_after_a_failure_and_records_only_passes(root):
    run = perform(root, [BROKEN, FINE], "due")
    *table, last = run.report(every_suite=True).splitlines()
    assert last == "1 passed, 1 failed"
    assert [line.split()[:2] for line in table[2:4]] == [["broken", "failed"], ["fine", "passed"]]
    assert list(Ledger(root).entries()) == ["fine"]


def test_suite_is_due_again_only_when_its_inputs_change(root):
    perform(root, [FINE], "due")
    commit(root, {"README.md": "other"})
    assert perform(root, [FINE], "due").reasons == {"fine": "inputs unchanged"}
    assert list(perform(root, [FINE], "all").results) == ["fine"]
    commit(root, {"src/a.py": "2"})
    assert list(perform(root, [FINE], "due").results) == ["fine"]


def test_uncommitted_inputs_run_but_are_not_recorded(root):
    (root / "src/new.py").write_text("")
    run = perform(root, [FINE], "due")
    assert run.results["fine"].verdict == "passed"
    assert "not recorded" in run.reasons["fine"]
    assert Ledger(root).entries() == {}


def test_make_test_leaves_the_checkout_alone(root):
    assert perform(root, [Suite("check", "always", commands=FINE.commands)], "ci").results["check"].verdict == "passed"
    assert not Ledger(root).path.exists()


def test_missing_service_fails_only_the_suites_that_need_it(root, monkeypatch):
    @contextmanager
    def refused():
        raise OSError("no engine")
        yield

    monkeypatch.setitem(runner.SERVICES, "docker", refused)
    run = perform(root, [Suite("nodes", "due", commands=FINE.commands, needs=("docker",)), FINE], "due")
    assert {name: result.verdict for name, result in run.results.items()} == {"nodes": "failed", "fine": "passed"}


def test_suite_whose_tests_all_skip_is_not_recorded(root):
    commit(root, {"tests/test_it.py": "import pytest\ndef test_it():\n    pytest.skip('no tool')\n"})
    run = perform(root, [Suite("idle", "due", ("tests/test_it.py",))], "due")
    assert run.report(every_suite=False).endswith("0 passed, 0 failed, 1 skipped")
    assert Ledger(root).entries() == {}


def test_hanging_suite_is_ended(root):
    suite = Suite("hangs", "due", commands=(("python", "-c", "import time; time.sleep(600)"),))
    assert execute(suite, root, limit=0.5).verdict == "timed out"


def test_later_pass_wins_after_a_merge(root):
    ledger = Ledger(root)
    ledger.path.write_text("a new 2026-12-02T10:00 5\na old 2026-12-01T10:00 7\n")
    assert ledger.entries() == {"a": Entry("new", datetime(2026, 12, 2, 10, tzinfo=UTC), 5)}


def test_unknown_suite_is_refused(capsys):
    with pytest.raises(SystemExit):
        runner.main(["lnog"])
    assert "no such suite: lnog" in capsys.readouterr().err
