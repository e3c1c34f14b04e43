"""What `make test` says first."""

import subprocess
from pathlib import Path

import pytest

from tests.runner import prerequisites

COVERS = ("tests/runner/prerequisites.py",)


@pytest.mark.parametrize(("ci", "code"), [("", 0), ("true", 1)])
def test_bare_machine_is_told_every_gap_and_fails_only_in_ci(ci, code, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CI", ci)
    assert prerequisites.main() == code
    printed = capsys.readouterr().out
    for gap in (prerequisites.DOCKER, *prerequisites.PROGRAMS):
        assert f"no {gap.name}:" in printed
        assert gap.remedy in printed


def test_ci_passes_without_the_public_files(monkeypatch):
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr(prerequisites, "find_gaps", lambda: [prerequisites.PUBLIC_FILES])
    assert prerequisites.main() == 0


@pytest.mark.parametrize("uid", [0, 1000])
def test_installations_come_first_and_only_root_gets_packages(uid, monkeypatch, capsys):
    monkeypatch.setattr("os.geteuid", lambda: uid)
    monkeypatch.setattr("shutil.which", lambda name: name == "apt-get")
    monkeypatch.setattr(prerequisites, "succeeds", lambda *_: False)
    prerequisites.main()
    announced = capsys.readouterr().out.partition("skipping")[0]
    assert ".venv" in announced
    assert ("with apt" in announced) == (uid == 0)


@pytest.mark.parametrize("status", [0, 12])
def test_make_up_names_make_ui_only_where_doctor_fails(status, tmp_path):
    (tmp_path / "sloth").write_text(f'#!/bin/sh\necho "ran $1"\nexit {status}\n')
    (tmp_path / "sloth").chmod(0o755)
    command = ["make", "-f", Path(__file__).parents[3] / "Makefile", "-o", "install", "up", f"BIN={tmp_path}"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert ("make ui" in done.stderr) == ("ran up" not in done.stdout) == bool(done.returncode) == bool(status)
