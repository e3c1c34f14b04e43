"""The runner, on a small repository with real Git and pytest."""

import fcntl
import os
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from tests import run as runner
from tests import tools
from tests.execute import execute
from tests.ledger import Entry, Ledger
from tests.suites import ROOT, Suite

FINE = Suite("fine", "due", inputs=("src",), commands=(("python", "-c", "pass"),))
BROKEN = Suite("broken", "due", commands=(("python", "-c", "raise SystemExit(3)"), ("python", "-c", "pass")))

# The command, with one suite that cleans up after Ctrl-C until the file `done` exists.
RUNNER = """
import pathlib, sys
from tests import run
from tests.suites import Suite
WAITS = '''
import os, time
try:
    print("started", flush=True)
    time.sleep(60)
except KeyboardInterrupt:
    print("cleaning", flush=True)
    any(os.path.exists("done") or time.sleep(0.01) for _ in range(6000))
    print("cleaned", flush=True)
'''
run.ROOT, run.SUITES = pathlib.Path(sys.argv[1]), [Suite("waits", "due", commands=(("python", "-c", WAITS),))]
sys.exit(run.main(["due"]))
"""

# The beginning of a test module. `first()` is true at its first call in a repository.
FIRST = """
import os, pytest
def first():
    return not os.path.exists("seen") and not os.mkdir("seen")
"""
UPSET = "def test_upset(): assert not first()\n"
WRONG = "def test_wrong(): assert False\n"
WORKER = ("-n", "1")
FALSE_PASSES = {
    "exitfirst": (UPSET + WRONG, ("--exitfirst",)),
    "last worker crashes": ("def test_it(): first() and os._exit(1)\n" + WRONG, (*WORKER, "--max-worker-restart=0")),
    "collection error": ("import nothing_of_the_kind\n", WORKER),
    "coverage": (UPSET + "def unused():\n    pass\n", ("--cov=tests", "--cov-fail-under=100")),
    "skipped at the second try": ("def test_it(): assert not first(); pytest.skip()\n", ()),
    "exit at the second try": ("def test_it(): assert not first(); os._exit(0)\n", ()),
    "os._exit": (WRONG + "def test_it(): os._exit(0)\n", ()),
    "pytest.exit": ("def test_it(): pytest.exit('enough', 0)\n" + WRONG, ()),
}
SECOND_TRIES = {
    "worker": ("tests/test_it.py", (*WORKER, "-k", "not unwanted"), "def test_unwanted(): assert False\n"),
    "coverage": ("tests/test_it.py", ("--cov=tests", "--cov-fail-under=50"), ""),
    "exitfirst on nodes": ("tests/vm/test_it.py", ("--exitfirst",), "def test_later(): pass\n"),
}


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
    for name in [name for name in os.environ if name.startswith(("PYTEST", "COV", "SLOTH_TEST", "SLOTH_UNDER_TEST"))]:
        monkeypatch.delenv(name)
    monkeypatch.delenv("CI", raising=False)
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


def test_report_ends_with_the_failed_suites_and_their_tests(root):
    commit(root, {"tests/test_it.py": "def test_it():\n    raise OSError('no space')\n"})
    run = perform(root, [Suite("full", "due", ("tests/test_it.py",)), FINE], "due")
    assert run.report(every_suite=True).splitlines()[-4:-2] == [
        "full failed; run it again with `make test SUITES=full`",
        "  test_it: OSError: no space",
    ]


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


def test_suite_whose_tests_all_skip_is_not_recorded_and_fails_in_ci(root, monkeypatch):
    commit(root, {"tests/test_it.py": "import pytest\ndef test_it():\n    pytest.skip('no tool')\n"})
    run = perform(root, [Suite("idle", "due", ("tests/test_it.py",))], "due")
    assert run.report(every_suite=False).endswith("0 passed, 0 failed, 1 skipped")
    assert Ledger(root).entries() == {}
    monkeypatch.setenv("CI", "true")
    assert perform(root, run.suites, "due").failures() == 1


def test_pass_without_a_tool_is_not_recorded_since_ci_would_fail_it(root):
    text = f"import pytest\ndef test_one():\n    pytest.skip('{tools.MISSING}helm')\ndef test_two():\n    pass\n"
    commit(root, {"tests/test_it.py": text})
    run = perform(root, [Suite("half", "due", ("tests/test_it.py",))], "due")
    assert "not recorded: tests were skipped for want of a tool" in run.report(every_suite=False)
    assert Ledger(root).entries() == {}


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip.Exception), ("true", pytest.fail.Exception)])
def test_missing_tool_fails_in_ci(ci, outcome, monkeypatch):
    monkeypatch.setenv("CI", ci)
    with pytest.raises(BaseException, match="no-such-tool is not installed") as caught:
        tools.require("no-such-tool")
    assert caught.type is outcome


def test_run_goes_on_after_an_error_of_the_runner(root):
    run = perform(root, [Suite("wrong", "due", commands=FINE.commands, env={"A=B": ""}), FINE], "due")
    assert [result.verdict for result in run.results.values()] == ["failed", "passed"]
    assert "illegal environment variable name" in run.reasons["wrong"]


def test_options_in_the_environment_do_not_narrow_a_suite(root, monkeypatch):
    commit(root, {"tests/test_it.py": "def test_good():\n    pass\ndef test_bad():\n    assert False\n"})
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k good")
    assert execute(Suite("both", "due", ("tests/test_it.py",)), root, None, repeat=False).verdict == "failed"


@pytest.mark.parametrize("first", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGKILL], ids=lambda each: each.name)
def test_suite_cleans_up_when_the_runner_is_ended(root, first, request):
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the tests may run under nohup
    request.addfinalizer(lambda: signal.signal(signal.SIGHUP, before))
    command, env = [sys.executable, "-c", RUNNER, root], {**os.environ, "TMPDIR": str(root.parent)}
    with subprocess.Popen(command, cwd=ROOT, env=env, stdout=subprocess.PIPE, text=True) as process:
        assert "started\n" in process.stdout
        process.send_signal(first)
        assert process.stdout.readline() == "cleaning\n"
        process.terminate()  # as make does when it gets the signal too
        (root / "done").touch()
        rest = process.stdout.read()
    assert rest.startswith("cleaned\n")
    assert first == signal.SIGKILL or (process.returncode == 130 and "inputs changed; interrupted" in rest)
    assert Ledger(root).entries() == {}


def test_hanging_suite_is_ended(root):
    suite = Suite("hangs", "due", commands=(("python", "-c", "import time; time.sleep(600)"),))
    assert execute(suite, root, limit=0.5).verdict == "timed out"


def test_later_pass_wins_after_a_merge(root):
    ledger = Ledger(root)
    ledger.path.write_text("a new 2026-12-02T10:00 5\na old 2026-12-01T10:00 7\n")
    assert ledger.entries() == {"a": Entry("new", datetime(2026, 12, 2, 10, tzinfo=UTC), 5)}


def test_next_pass_drops_conflict_markers_and_removed_suites(root):
    ledger = Ledger(root)
    lines = ["<<<<<<< HEAD", "broken a 2026-12-02T10:00 5", "=======", "removed b 2026-12-01T10:00 7", ">>>>>>> 1a (a b)", "cu"]
    ledger.path.write_text("\n".join(lines))
    perform(root, [BROKEN, FINE], "fine")
    assert [line.split()[0] for line in ledger.path.read_text().splitlines()] == ["#", "broken", "fine"]


def test_runners_at_once_keep_each_others_passes(root):
    names, entry = [f"s{number}" for number in range(20)], Entry("a", datetime(2026, 12, 2, tzinfo=UTC), 5)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: Ledger(root).record(name, entry, names), names))
    assert Ledger(root).entries() == dict.fromkeys(names, entry)


def test_digest_is_the_same_in_a_shallow_clone_with_other_settings(root, tmp_path):
    commit(root, {"src/é.py": ""})
    settings = ["-c", "core.quotePath=false", "-c", "status.showUntrackedFiles=no"]
    subprocess.run(["git", "clone", "-q", "--depth=1", *settings, root.as_uri(), tmp_path / "clone"], check=True)
    assert Ledger(tmp_path / "clone").digest(FINE) == Ledger(root).digest(FINE) is not None
    (tmp_path / "clone/src/new.py").touch()
    assert Ledger(tmp_path / "clone").digest(FINE) is None


def test_suites_run_outside_a_repository(root):
    shutil.rmtree(root / ".git")
    assert perform(root, [FINE], "due").results["fine"].verdict == "passed"
    assert Ledger(root).entries() == {}


def test_unknown_suite_is_refused(capsys):
    with pytest.raises(SystemExit):
        runner.main(["lnog"])
    assert "no such suite: lnog" in capsys.readouterr().err


def test_due_suite_beyond_the_budget_is_named(root):
    run = perform(root, [replace(FINE, builds=71)], "due")
    assert "run `make due`: fine" in run.report(every_suite=False)
    assert run.results == {}


def toy(root, text, options=(), path="tests/test_it.py"):
    commit(root, {path: FIRST + text})
    plugins = {"PYTEST_PLUGINS": "xdist.plugin,pytest_cov.plugin,pytest_timeout"}
    return Suite("toy", "due", (path,), options=options, env=plugins)


@pytest.mark.parametrize(("text", "options"), FALSE_PASSES.values(), ids=FALSE_PASSES)
def test_suite_fails_although_pytest_may_end_with_zero(root, text, options):
    assert perform(root, [toy(root, text, options)], "due").results["toy"].verdict == "failed"
    assert Ledger(root).entries() == {}


@pytest.mark.parametrize(("path", "options", "more"), SECOND_TRIES.values(), ids=SECOND_TRIES)
def test_second_try_counts_if_it_leaves_nothing_open(root, path, options, more):
    run = perform(root, [toy(root, UPSET + more, options, path)], "due")
    assert run.results["toy"].unsteady == [f"{path}::test_upset"]
    assert list(Ledger(root).entries()) == ["toy"]


@pytest.mark.parametrize("name", ["SLOTH_TEST_CLOUDS", "SLOTH_TEST_DIST", "SLOTH_UNDER_TEST"])
def test_pass_of_a_part_or_of_another_build_is_not_recorded(root, monkeypatch, name):
    monkeypatch.setenv(name, "other")
    assert f"not recorded: unset {name}" in perform(root, [FINE], "due").reasons["fine"]
    assert Ledger(root).entries() == {}


def test_crashed_suite_leaves_no_child(root):
    crash = "import fcntl, os, time; fcntl.flock(f := open('held', 'w'), fcntl.LOCK_EX); os.fork() and os._exit(1); "
    suite = Suite("crashes", "due", commands=(("python", "-c", crash + "time.sleep(5); os.mkdir('survived')"),))
    assert execute(suite, root, None).verdict == "failed"
    with (root / "held").open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # free when the child has ended
    assert not (root / "survived").exists()


def test_failure_is_named_if_the_budget_ends_before_its_second_try(root, monkeypatch):
    def too_late(command, _alone, shell):
        shell(command)
        raise subprocess.TimeoutExpired(command, 1)

    monkeypatch.setattr("tests.again.pytest", too_late)
    monkeypatch.setattr(runner, "BUDGET", 120)
    run = perform(root, [toy(root, WRONG)], "due")
    assert "test_wrong: assert False" in run.report(every_suite=False)
    assert run.results["toy"].verdict == "skipped"
