"""`make planted`: switch off one guard at a time in a copy of the checkout, and see whether `make quick` fails."""

from __future__ import annotations

import argparse
import ast
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from tests.runner.homes import new_home
from tests.runner.release_set import digest_files
from tests.runner.suites import ROOT


@dataclass(frozen=True)
class Fault:
    """A statement that is put at the start of a function."""

    file: str
    function: str
    statement: str = "return"


FAULTS = {
    "old-state": Fault("sloth/runtime/state_sync/compare_and_update_replicas.py", "_judge"),
    "unasked-prune": Fault(
        "sloth/operations/maintenance/schedule_window_jobs.py", "_list_jobs", "object.__setattr__(maintenance, 'prune', True)"
    ),
    "hand-over": Fault("sloth/phases/volumes/migration/migrate.py", "migrate_volumes", "return cluster"),
    "volumes": Fault("sloth/phases/volumes/guard.py", "accept_loss", "return cluster"),
    "consent": Fault("sloth/cluster/data_loss_consent.py", "_require_data_loss_flag"),
    "quorum": Fault("sloth/phases/kubernetes/etcd_quorum_guard.py", "_enforce_verdict"),
    "protect": Fault("sloth/runtime/refuse_wrong_spec.py", "enforce_protection"),
    "secrets-key": Fault("sloth/phases/check_state_has_encryption_keys.py", "refuse_unknown_keys"),
    "unfinished": Fault("sloth/phases/unfinished_operations.py", "find_blocker"),
    "last-copy": Fault("sloth/backup/pruning.py", "_choose_best_volume_backups", "return []"),
    "rollback-keys": Fault("sloth/operations/state/keep_new_keys_on_rollback.py", "with_later_keys", "return record"),
    "second-cluster": Fault("sloth/operations/backup/prepare_lost_cluster_restore.py", "check_second_cluster", "return []"),
}


def plant(source: str, fault: Fault) -> str:
    """Return a module's text with the fault. Raises ValueError unless exactly one function has that name."""
    [function] = [
        node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.FunctionDef) and node.name == fault.function
    ]
    first, lines = function.body[0], source.splitlines(keepends=True)
    lines.insert(first.lineno - 1, f"{' ' * first.col_offset}{fault.statement}\n")
    return "".join(lines)


def try_fault(name: str, copy: Path) -> bool:
    """Print a row. Return whether a selected test fails with the fault, and passes without it."""
    fault = FAULTS[name]
    source = (copy / fault.file).read_text("utf-8")
    (copy / fault.file).write_text(plant(source, fault), "utf-8")
    before = os.times()
    quick = _run_module(copy, "tests.runner.quick", fault.file)
    after = os.times()
    (copy / fault.file).write_text(source, "utf-8")
    failed = re.search(r"(?m)^(?:FAILED|ERROR) (\S+::.*?)(?: - .*)?$", quick.stdout)
    if failed:
        verdict = "found" if _run_module(copy, "pytest", failed[1]).returncode == 0 else "fails anyway"
    else:
        verdict = "did not run" if quick.returncode else "missed"
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    evidence = failed[1] if failed else f"\n{quick.stdout}{quick.stderr}"
    print(f"{name:16} {verdict:12} {after.elapsed - before.elapsed:4.0f} s {cpu:4.0f} CPU s  {evidence}", flush=True)
    return verdict == "found"


def _run_module(copy: Path, *words: str) -> subprocess.CompletedProcess[str]:
    with new_home() as env:
        env["PYTHONPATH"] = str(copy)  # else child processes import the checkout
        return subprocess.run([sys.executable, "-m", *words], cwd=copy, env=env, capture_output=True, text=True, check=False)


def main(words: Sequence[str]) -> int:
    """Return 1 unless every fault is found."""
    parser = argparse.ArgumentParser(prog="python -m tests.runner.planted", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="FAULT", default=list(FAULTS), help=", ".join(FAULTS))
    names = parser.parse_args(words).names
    if unknown := [name for name in names if name not in FAULTS]:
        parser.error(f"no such fault: {', '.join(unknown)}; --help lists them")
    with tempfile.TemporaryDirectory(prefix="sloth-planted-") as folder:
        copy = Path(folder)
        for file in digest_files(ROOT):
            (copy / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / file, copy / file)
        found = sum(try_fault(name, copy) for name in names)
    print(f"{found} of {len(names)} faults found")
    return int(found < len(names))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
