"""Every code that a rule of health or `recover` can give is explained."""

import ast
import re
from importlib import import_module
from pathlib import Path
from typing import get_args

import pytest
from typer.testing import CliRunner

from sloth.cli.explain_code_or_spec_field import explain_field, read_finding_entries
from sloth.cli.main import app
from sloth.errors import UsageError
from sloth.health.system_pods import WORKLOAD_CODES
from sloth.operations.recover.diagnosis import Kind

COVERS = ("docs/reference/findings.md", "sloth/health", "sloth/operations/health", "sloth/operations/recover/diagnosis.py")

SOURCES = sorted(Path(import_module("sloth.health").__path__[0]).rglob("*.py"))
SOURCES.append(Path(import_module("sloth.operations.health.check_site_dns_records").__file__))
# Codes that are no literal in a call, by the text of the argument.
COMPUTED = {
    "missing.code": ("load-balancer-failed", "no-load-balancer"),
    "f'{kind}-full'": ("disk-full", "inodes-full"),
    "cause.code": (),  # a verdict repeats the code of a finding
    "JOB_FAILED": ("job-failed",),
    "ROLLOUT_FAILING": ("rollout-failing",),
    "SERVICE_ASTRAY": ("service-without-pods",),
    "failure.code": ("log-errors", "requests-failing"),
    "code": ("not-read",),
}
_PASS_CODE_ON = ("finding_constructors.py", "site_and_deploy_checks.py")


def list_codes():
    found = {*WORKLOAD_CODES, *get_args(Kind)}
    for path in SOURCES:
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.keyword) and node.arg == "code":
                found.update(read_codes(node.value, path))
    return found


def read_codes(value, path):
    if isinstance(value, ast.Constant):
        return [value.value]
    if isinstance(value, ast.IfExp):
        return [*read_codes(value.body, path), *read_codes(value.orelse, path)]
    text = ast.unparse(value)
    assert text in COMPUTED, f"{path.name}:{value.lineno}: write the code as a literal"
    assert text != "code" or path.name in _PASS_CODE_ON, f"{path.name}:{value.lineno}: write the code as a literal"
    return COMPUTED[text]


def test_reference_has_exactly_the_codes_of_the_rules():
    assert set(read_finding_entries()) == list_codes()


def test_every_entry_says_what_to_type():
    assert [code for code, text in read_finding_entries().items() if not re.search(r"`sloth\s", text)] == []


def test_no_code_hides_a_field_of_the_spec():
    for code in read_finding_entries():
        with pytest.raises(UsageError):
            explain_field(code)


def test_explain_prints_the_entry_and_corrects_a_slip():
    shown, slip = (CliRunner().invoke(app, ["explain", code]) for code in ("etcd-alarm", "etcd-alarms"))
    assert (shown.exit_code, slip.exit_code) == (0, 2)
    assert "NOSPACE" in shown.stdout
    assert "sloth explain etcd-alarm" in slip.output
