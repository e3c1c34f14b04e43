"""Formats a scan report as SARIF 2.1.0, within GitHub's limits (docs.github.com, "SARIF support for code scanning")."""

from __future__ import annotations

import hashlib
import re
from typing import Any
from urllib.parse import quote

from sloth import __version__
from sloth.security.finding_types import ScanFinding, ScanReport

_SCHEMA = "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
_LEVELS = {"critical": ("error", "9.5"), "high": ("error", "8.0"), "medium": ("warning", "5.5"), "low": ("note", "2.0")}
_MAX_RESULTS = 25_000  # results, and rules, of one run
_MAX_DESCRIPTION_LENGTH = 1024  # characters of a description


def build_sarif(report: ScanReport, file: str) -> dict[str, Any]:
    """Build the SARIF document of a scan report. All results point at `file`, because GitHub shows only results in a file.

    Accepted findings are omitted, because GitHub ignores suppressions.
    """
    findings = report.findings[:_MAX_RESULTS]
    worst = {each.check: each for each in reversed(findings)}
    gaps = [("error" if each.failed else "note", f"Not checked: {each.area}: {each.why}") for each in report.not_checked]
    gaps += [("note", each) for each in report.notes]
    gaps += [("note", f"Accepted until {x.until}: {x.check} for {x.subject}: {x.reason}") for x in report.accepted[:_MAX_RESULTS]]
    gaps += [("warning", f"Only the worst {_MAX_RESULTS} of {len(report.findings)} findings are listed.")] * len(
        report.findings[_MAX_RESULTS:][:1]
    )
    invocation = {
        "executionSuccessful": not any(each.failed for each in report.not_checked),
        "toolExecutionNotifications": [{"level": level, "message": _build_escaped_message(text)} for level, text in gaps],
    }
    run = {
        "tool": {
            "driver": {"name": "sloth", "version": __version__, "rules": [_build_rule(worst[name]) for name in sorted(worst)]}
        },
        "automationDetails": {"id": f"sloth-scan/{quote(report.cluster, safe='')}/"},
        "invocations": [invocation],
        "results": [_build_result(each, report.cluster, file) for each in findings],
    }
    return {"$schema": _SCHEMA, "version": "2.1.0", "runs": [run]}


def _build_rule(finding: ScanFinding) -> dict[str, Any]:
    level, score = _LEVELS[finding.severity]
    title = {"text": _build_escaped_message(finding.title[: _MAX_DESCRIPTION_LENGTH // 2])["text"]}
    return {
        "id": finding.check,
        "shortDescription": title,
        "fullDescription": title,
        "help": _build_escaped_message(finding.mend),
        "defaultConfiguration": {"level": level},
        "properties": {"tags": ["security", finding.check.partition("/")[0]], "security-severity": score},
    }


def _build_result(finding: ScanFinding, cluster: str, file: str) -> dict[str, Any]:
    # All results are on one line, so its own fingerprint, that of the line, would merge them.
    fingerprint = hashlib.sha256(repr((cluster, finding.check, finding.subject)).encode()).hexdigest()[:32]
    region = {"startLine": 1, "startColumn": 1, "endLine": 1, "endColumn": 1}
    location = {"artifactLocation": {"uri": quote(file, errors="replace")}, "region": region}
    return {
        "ruleId": finding.check,
        "level": _LEVELS[finding.severity][0],
        "message": _build_escaped_message(f"{finding.subject}: {finding.detail}. {finding.mend}"),
        "locations": [{"physicalLocation": location, "logicalLocations": [{"name": finding.subject}]}],
        "partialFingerprints": {"primaryLocationLineHash": f"{fingerprint}:1"},
    }


def _build_escaped_message(text: str) -> dict[str, str]:
    """Build a SARIF message with escaped brackets and braces.

    Even in plain messages they mark links and placeholders (sections 3.11.5 and 3.11.6 of the standard).
    """
    return {"text": re.sub(r"[{}]", r"\g<0>\g<0>", re.sub(r"[\\\[\]]", r"\\\g<0>", text))}
