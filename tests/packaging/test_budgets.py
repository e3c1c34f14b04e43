"""The size budgets and habits of CONTRIBUTING.md, as a check on every file of the product."""

import ast
import re
from pathlib import Path
from re import _parser

import pytest

COVERS = ("CONTRIBUTING.md",)

ROOT = Path(__file__).resolve().parents[2]
FILES = sorted(
    path
    for folder in ("sloth", "providers", "distributions", "addons", "templates")
    for path in (ROOT / folder).rglob("*.py")
    if "__pycache__" not in path.parts
)
FLOWS = [
    ROOT / "sloth/cluster/up_phases.py",
    ROOT / "sloth/cluster/down_phases.py",
    *sorted((ROOT / "sloth/operations").glob("*/*flow.py")),
]


@pytest.fixture(scope="module")
def nodes():
    """Parse the product once, in the one worker that runs this file."""
    return [(path, node) for path in FILES for node in ast.walk(ast.parse(path.read_text()))]


def lines(path: Path) -> int:
    return path.read_text().count("\n")


def test_no_file_is_over_450_lines():
    assert [(str(path.relative_to(ROOT)), lines(path)) for path in FILES if lines(path) > 450] == []


def test_no_function_is_over_60_lines(nodes):
    functions = [(path, node) for path, node in nodes if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]
    assert [(str(path.relative_to(ROOT)), node.name) for path, node in functions if node.end_lineno - node.lineno >= 60] == []


@pytest.mark.parametrize("flow", FLOWS, ids=lambda path: str(path.relative_to(ROOT)))
def test_a_flow_has_at_most_120_lines(flow):
    assert lines(flow) <= 120


def test_no_provider_is_named_in_core_code(nodes):
    """Nothing cloud-specific outside providers/: core reaches plugins through the registry."""
    allowed = {ROOT / "sloth" / "config" / "schema_assembly.py"}
    allowed.add(ROOT / "sloth" / "model" / "local_volume_types.py")  # `local` is a field of a PersistentVolume
    allowed.add(ROOT / "sloth" / "micro" / "gateway" / "export_as_gateway_api.py")  # and of a rate limit
    allowed.add(ROOT / "sloth" / "security" / "evaluate_nftables_rules.py")  # and a type of address in nftables
    allowed.add(ROOT / "sloth/applications/render_site_ingress.py")  # and a top-level domain
    allowed.add(ROOT / "sloth/operations/backup/drill/drill_spec.py")  # a drill is on this machine by definition
    allowed.add(ROOT / "sloth/backup/append_only_bucket_policy.py")  # `aws` is a part of every bucket's ARN, at any store
    allowed.update((ROOT / "sloth/operations/importing/formats").glob("*.py"))  # each of these tools has only one provider
    names = {path.name for path in (ROOT / "providers").iterdir() if (path / "__init__.py").is_file()} - {"ssh"}
    found = [
        f"{path.relative_to(ROOT)}:{node.lineno} {node.value!r}"
        for path, node in nodes
        if isinstance(node, ast.Constant) and node.value in names
        if path.is_relative_to(ROOT / "sloth") and path not in allowed
    ]
    assert found == []


def test_groups_that_repeat_possessively_are_atomic(nodes):
    """Write `(?>a|bc)*+`. With `(?:`, Debian 12's Python 3.11.2 keeps a part of the failed last try (CPython issue 106052)."""
    texts = [node.value for _, node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    patterns = [text for text in texts if re.search(r"\)([*+?]|\{[\d,]+\})\+", text)]
    unsafe = re.compile(r"POSSESSIVE_REPEAT, \(\w+, \w+, \[\((?!ATOMIC_GROUP|IN, \[[^]]*\]\)\])")
    assert patterns
    assert [text for text in patterns if unsafe.search(repr(_parser.parse(text)))] == []
