"""Everyday work stays cheap. The tests count modules and bytes, which do not depend on the machine's load."""

import subprocess
import sys
from pathlib import Path

import pytest

from sloth.demo.fake_api_server import DemoKube
from sloth.kube.audit import reading
from sloth.model.common_command_options import Options
from sloth.operations.audit.actions import show_entries
from sloth.operations.audit.filters import AuditFilter
from tools.bench.everyday import open_home, write_deploys

COVERS = (
    "sloth/cli/app", "sloth/cli/top_level_commands.py", "sloth/web/startup.py", "sloth/kube/audit/reading.py",
    "tools/bench/everyday.py",
)  # fmt: skip

ENGINE = ("sloth.phases", "sloth.runtime.run_context", "sloth.engine.phase_runner", "paramiko", "rich", "cryptography")
REPORT = "import atexit, sys\natexit.register(lambda: print('\\n', *sys.modules))\n"


def list_modules(program, *words, **where):
    command = [sys.executable, "-c", REPORT + program, *words]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False, **where)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1].split()


def count_own(modules):
    return sum(name.startswith("sloth.") for name in modules)


@pytest.fixture(scope="module")
def pipeline():
    with DemoKube() as kube, open_home(kube) as (home, env):
        yield {"cwd": home, "env": env}


@pytest.mark.parametrize(
    ("line", "budget"),
    [("app logs", 170), ("app exec -- hostname", 190), ("app deploy registry.example/store:2 --dry-run", 275)],
)
def test_credential_loads_neither_the_engine_nor_other_commands(pipeline, line, budget):
    modules = list_modules("from sloth.cli.entry import run\nrun()", *line.split(), **pipeline)
    assert [name for name in modules if name.startswith((*ENGINE, "sloth.config", "sloth.cli.top_level_commands"))] == []
    assert count_own(modules) <= budget


def test_web_server_starts_without_the_engine():
    modules = list_modules("import sloth.cli.ui_start")
    assert [name for name in modules if name.startswith(ENGINE)] == []
    assert count_own(modules) <= 900


@pytest.fixture
def count_show(monkeypatch):
    """Return the bytes that `audit show` reads from a data directory."""
    sizes, open_file = [], Path.open

    class Counting:
        def __init__(self, file):
            self.file, self.fileno, self.seek = file, file.fileno, file.seek

        def __enter__(self):
            return self

        def __exit__(self, *_):
            self.file.close()

        def read(self, size):
            sizes.append(len(data := self.file.read(size)))
            return data

    def open_counted(path, *modes, **options):
        file = open_file(path, *modes, **options)
        return Counting(file) if path.suffix == ".jsonl" else file

    def count(folder):
        sizes.clear()
        with monkeypatch.context() as patch:
            patch.setattr(Path, "open", open_counted)
            calls = show_entries(Options(state_dir=folder), AuditFilter()).data["calls"]
        assert (len(calls), calls[-1]["name"]) == (50, "app deploy")
        return sum(sizes)

    return count


def test_audit_show_reads_as_much_of_a_long_log_as_of_a_short_one(tmp_path, count_show):
    for deploys in (10, 100):
        write_deploys(tmp_path / str(deploys) / "audit", deploys)
    assert reading.verify(tmp_path / "10/audit").finding is None
    assert 0 < count_show(tmp_path / "100") == count_show(tmp_path / "10") < (tmp_path / "10/audit/audit.jsonl").stat().st_size


def test_result_without_a_beginning_causes_no_full_read(tmp_path, count_show, monkeypatch):
    monkeypatch.setattr(reading, "_MAX_PENDING_CALLS", 60)
    write_deploys(tmp_path / "audit", 30)
    with (log := tmp_path / "audit/audit.jsonl").open("a") as file:
        file.write('{"event": "end", "id": "begun on a full disk"}\n')
    assert count_show(tmp_path) < log.stat().st_size / 3
