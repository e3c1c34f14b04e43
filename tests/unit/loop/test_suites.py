"""The table of suites fits the tree."""

import re

import pytest

from tests import quick
from tests.ledger import Ledger
from tests.suites import ROOT, SUITES

FILES = sorted(str(path.relative_to(ROOT)) for path in (ROOT / "tests").rglob("test_*.py"))


def test_every_test_file_is_in_a_suite():
    assert [file for file in FILES if not any(suite.includes(file) for suite in SUITES)] == []


def test_tests_of_the_real_api_server_are_in_a_suite_that_has_one():
    """The unit suite leaves them out by their marker."""
    marked = [file for file in FILES if re.search(r"mark\.kube\b", (ROOT / file).read_text("utf-8"))]
    with_server = [suite for suite in SUITES if "docker" in suite.needs]
    assert marked
    assert [file for file in marked if not any(suite.includes(file) for suite in with_server)] == []


def test_paths_exist():
    named = {path for suite in SUITES for path in (*suite.watched(), *suite.without)}
    assert sorted(path for path in named if not (ROOT / path).exists()) == []


def test_names_are_unique():
    names = [suite.name for suite in SUITES]
    assert sorted(names) == sorted(set(names))


def test_ledger_is_no_input():
    assert [suite.name for suite in SUITES if {"tests", "tests/passed.txt"} & set(suite.watched())] == []


def test_ledger_is_readable():
    assert all(entry.seconds >= 0 and len(entry.digest) == 16 for entry in Ledger(ROOT).entries().values())


@pytest.mark.parametrize(
    ("changed", "folder"),
    [
        ("sloth/mesh/wireguard.py", "tests/unit/mesh/"),
        ("sloth/operations/upgrade/flow.py", "tests/unit/upgrade/"),
        ("providers/local/docker.py", "tests/unit/providers/local/"),
        ("sloth/kube/applying/work.py", "tests/kube/applying/"),
        ("sloth/micro/contract.py", "tests/micro/unit/"),
        ("sloth/web/serve.py", "tests/web/api/"),
        ("sloth/hints.py", "tests/cli/test_hints.py"),
        ("sloth/cluster/release.py", "tests/unit/app/"),
        ("tests/cli/test_init.py", "tests/cli/test_init.py"),
        ("tests/unit/app/world.py", "tests/unit/app/"),
    ],
)
def test_quick_finds_the_tests_of_a_file(changed, folder):
    found = quick.tests_of([changed])
    assert found
    assert all(file.startswith(folder) for file in found)


def test_quick_leaves_out_other_suites_and_deleted_files():
    assert quick.tests_of(["tests/e2e/test_ha.py", "tests/unit/test_deleted.py", "README.md"]) == []
