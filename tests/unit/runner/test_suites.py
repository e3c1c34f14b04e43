"""The table of suites fits the tree."""

import re

from tests.runner.run import select
from tests.runner.services import SERVICES
from tests.runner.suites import ROOT, SUITES

COVERS = ("tests/runner/suites.py", "tests/runner/services.py")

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
    named = {path for suite in SUITES for path in (*suite.tests, *suite.without)}
    assert sorted(path for path in named if not (ROOT / path).exists()) == []


def test_names_are_unique():
    names = [suite.name for suite in SUITES]
    assert sorted(names) == sorted(set(names))


def test_each_set_contains_the_smaller_one():
    test, gate, everything = ({suite.name for suite in select(SUITES, [name])} for name in ("test", "gate", "all"))
    assert test < gate < everything == {suite.name for suite in SUITES}
    assert "coverage" in gate


def test_no_unit_test_runs_twice():
    assert [file for file in FILES if sum(suite.includes(file) for suite in SUITES if suite.group == "unit") > 1] == []


def test_make_test_has_the_quick_start_as_its_only_cluster_and_measures_nothing():
    suites = select(SUITES, ["test"])
    assert [suite.name for suite in suites if "docker" in suite.needs] == ["e2e/quick-start"]
    assert [suite.name for suite in suites if "--cov" in suite.options] == []


def test_coverage_is_judged_after_all_that_it_measures():
    assert select(SUITES, ["coverage"])[-1].name == "coverage"


def test_words_that_choose_tests_still_name_one():
    """A renamed test would leave the gate, or a short suite, unnoticed."""
    for suite in select(SUITES, ["gate", "short"]):
        if "-k" in suite.options:
            folders = {path if path.is_dir() else path.parent for path in map(ROOT.joinpath, suite.tests)}
            code = "".join(path.read_text("utf-8") for folder in folders for path in folder.glob("*.py"))
            words = suite.options[suite.options.index("-k") + 1].rpartition("(")[2].rstrip(")").split(" or ")
            names = [word.partition("[")[0] for word in words]
            assert [name for name in names if not re.search(rf"(?m)^ *def \w*{name}", code)] == []


def test_every_need_is_a_service():
    assert {need for suite in SUITES for need in suite.needs} == set(SERVICES)
