"""The release set keeps its limit, and a pass counts only for the source that it ran on."""

import re
import shutil

import pytest

from tests.runner import run
from tests.runner.execute import Result
from tests.runner.release_set import MAX_MINUTES, RELEASE_SET, TYPED_PAGES
from tests.runner.suites import ROOT, SUITES, Suite
from tests.unit.test_commit import git

COVERS = ("tests/runner/release_set.py", "tests/runner/run.py", "tests/runner/suites.py")

TEAM, KILLS = "long/team", "long/kills"


def test_set_stays_within_its_limit():
    suites = run.select(SUITES, ["release"])
    assert sorted(suite.name for suite in suites) == sorted(RELEASE_SET)
    assert sum(suite.minutes for suite in suites) <= MAX_MINUTES


def test_table_of_claims_names_exactly_the_set():
    table = (ROOT / "docs/testing.md").read_text("utf-8").partition("| claim | suites |")[2].partition("\n\n")[0]
    assert {name for row in table.strip().splitlines() for name in re.findall("`(.+?)`", row.split("|")[2])} == set(RELEASE_SET)


def test_typed_pages_exist():
    assert [page for page in TYPED_PAGES.values() if not (ROOT / page).is_file()] == []
    assert set(TYPED_PAGES) <= set(RELEASE_SET)


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Runs the command on a set of two suites, and returns its exit code and the suites that ran."""
    git(tmp_path, "init")
    (tmp_path / ".gitignore").write_text("build/\n")
    (tmp_path / "old.py").touch()
    git(tmp_path, "add", ".")
    monkeypatch.setattr(run, "ROOT", tmp_path)
    monkeypatch.setattr(run, "SUITES", [Suite(name, "long", 3, (f"tests/{name}.py",)) for name in (TEAM, KILLS, "long/other")])
    monkeypatch.setattr(run, "_interrupt_on_signals", lambda: None)

    def start(*words, verdict="passed", skips=(), meanwhile=lambda: None):
        ran = []

        def execute(suite, *_, **__):
            ran.append(suite.name)
            meanwhile()
            return Result(verdict, skips=skips)

        monkeypatch.setattr(run, "execute", execute)
        return run.main(words), ran

    return start


def test_parts_add_up(start, capsys):
    start(TEAM, skips=["no tool"])
    assert start("release", "--list") == (0, [])
    assert capsys.readouterr().out.endswith(f"with skipped tests: {TEAM}\nmissing, about 3 minutes: {KILLS}\n")
    assert start("release") == (0, [KILLS])
    assert start("release") == (0, [])
    assert start("release", TEAM) == (0, [TEAM])


@pytest.mark.parametrize("verdict", ["failed", "timed out", "skipped"])
def test_any_other_result_takes_a_pass_back(start, verdict):
    start("release")
    start(TEAM, verdict=verdict)
    assert start("release", verdict=verdict) == (1, [TEAM])


@pytest.mark.parametrize(
    ("file", "repeated"),
    [
        ("old.py", [TEAM, KILLS]),
        ("new.py", [TEAM, KILLS]),
        ("tests/long/kills.py", [KILLS]),
        ("README.md", [TEAM]),
        ("CHANGELOG.md", []),
    ],
)
def test_edit_outdates_the_passes_of_those_that_try_the_file(start, tmp_path, monkeypatch, file, repeated):
    monkeypatch.setitem(TYPED_PAGES, TEAM, "README.md")
    (tmp_path / "tests/long").mkdir(parents=True)
    start("release")
    (tmp_path / file).write_text("edited")
    assert start("release") == (0, repeated)


@pytest.mark.parametrize(("more", "repeated"), [("", []), ("import os", [TEAM, KILLS])])
def test_passes_outlast_only_the_new_version_number(start, tmp_path, more, repeated):
    (tmp_path / "sloth").mkdir()
    (tmp_path / "sloth/__init__.py").write_text('__version__ = "0.3.0.dev0"\n')
    start("release")
    (tmp_path / "sloth/__init__.py").write_text(f'__version__ = "0.3.0"\n{more}')
    assert start("release") == (0, repeated)


def test_suite_that_met_an_edit_counts_for_neither_source(start, tmp_path):
    assert start("release", meanwhile=(tmp_path / "new.py").touch)[0] == 1
    (tmp_path / "new.py").unlink()
    assert start("release") == (0, [TEAM, KILLS])


def test_unknown_source_keeps_no_pass(start, tmp_path):
    shutil.rmtree(tmp_path / ".git")
    assert start(TEAM) == (0, [TEAM])
    assert start("release") == (1, [TEAM, KILLS])
