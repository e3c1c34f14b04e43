"""Runs `sloth scan` and chooses its output."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from sloth.assistant.run_security_scan import read_scan_settings, run_security_scan
from sloth.cli.select_assistant_cluster import run_in_cluster
from sloth.errors import UsageError
from sloth.fleet.cluster_sources import Source
from sloth.fleet.request_scope import Scope
from sloth.model.common_command_options import Options, Outcome
from sloth.model.spec import ScanSpec
from sloth.operations.scan.actions import Settings, choose_exit_code
from sloth.operations.scan.read_exceptions_and_trivy import read_exceptions, read_trivy_file
from sloth.operations.scan.sarif import build_sarif
from sloth.operations.scan.text_report import format_markdown, format_text
from sloth.runtime.load_spec_and_state import load
from sloth.security.finding_types import ScanReport, Severity


class Sources(NamedTuple):
    """The values of the options --osv, --trivy and --exceptions."""

    osv: str
    trivy: Sequence[Path]
    exceptions: Path | None


def run_scan(cluster: tuple[Options, Source, str], sources: Sources, form: str, threshold: Severity | None) -> Outcome:
    """Scan a cluster and format the report. `cluster` is the result of `choose_cluster`. Raises SlothError."""
    options, source, name = cluster
    if re.match(r"https?://.*[@?#]", sources.osv):
        raise UsageError("scan/osv-url", "the URL of OSV has a login or a query", hint="sloth scan --osv https://api.osv.dev")
    exceptions = read_exceptions(sources.exceptions) if sources.exceptions else []
    trivy = [read_trivy_file(path) for path in sources.trivy]
    in_file = load(options).spec.scan if source == "record" and options.files else None  # counts without a `sloth up`

    async def run(scope: Scope) -> ScanReport:
        spec = in_file or await read_scan_settings(scope)
        spec = ScanSpec(osv=sources.osv or spec.osv, exceptions=(*spec.exceptions, *exceptions))
        return await run_security_scan(scope, Settings(spec, trivy))

    report = run_in_cluster(options, source, name, "", run)
    if form == "sarif":
        text = json.dumps(build_sarif(report, _repository_relative_path([*options.files, sources.exceptions])), indent=1)
    else:
        text = format_markdown(report) if form == "markdown" else format_text(report)
    return Outcome("Scan", data=asdict(report), text=text, exit=choose_exit_code(report, threshold))


def _repository_relative_path(files: Sequence[Path | None]) -> str:
    """Return the path of the first given file, relative to the root of its Git checkout."""
    path = next(filter(None, files), Path("sloth.yaml")).resolve()
    root = next((each for each in path.parents if os.path.exists(each / ".git")), path.parent)
    return path.relative_to(root).as_posix()
