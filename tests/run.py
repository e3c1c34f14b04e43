"""`make test`: every stage in order, stopping at the first that fails. Leaves nothing running that it started itself."""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from tests import again
from tests.homes import memory, new_home

ROOT = Path(__file__).resolve().parent.parent
BIN = Path(sys.executable).parent
CODE = ["sloth", "providers", "distributions", "addons", "templates", "tests", "tools"]
PLAIN = [
    f"tests/{name}" for name in ("unit", "contract", "cli", "compat", "packaging", "fleet", "kube")
]  # what needs no container
# What `make test` has no time for; `make deep` runs it, and CI both. `make long` has what CI has no time for.
RUNS = "tests/clouds/runs"  # whole runs at two clouds, in processes of their own
KILLS = "tests/clouds/runs/test_kills.py"
LARGE = "tests/clouds/runs/test_large.py"  # CI has the same with small stacks, in adapter/test_life.py
# Minutes of engine runs.
ENGINE = [
    f"tests/clouds/{name}.py"
    for name in (
        "adapter/test_names",
        "adapter/test_interrupts",
        "adapter/test_trouble",
        "adapter/test_other_clouds",
        "test_lost_answers",
    )
]
# Kills all along a run of the verbs that change much.
MATRIX = [f"tests/unit/app/test_{name}.py" for name in ("kill", "upgrade_kill", "restore_kill", "recover_kill", "kill_nodes")]
EVENING = "tests/e2e/test_first_evening.py"  # the cluster of `make test`; the others are in `make deep`
HA = "tests/e2e/test_ha.py"  # runs alone: beside another cluster, its five nodes starve on two cores
SLOWEST = [f"tests/e2e/{name}" for name in ("test_faults.py", "two_nodes", "test_clouds.py")]  # started first
INSTALLS = "tests/integrations/installs"
LONG = "tests/e2e/long"
STORY = "tests/e2e/long/test_distributions.py"
STANDINS = ["tests/standins/test_refusals.py", "tests/standins/test_agree.py"]  # those that run no Kubernetes
MEASURED = "SLOTH_COVERAGE"  # set by .ci/run: its unit tests run once, measured
COVERAGE_FLOOR = 85  # per cent of branches and lines
unsteady: list[str] = []  # passed at the second try only


def run(*command: str) -> None:
    """Run one command from the project's root, in a home that no other one has used; leave with its exit code if it fails."""
    with new_home() as env:
        run_at(env, *command)


def run_at(env: Mapping[str, str], *command: str) -> None:
    """The same in this home."""
    print("+ " + " ".join(command), flush=True)
    code = subprocess.run(command, cwd=ROOT, env=env, check=False).returncode
    if code:
        raise SystemExit(code)


def check() -> None:
    """Style, types and import contracts."""
    run(str(BIN / "ruff"), "check", *CODE)
    run(str(BIN / "ruff"), "format", "--check", *CODE)
    run(str(BIN / "mypy"), "sloth", "providers", "distributions", "addons")
    run(str(BIN / "lint-imports"))


def unit() -> None:
    """Everything that needs no container."""
    if os.environ.get(MEASURED):
        coverage()
    else:
        _unit()


def coverage() -> None:
    """The same tests, measured, which takes longer: the gate."""
    _unit("--cov", "--cov-branch", "--cov-report=term:skip-covered", f"--cov-fail-under={COVERAGE_FLOOR}")


def _unit(*words: str) -> None:
    limit = ["--timeout", "180"]  # seconds: nothing here takes a tenth of that, so a test that hangs is named soon
    _parallel("loadfile", *words, *limit, *PLAIN, *STANDINS, "-m", "not kube", *_without(*MATRIX), workers=3, place=memory())


def explore() -> None:
    """The properties with examples that nobody has seen yet; more of them where a test sets no number."""
    os.environ["SLOTH_EXPLORE"] = "1"
    _parallel("worksteal", "-m", "hypothesis and not kube", *PLAIN)


def clouds() -> None:
    """The real engine (built from its module where it is not here yet) against fake clouds."""
    _engine()
    _parallel("loadfile", "tests/clouds", *_without(RUNS, *ENGINE), place=memory())


def deep() -> None:
    """Runs that are killed; whole runs at clouds that are killed or searched for secrets; real clusters hurt."""
    timed("kills", lambda: _parallel("load", *MATRIX, place=memory()))
    _engine()
    timed("engine", lambda: _parallel("loadfile", *ENGINE, RUNS, *_without(KILLS, LARGE), place=memory()))
    timed("engine kills", lambda: _parallel("load", KILLS, place=memory()))
    timed("nodes", lambda: with_engine(lambda: e2e(without=EVENING)))


def _without(*paths: str) -> list[str]:
    return [word for path in paths for word in ("--ignore", path)]


def _parallel(how: str, *words: str, workers: int = 2, place: str | None = None) -> None:
    """`place`: where temporary files go; None = where this system has them."""
    command = [str(BIN / "pytest"), "-q", "-n", str(workers), "--dist", how, "--durations=10", *words]
    print("+ " + " ".join(command), flush=True)
    with new_home() as env, tempfile.TemporaryDirectory(prefix="sloth-", dir=place, ignore_cleanup_errors=True) as files:
        env.pop("PYTHONDONTWRITEBYTECODE", None)  # else every worker of every stage compiles the tests and pytest's plugins again
        if place:
            env["TMPDIR"] = files
        code, tests = again.pytest(command, [str(BIN / "pytest"), "-q", "--timeout=900"], env, ROOT)
    unsteady.extend(tests)
    again.remember(tests)
    if code:
        raise SystemExit(code)


def _engine() -> None:
    from sloth.pulumi.install import install_tool

    print("+ have the Pulumi engine", flush=True)
    install_tool(lambda event: print(f"  {event.title} {event.detail}", flush=True) if event.kind == "note" else None)


def with_engine(work: Callable[[], None]) -> None:
    """Have a Docker engine and the mirror, do the work, and stop the engine if it was started here."""
    from sloth.operations.doctor.engine import answers
    from sloth.operations.doctor.look import stop_engine

    ours = not answers()
    with new_home() as env:
        run_at(env, str(BIN / "sloth"), "doctor", "--fix", "--yes")
        try:
            run_at(env, str(BIN / "sloth"), "mirror", "create")
            work()
        finally:
            if ours:
                stop_engine(Path(env["XDG_DATA_HOME"]) / "sloth")


def _real(*paths: str) -> None:
    # Nodes wait for one another much of the time, so two modules share two cores well; each has hosts or a cluster of its own.
    _parallel("loadfile", "--no-loadscope-reorder", *paths)


def _clusters() -> list[str]:
    found = sorted(str(path.relative_to(ROOT)) for path in (ROOT / "tests/e2e").glob("test_*.py"))
    return list(dict.fromkeys([*SLOWEST, *found]))


def lab() -> None:
    """Real containers, no Kubernetes."""
    _real("tests/lab")


def e2e(without: str = "") -> None:
    """Real clusters."""
    _parallel("loadfile", HA, workers=1)
    _real(*(path for path in _clusters() if path not in (HA, without)))


def kube() -> None:
    """A real kube-apiserver with etcd, from the mirror."""
    _parallel("loadfile", "-m", "kube", "tests/kube", place=memory())


def real() -> None:
    """The real API server, real containers, and one cluster."""
    kube()
    _real(EVENING, "tests/lab")


def long() -> None:
    """Kills at every single moment; real clusters that are upgraded, lost and restored, whose keys rotate: minutes each."""
    os.environ["SLOTH_ALL_MOMENTS"] = "1"
    timed("every kill", lambda: _parallel("load", *MATRIX))
    _engine()
    timed("every engine kill", lambda: _parallel("load", KILLS, LARGE, "tests/clouds/test_lost_answers.py"))
    timed("nodes", lambda: with_engine(lambda: _parallel("loadfile", LONG, "--ignore", STORY)))


def distributions() -> None:
    """One story over kubeadm, K3s and RKE2 (stand-ins, or what SLOTH_E2E_K3S and SLOTH_E2E_RKE2 name), and stand-ins alone."""
    run(str(BIN / "pytest"), "-q", "--durations=15", "tests/standins", STORY)


def vm(module: str) -> None:
    """One suite in a virtual machine. Each of its tests takes minutes and needs the earlier ones: the first failure ends it."""
    _parallel("loadfile", "--exitfirst", f"tests/vm/{module}.py", workers=1)


def installs() -> None:
    """A dry run of a release, installed in every way; its container image runs the demo."""
    _parallel("loadfile", INSTALLS, workers=1)


def integrations() -> None:
    """sloth in other tools: Terraform, VS Code, the documentation site; arm64 programs; the clouds' controllers."""
    _parallel("loadfile", "tests/integrations", *_without(INSTALLS), workers=1)


def timed(name: str, work: Callable[[], None]) -> None:
    """Say what it took. CPU seconds of processes, without those in containers, tell more where others use the machine too."""
    started, before = time.monotonic(), _cpu()
    work()
    print(f"{name}: {time.monotonic() - started:.0f} s, {_cpu() - before:.0f} s of CPU\n", flush=True)


def _cpu() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def main(stage: str) -> None:
    """Run one stage, or all of them."""
    started = time.monotonic()
    stages: dict[str, Callable[[], None]] = {
        "check": check,
        "unit": unit,
        "coverage": coverage,
        "explore": explore,
        "clouds": clouds,
        "deep": deep,
        "kube": lambda: with_engine(kube),
        "lab": lambda: with_engine(lab),
        "e2e": lambda: with_engine(e2e),
        "vm": lambda: with_engine(lambda: vm("test_ssh_host")),
        "vm-laptop": lambda: with_engine(lambda: vm("test_laptop")),
        "long": long,
        "installs": lambda: with_engine(installs),
        "integrations": lambda: with_engine(integrations),
        "distributions": lambda: with_engine(distributions),
    }
    if stage == "all":
        timed("check", check)
        timed("unit", unit)
        timed("clouds", clouds)
        timed("real", lambda: with_engine(real))
    else:
        stages[stage]()
    again.tell(unsteady)
    print(f"{stage}: all green in {time.monotonic() - started:.0f} s", flush=True)


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else "all")
