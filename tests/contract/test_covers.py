"""Every test declares what it covers, and the declarations fit the tree: docs/testing.md#what-a-test-covers."""

from posixpath import dirname

import pytest

from tests.runner import run
from tests.runner.planted import FAULTS, plant
from tests.runner.release_set import RELEASE_SET
from tests.runner.selection import list_toy_files, read_covers, select_tests
from tests.runner.suites import CODE, ROOT, SUITES, is_within

COVERS = ("tests/runner/suites.py", "tests/runner/selection.py", "tests/runner/planted.py")

# These hold unrelated subjects, so a test that declared one would hide every gap in it.
MIXED = {"sloth", "sloth/cli", "sloth/cluster", "sloth/model", "sloth/operations", "sloth/phases", "sloth/runtime"}
OF_SUITES = {path for suite in SUITES for path in suite.covers.split()}


def test_every_toy_file_declares_its_subject():
    assert [test.path for test in list_toy_files() if not (test.covers or test.needs_server)] == [], (
        'add COVERS = ("sloth/…",) below its imports'
    )


def test_no_other_file_has_a_declaration_that_nothing_reads():
    others = set((ROOT / "tests").rglob("test_*.py")) - {ROOT / test.path for test in list_toy_files()}
    assert sorted(filter(read_covers, others)) == [], "move it to `covers` of its suite"


def test_every_suite_with_real_parts_declares_its_subject():
    assert [suite.name for suite in SUITES if suite.tests and bool(suite.covers) == suite.is_toy] == []


def test_toy_suites_need_no_service_and_build_nothing():
    assert [suite.name for suite in SUITES if suite.is_toy and (suite.needs or suite.builds)] == []


def test_declared_paths_exist():
    declared = [(test.path, path) for test in list_toy_files() for path in test.covers]
    declared += [("tests/runner/suites.py", path) for path in OF_SUITES]
    assert [(file, path) for file, path in declared if path.endswith("/") or not (ROOT / path).exists()] == []


def test_no_toy_file_declares_a_folder_of_unrelated_subjects():
    assert [test.path for test in list_toy_files() if MIXED.intersection(test.covers)] == []


def test_every_source_folder_is_covered():
    declared = tuple(OF_SUITES.union(*(test.covers for test in list_toy_files())) - MIXED - set(CODE))
    modules = (file for top in ("sloth", "providers", "distributions") for file in (ROOT / top).rglob("*.py"))
    folders = {file.parent.relative_to(ROOT).as_posix() for file in modules if file.name != "__init__.py"}
    assert sorted(folder for folder in folders - set(map(dirname, declared)) if not is_within(folder, declared)) == []


def test_all_source_owes_a_suite_and_no_short_cut_is_idle():
    tops = set(CODE) - {"tests"}
    owed = select_tests(OF_SUITES | tops).owed
    names = {suite.name for suite in owed.values()}
    assert tops <= set(owed)
    assert [name for name in names if len(run.select(SUITES, [name])) != 1] == [], "that is also a group's name"
    assert [suite.name for suite in run.select(SUITES, ["short"]) if suite.name not in {*names, *RELEASE_SET}] == []


@pytest.mark.parametrize("name", FAULTS)
def test_a_fault_can_still_be_planted(name):
    source = (ROOT / FAULTS[name].file).read_text("utf-8")
    assert plant(source, FAULTS[name]) != source
