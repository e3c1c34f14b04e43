"""Parses a run's results, and writes the files that a certification asks for (cncf/k8s-conformance, instructions.md)."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from sloth import __version__
from sloth.files.atomic_write import explain_write_errors
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.operations.conformance.settings import Settings

LOG, REPORT = "e2e.log", "junit_01.xml"
FILES = (LOG, REPORT, "README.md", "PRODUCT.yaml")
_TEST = "[It] "


@dataclass(frozen=True)
class Results:
    """The results of a run. `failed` maps a test, or a step of the suite itself, to the first line of its failure."""

    passed: list[str]
    failed: dict[str, str]


def parse_junit_report(report: bytes) -> Results | None:
    """Parse ginkgo's JUnit report (onsi/ginkgo, reporters/junit_report.go). Return None if the report is incomplete."""
    try:
        cases = list(ElementTree.fromstring(report).iter("testcase"))  # noqa: S314  expat limits entities and loads none
    except ElementTree.ParseError:
        return None
    passed, failed = [], {}
    for case in cases:
        name = case.get("name", "")
        if problems := [*case.findall("failure"), *case.findall("error")]:
            text = problems[0].get("message") or problems[0].text or ""
            failed[name.removeprefix(_TEST)] = text.strip().partition("\n")[0]
        elif name.startswith(_TEST) and case.get("status") == "passed":
            passed.append(name.removeprefix(_TEST))
    return Results(passed, failed)


def write_result_files(folder: Path, log: bytes, report: bytes, settings: Settings, server: str) -> None:
    """Write the log, the JUnit report, README.md and PRODUCT.yaml to `folder`. Raises StateError."""
    with explain_write_errors(folder):
        folder.mkdir(parents=True, exist_ok=True)
        for name, content in zip(
            FILES, (log, report, _render_readme(settings, server).encode(), _render_product_yaml().encode()), strict=True
        ):
            (folder / name).write_bytes(content)


def _render_readme(settings: Settings, server: str) -> str:
    lines = [
        f"# Conformance results of Kubernetes {server}",
        f"To repeat them, create the cluster with at least two workers, and run `sloth conformance` (sloth {__version__}).",
        "Before you submit these files, describe here how the cluster is created, and complete PRODUCT.yaml.",
    ]
    if not settings.is_whole:
        lines.append("**Only some of the tests ran. A certification needs all.**")
    if settings.from_source:
        lines.append("**The suite and its images were built from source. A certification needs the official ones.**")
    return "\n\n".join(lines) + "\n"


def _render_product_yaml() -> str:
    fields = ("vendor", "name", "version", "type", "description", "website_url", "documentation_url", "contact_email_address")
    return f"# type: distribution, hosted platform or installer\n{yaml_text(dict.fromkeys(fields, ''))}"
