"""The runner, on a small tree with the real pytest."""

import fcntl
import itertools
import os
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from tests import tools
from tests.runner import progress
from tests.runner import run as runner
from tests.runner.execute import execute
from tests.runner.suites import ROOT, SUITES, Suite

COVERS = ("tests/runner/run.py", "tests/runner/execute.py", "tests/runner/progress.py")

FINE = Suite("fine", "gate", 1, commands=(("python", "-c", "pass"),))
BROKEN = Suite("broken", "gate", 1, commands=(("python", "-c", "raise SystemExit(3)"), ("python", "-c", "pass")))

# The command, with one suite that cleans up after Ctrl-C until the file `done` exists.
RUNNER = """
import pathlib, sys
from tests.runner import run
from tests.runner.suites import Suite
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
run.ROOT, run.SUITES = pathlib.Path(sys.argv[1]), [Suite("waits", "gate", 1, commands=(("python", "-c", WAITS),))]
sys.exit(run.main(["gate"]))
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


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / "cache"))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    for name in [name for name in os.environ if name.startswith(("PYTEST", "COV", "SLOTH_TEST", "SLOTH_UNDER_TEST"))]:
        monkeypatch.delenv(name)
    monkeypatch.delenv("CI", raising=False)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "repo").mkdir()
    write(tmp_path / "repo", {"src/a.py": "1", "tests/other.txt": "", "pytest.ini": "[pytest]\n"})
    return tmp_path / "repo"


def perform(root, suites):
    run = runner.Run(root)
    run.perform(suites)
    return run


def test_run_goes_on_after_a_failure(root):
    run = perform(root, [BROKEN, FINE])
    *table, last = run.report().splitlines()
    assert last == "1 passed, 1 failed"
    assert [line.split()[:2] for line in table[2:4]] == [["broken", "failed"], ["fine", "passed"]]


def test_report_ends_with_the_failed_suites_and_their_tests(root):
    write(root, {"tests/test_it.py": "def test_it():\n    raise OSError('no space')\n"})
    run = perform(root, [Suite("full", "gate", 1, ("tests/test_it.py",)), FINE])
    assert run.report().splitlines()[-4:-2] == [
        "full failed; run it again with `make test SUITES=full`",
        "  test_it: OSError: no space",
    ]


def test_missing_service_fails_only_the_suites_that_need_it(root, monkeypatch):
    @contextmanager
    def refused():
        raise OSError("no engine")
        yield

    monkeypatch.setitem(runner.SERVICES, "docker", refused)
    run = perform(root, [Suite("nodes", "gate", 1, commands=FINE.commands, needs=("docker",)), FINE])
    assert {name: result.verdict for name, result in run.results.items()} == {"nodes": "failed", "fine": "passed"}


def test_suite_whose_tests_all_skip_counts_them_and_fails_in_ci(root, monkeypatch):
    write(root, {"tests/test_it.py": "import pytest\ndef test_it():\n    pytest.skip('no tool')\n"})
    suites = [Suite("idle", "gate", 1, ("tests/test_it.py",))]
    run = perform(root, suites)
    assert "Skipped tests: 1\n    1  no tool" in run.report()
    assert run.report().endswith("0 passed, 0 failed, 1 skipped")
    monkeypatch.setenv("CI", "true")
    assert perform(root, suites).failures() == 1


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip.Exception), ("true", pytest.fail.Exception)])
def test_missing_tool_fails_in_ci(ci, outcome, monkeypatch):
    monkeypatch.setenv("CI", ci)
    with pytest.raises(BaseException, match="no-such-tool is not installed") as caught:
        tools.require("no-such-tool")
    assert caught.type is outcome


def test_run_goes_on_after_an_error_of_the_runner(root):
    run = perform(root, [Suite("wrong", "gate", 1, commands=FINE.commands, env={"A=B": ""}), FINE])
    assert [result.verdict for result in run.results.values()] == ["failed", "passed"]
    assert "illegal environment variable name" in run.results["wrong"].reason


def test_options_in_the_environment_do_not_narrow_a_suite(root, monkeypatch):
    write(root, {"tests/test_it.py": "def test_good():\n    pass\ndef test_bad():\n    assert False\n"})
    monkeypatch.setenv("PYTEST_ADDOPTS", "-k good")
    assert execute(Suite("both", "gate", 1, ("tests/test_it.py",)), root, None, repeat=False).verdict == "failed"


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
    assert first == signal.SIGKILL or (process.returncode == 130 and "interrupted" in rest)


def test_hanging_suite_is_ended(root):
    suite = Suite("hangs", "gate", 1, commands=(("python", "-c", "import time; time.sleep(600)"),))
    assert execute(suite, root, limit=0.5).verdict == "timed out"


def test_runner_hears_of_each_finished_test(root):
    text = f"def test_one(): pass\ndef test_two(): assert os.path.getsize(os.environ['{progress.VARIABLE}']) == 4\n"
    assert execute(toy(root, text), root, limit=600, repeat=False).verdict == "passed"


def test_process_that_makes_progress_outlives_the_limit():
    with subprocess.Popen(["sleep", "0.3"]) as process:
        assert progress.wait_while_progressing(process, itertools.count().__next__, limit=0.001) == 0


def test_computing_counts_as_progress():
    assert progress.count_cpu_ticks(os.getsid(0)) > 0
    assert progress.count_cpu_ticks(-2) == 0


def test_limit_of_a_test_grows_with_the_load_and_still_ends_it(monkeypatch):
    stretched = [3600, 0]
    monkeypatch.setattr(os, "getloadavg", lambda: (3 * os.cpu_count(), 0, 0))
    assert progress.stretch_limit(10) == 30
    if not signal.getitimer(signal.ITIMER_REAL)[0]:
        pytest.skip("this run has no time limit")
    monkeypatch.setattr(progress, "stretch_limit", lambda _seconds: stretched.pop(0))
    signal.raise_signal(signal.SIGALRM)
    with pytest.raises(pytest.fail.Exception, match="Timeout"):
        signal.raise_signal(signal.SIGALRM)


def test_unknown_suite_is_refused(capsys):
    with pytest.raises(SystemExit):
        runner.main(["lnog"])
    assert "no such suite: lnog" in capsys.readouterr().err


def toy(root, text, options=(), path="tests/test_it.py"):
    write(root, {path: FIRST + text})
    plugins = {"PYTEST_PLUGINS": "xdist.plugin,pytest_cov.plugin,pytest_timeout"}
    return Suite("toy", "gate", 1, (path,), options=options, env=plugins)


@pytest.mark.parametrize(("text", "options"), FALSE_PASSES.values(), ids=FALSE_PASSES)
def test_suite_fails_although_pytest_may_end_with_zero(root, text, options):
    assert perform(root, [toy(root, text, options)]).results["toy"].verdict == "failed"


@pytest.mark.parametrize(("path", "options", "more"), SECOND_TRIES.values(), ids=SECOND_TRIES)
def test_second_try_counts_if_it_leaves_nothing_open(root, path, options, more):
    run = perform(root, [toy(root, UPSET + more, options, path)])
    assert run.results["toy"].unsteady == [f"{path}::test_upset"]


def test_crashed_suite_leaves_no_child(root):
    crash = "import fcntl, os, time; fcntl.flock(f := open('held', 'w'), fcntl.LOCK_EX); os.fork() and os._exit(1); "
    suite = Suite("crashes", "gate", 1, commands=(("python", "-c", crash + "time.sleep(5); os.mkdir('survived')"),))
    assert execute(suite, root, None).verdict == "failed"
    with (root / "held").open() as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # free when the child has ended
    assert not (root / "survived").exists()


def test_failure_is_named_if_the_time_ends_before_its_second_try(root, monkeypatch):
    def too_late(command, _alone, shell):
        shell(command)
        raise subprocess.TimeoutExpired(command, 1)

    monkeypatch.setattr("tests.runner.again.pytest", too_late)
    run = perform(root, [toy(root, WRONG)])
    assert "test_wrong: assert False" in run.report()
    assert run.results["toy"].verdict == "timed out"


def test_machine_without_a_service_skips_its_suites_except_in_ci(root, monkeypatch):
    monkeypatch.setattr("tests.runner.services.can_use_docker", lambda: False)
    suites = [Suite(kind, kind, 1, commands=FINE.commands, needs=("docker",)) for kind in ("test", "gate", "long")]
    report = perform(root, suites).report()
    assert "needs Docker" in report
    assert report.endswith("0 passed, 0 failed, 3 skipped")
    monkeypatch.setenv("CI", "true")
    assert perform(root, suites).failures() == 3


def test_offline_suite_has_a_network_of_its_own(root):
    code = "import os, socket; socket.create_connection((s := socket.create_server(('127.0.0.1', 0))).getsockname()); "
    code += "assert len(open('/proc/net/route').readlines()) < 2"
    result = perform(root, [Suite("it", "gate", 1, commands=(("python", "-c", code),), needs=("offline",))]).results["it"]
    if result.verdict == "skipped":
        pytest.skip(result.reason)
    assert result.verdict == "passed"


def test_coverage_adds_up_the_suites_of_this_run_only(root):
    half = "from src import a\ndef test_it(): a.{}()\n"
    write(root, {"src/a.py": "def one():\n    pass\ndef two():\n    pass\n", "setup.cfg": "[coverage:run]\nsource = src\n"})
    write(root, {f"tests/test_{name}.py": half.format(name) for name in ("one", "two")})
    env = {"PYTEST_PLUGINS": "pytest_cov.plugin", "PYTHONPATH": str(root)}
    halves = [Suite(name, "test", 1, (f"tests/test_{name}.py",), env=env, measured=True) for name in ("one", "two")]
    [floor] = (suite for suite in SUITES if suite.name == "coverage")
    assert perform(root, runner.select([*halves, floor], ["coverage"])).failures() == 0
    assert perform(root, runner.select([halves[0], floor], ["coverage"])).results["coverage"].verdict == "failed"
