"""Every shell script passes ShellCheck, but for the older ones in older_shell_scripts.txt."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest

from tests import tools
from tests.runner.suites import ROOT

COVERS = (
    "tools/venv.sh",
    ".ci/run",
    "sloth/certificates/files",
    "sloth/health/files",
    "sloth/k3s_family/files",
    "sloth/mesh/files",
    "sloth/node_setup/files",
    "sloth/security/files",
)

VERSION = "0.11.0"
SHEBANG = re.compile(rb"#!\s*\S*/(env\s+(-\S+\s+)*)?(busybox\s+)?(a|ba|da|k)?sh\b")
# Programs wrote these: what releases stored, and golden files.
GENERATED = re.compile(r"tests/(compat/[0-9a-f]{7,}|golden)/")
OLDER = [line for line in Path(__file__).with_name("older_shell_scripts.txt").read_text().splitlines() if line[:1] != "#"]
MAX_OLDER = 86


def is_script(path):
    if not path.is_file():
        return False
    with path.open("rb") as stream:
        return path.suffix in (".sh", ".bash") or bool(SHEBANG.match(stream.readline(200)))


def list_scripts(root):
    """List the scripts of a checkout, also those that are not committed yet."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    names = subprocess.check_output(command, cwd=root, text=True).split("\0")
    return sorted({name for name in names if not GENERATED.match(name) and is_script(root / name)})


def install_shellcheck():
    try:
        return tools.conda("shellcheck", VERSION) / "shellcheck"
    except (AssertionError, pytest.skip.Exception) as error:
        tools.missing(f"ShellCheck cannot be installed from conda-forge: {str(error).strip()[-200:]}")


def run_shellcheck(root, scripts):
    """Return the findings of each script that has some. Nobody's own settings count."""
    command = [install_shellcheck(), "--norc", "--format=json1", "--", *scripts]
    env = {name: value for name, value in os.environ.items() if name != "SHELLCHECK_OPTS"}
    done = subprocess.run(command, cwd=root, env=env, capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1), done.stderr
    findings = {}
    for finding in json.loads(done.stdout)["comments"]:
        findings.setdefault(finding["file"], []).append("{file}:{line}: SC{code}: {message}".format(**finding))
    return findings


@pytest.fixture(scope="module")
def findings():
    return run_shellcheck(ROOT, list_scripts(ROOT))


def test_new_scripts_pass_shellcheck(findings):
    lines = [line for script, found in findings.items() if script not in OLDER for line in found]
    assert not lines, "\n".join(lines)


def test_list_of_older_scripts_only_shrinks(findings):
    assert [script for script in OLDER if script not in findings] == [], "these pass or are gone: take them off the list"
    assert len(OLDER) <= MAX_OLDER, "correct the new script instead"


@pytest.mark.parametrize(("ci", "outcome"), [("", pytest.skip.Exception), ("true", pytest.fail.Exception)])
def test_without_shellcheck_only_ci_fails(monkeypatch, tmp_path, ci, outcome):
    monkeypatch.setattr(tools, "_ROOT", tmp_path)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv("CI", ci)
    with pytest.raises(outcome, match="micromamba is not installed" if ci else "ShellCheck cannot be installed"):
        install_shellcheck()


def test_a_fault_is_found_in_any_kind_of_script(tmp_path, monkeypatch):
    scripts = {"no-shebang.sh": "", "plain": "#!/bin/sh\n", "by env": "#!/usr/bin/env bash\n", "flags": "#! /bin/dash -e\n"}
    others = {"program": "#!/usr/bin/env python3\n", "other-shell": "#!/bin/fish\n", "notes.md": "\n#!/bin/sh\n"}
    for name, start in {**scripts, **others}.items():
        (tmp_path / name).write_text(f"{start}rm $1\n")
    (tmp_path / "good.sh").write_text('#!/bin/sh\nrm "$1"\n')
    monkeypatch.setenv("SHELLCHECK_OPTS", "--exclude=SC2086")
    subprocess.run(["git", "init", "--quiet"], cwd=tmp_path, check=True)
    assert set(run_shellcheck(tmp_path, list_scripts(tmp_path))) == set(scripts)
