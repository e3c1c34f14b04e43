"""Finds the edited functions that no test has executed, because a `COVERS` for a directory proves nothing about each file."""

from __future__ import annotations

import ast
import json
from collections.abc import Collection, Sequence
from pathlib import Path

from tests.runner.suites import ROOT

SOURCE = ("sloth/", "providers/", "distributions/", "addons/")


def list_measurable(files: Sequence[str]) -> list[str]:
    """Return the Python files of the product among these files."""
    return [file for file in files if file.startswith(SOURCE) and file.endswith(".py") and (ROOT / file).exists()]


def choose_options(files: Sequence[str], directory: Path) -> list[str]:
    """Return pytest's options that measure only these files, and write the report into the directory."""
    patterns = "".join(f"\n    {ROOT / file}" for file in files)
    (directory / "coveragerc").write_text(f"[run]\ndata_file = {directory / 'coverage'}\ninclude ={patterns}\n")
    return ["--cov", f"--cov-config={directory / 'coveragerc'}", f"--cov-report=json:{directory / 'coverage.json'}"]


def read_executed(directory: Path) -> dict[str, set[int]]:
    """Return the executed lines by file. There is no report if the tests have imported none of the files."""
    report = directory / "coverage.json"
    files = json.loads(report.read_text())["files"] if report.exists() else {}
    return {file: set(each["executed_lines"]) for file, each in files.items()}


def find_unexecuted(source: str, executed: Collection[int], edited: Collection[int]) -> list[str]:
    """Name the functions with an edited line that have not run. Without such a function, all are named if none has run."""
    functions = [node for node in ast.walk(ast.parse(source)) if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))]
    functions = [node for node in functions if not all(map(_does_nothing, node.body))]  # the methods of a protocol
    idle = [node for node in functions if not any(node.body[0].lineno <= line <= node.end_lineno for line in executed)]
    touched = [node for node in functions if any(node.lineno <= line <= node.end_lineno for line in edited)]
    if touched:
        return [node.name for node in touched if node in idle]
    return [node.name for node in idle] if idle == functions else []


def _does_nothing(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
