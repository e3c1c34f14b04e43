"""Collects the contents of a support file: named text files, without secrets."""

from __future__ import annotations

import base64
import gzip
import platform
import re
import sys
from collections.abc import Iterator, Sequence
from importlib.resources import files
from pathlib import Path
from shlex import quote

from sloth import __version__
from sloth.build_commit import find_commit
from sloth.phases.run_command import CommandResult
from sloth.runtime.rotate_run_logs import find_recent_logs

_SECTION = re.compile(r"^=== (\S+)\n(.*?)(?=^=== \S+\n|\Z)", re.MULTILINE | re.DOTALL)


def build_collection_script(kubectl: str, lines: int) -> str:
    """Return the shell script that prints a node's sections.

    `kubectl` is the administrator's command, or "" if the distribution has none.
    """
    text = files("sloth.operations.support").joinpath("collect.sh").read_text("utf-8")
    return f"LINES={lines}\nKUBECTL={quote(kubectl)}\n{text}"


def list_node_files(answers: Sequence[CommandResult]) -> Iterator[tuple[str, str]]:
    """Yield the name and text of each node's files. For a node that did not respond, yield its error."""
    for said in answers:
        if said.error or said.exit:
            yield f"nodes/{said.node}/error.txt", said.error.summary if said.error else said.err
            continue
        text = gzip.decompress(base64.b64decode(said.out)).decode("utf-8", "replace")
        for name, body in _SECTION.findall(text):
            yield f"nodes/{said.node}/{name}" + ("" if name.endswith(".log") else ".txt"), body


def list_local_files(spec: str, root: Path, cluster: str) -> Iterator[tuple[str, str]]:
    """Yield the name and text of the local files: versions, spec, operation log, and the newest log of each command."""
    commit = find_commit() or "unknown"
    yield "versions.txt", f"sloth {__version__}\nPython {sys.version}\n{platform.platform()}\ncommit {commit}\n"
    yield "spec.yaml", spec
    journal = root / "clusters" / cluster / "journal.jsonl"
    for path in [journal, *find_recent_logs(root, cluster)]:
        if path.is_file():
            yield f"sloth/{path.name}", path.read_text("utf-8", "replace")[-1_000_000:]
