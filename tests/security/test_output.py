"""Exceptions, exit codes, SARIF and Markdown."""

import json
import re
from dataclasses import replace
from datetime import date

import jsonschema
import pytest
from markdown_it import MarkdownIt

from sloth.errors import UsageError
from sloth.model.spec import ScanException
from sloth.operations.scan.actions import choose_exit_code
from sloth.operations.scan.read_exceptions_and_trivy import read_exceptions
from sloth.operations.scan.sarif import build_sarif
from sloth.operations.scan.text_report import format_markdown, format_text
from sloth.security.accepted_findings import apply_exceptions
from sloth.security.finding_types import NotChecked, ScanFinding, ScanReport
from tests.release_files import FOLDER

COVERS = (
    "sloth/operations/scan/sarif.py",
    "sloth/operations/scan/text_report.py",
    "sloth/cli/security_scan_command.py",
    "sloth/cli/run_and_print_security_scan.py",
    "sloth/security/accepted_findings.py",
    "sloth/security/finding_types.py",
    "sloth/operations/scan/read_exceptions_and_trivy.py",
)

SCHEMA = FOLDER / "oasis-tcs/sarif-spec/e0583813964ec43cea53b6b531b402866095ed1f/sarif-2.1/schema/sarif-schema-2.1.0.json"
ODD = "x` <img src=x> [a](https://a.example) @b #1 {0} | ``\n# c\x1b[2J"
FINDING = ScanFinding(check="cis/1.2.5", severity="high", title="Title", subject="work-1", detail="seen", mend="Mend it.")


def odd_report():
    odd = ScanFinding(check=f"vulnerability/{ODD}", severity="low", title=ODD * 50, subject=ODD, detail=ODD, mend=ODD)
    accepted, findings = [replace(odd, reason=ODD, until="2027-01-01")], [FINDING, replace(FINDING, subject="work-2"), odd]
    return ScanReport(cluster=ODD, findings=findings, accepted=accepted, not_checked=[NotChecked("cis", ODD)], notes=[ODD])


@pytest.mark.parametrize(("day", "accepted"), [(30, ["work-1"]), (31, [])])
def test_exception_holds_through_its_last_day(day, accepted):
    report = ScanReport(findings=[FINDING, replace(FINDING, subject="control-1")])
    exception = ScanException(check="cis/*", subject="work-*", reason="old hosts", until="2027-03-30")
    apply_exceptions(report, [exception, replace(exception, check="cis/1.2.[5]", until="2028-01-01")], date(2027, 3, day))
    assert [each.subject for each in report.accepted] == accepted
    assert len(report.findings) == 2 - len(accepted)
    assert ("ended on 2027-03-30" in report.notes[0]) == (not accepted)
    assert "matches no finding" in report.notes[-1]


@pytest.mark.parametrize(
    "entry",
    [
        "{check: cis/1, until: 2027-01-01}",
        "{check: cis/1, reason: ' ', until: 2027-01-01}",
        "{check: cis/1, reason: a}",
        "{check: cis/1, reason: a, until: 2027-02-30}",
        "{check: cis/1, reason: a, until: 2027-01-01, subjects: b}",
        "{check: '*', reason: a, until: 2027-01-01}",
        "[",
    ],
)
def test_exception_needs_a_check_a_reason_and_a_day(tmp_path, entry):
    (tmp_path / "list").write_text(f"- {entry}")
    with pytest.raises(UsageError, match="not a list of exceptions"):
        read_exceptions(tmp_path / "list")


def test_exit_code():
    report = ScanReport(findings=[FINDING], not_checked=[NotChecked("cis", "no nodes", failed=False)])
    assert [choose_exit_code(report, each) for each in ("low", "high", "critical", None)] == [4, 4, 0, 0]
    report.add([NotChecked("rbac", "forbidden")])
    assert [choose_exit_code(report, each) for each in ("high", "critical", None)] == [4, 5, 5]


def test_text_of_others_is_only_code_in_markdown():
    tokens = [child for token in MarkdownIt().parse(format_markdown(odd_report())) for child in token.children or [token]]
    assert not {each.type for each in tokens} & {"html_inline", "html_block", "link_open", "image"}
    assert not [each.content for each in tokens if each.type == "text" and re.search("img|example|@|#", each.content)]
    assert any("<img src=x>" in each.content for each in tokens if each.type == "code_inline")


def test_text_joins_equal_findings_and_has_no_forged_line():
    text = format_text(odd_report())
    assert "  work-1, work-2: seen\n  fix: Mend it." in text
    assert "\n# c" not in text
    assert "\x1b" not in text


@pytest.mark.parametrize("report", [ScanReport(cluster="a"), odd_report()], ids=["empty", "odd"])
def test_sarif_fits_its_schema(report):
    if not SCHEMA.is_file():
        pytest.skip(f"{SCHEMA} is missing")
    jsonschema.validate(build_sarif(report, "a b/sloth.yaml"), json.loads(SCHEMA.read_text()))


def test_sarif_has_what_github_requires():
    (run,) = build_sarif(odd_report(), "a b/sloth.yaml")["runs"]
    rules = {each["id"]: each for each in run["tool"]["driver"]["rules"]}
    for result in run["results"]:
        rule = rules[result["ruleId"]]
        assert all(0 < len(rule[key]["text"]) <= 1024 for key in ("shortDescription", "fullDescription", "help"))
        assert 0 < float(rule["properties"]["security-severity"]) <= 10
        assert result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"] == "a%20b/sloth.yaml"
    assert len({each["partialFingerprints"]["primaryLocationLineHash"] for each in run["results"]}) == 3
    assert r"\[a\](https://a.example) @b #1 {{0}}" in run["results"][-1]["message"]["text"]
    assert run["invocations"][0]["executionSuccessful"] is False


def test_sarif_stops_at_the_limit_of_github():
    (run,) = build_sarif(ScanReport(findings=[FINDING] * 25_001), "sloth.yaml")["runs"]
    assert len(run["results"]) == 25_000
    assert "25000 of 25001" in run["invocations"][0]["toolExecutionNotifications"][0]["message"]["text"]
