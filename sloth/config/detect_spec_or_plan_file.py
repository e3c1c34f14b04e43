"""Detects whether a file is a spec, a saved plan or another tool's file. The file may be damaged, so it is not parsed."""

from __future__ import annotations

import os
import re
import shlex
from pathlib import Path
from typing import Literal

from sloth.errors import ConfigError
from sloth.files.docker_compose_file_hint import COMPOSE_ADVICE, COMPOSE_HINT
from sloth.model.common_command_options import YAML_SUFFIXES

FileKind = Literal["spec", "plan", "importable", "compose", "other tool", "manifest", ""]
CORRECT_PATH = "correct the path of the file"
_HEAD_BYTES = 1024 * 1024
_API_VERSION = r"""apiVersion["']?\s*:\s*["']?"""
_KIND_PATTERNS: dict[FileKind, str] = {  # the first match counts
    "plan": r'\A\s*\{.*"kind"\s*:\s*"sloth plan"',
    "spec": rf"{_API_VERSION}sloth|^ {{0,4}}pools:",
    "importable": rf"^{_API_VERSION}(kind\.x-k8s\.io|kind\.sigs\.k8s\.io|eksctl\.io|k0sctl\.k0sproject\.io)/|^masters_pool:",
    "other tool": rf"^{_API_VERSION}(k3d\.io|kubeadm\.k8s\.io|kubeone\.k8c\.io|kops\.k8s\.io)/|^contexts:",
    "compose": r"^services:",
    "manifest": rf"\A(?=.*^{_API_VERSION}).*^kind: *(?!Cl\w{{3,6}}\b)[A-Z]",  # a mistyped `Cluster` is none
}


def find_file_kind(path: Path) -> FileKind:
    """Return the kind of a file's content, or "" if unknown. A pipe is left unread, because it can be read only once."""
    if not os.path.isfile(path):
        return ""
    try:
        with path.open("rb") as stream:
            return _detect_file_kind(stream.read(_HEAD_BYTES))
    except OSError:
        return ""


def _detect_file_kind(content: bytes) -> FileKind:
    text = content.replace(b"\0", b"").decode("ascii", "ignore")  # the signs are ASCII, in UTF-16 too
    return next((kind for kind, sign in _KIND_PATTERNS.items() if re.search(sign, text, re.MULTILINE | re.DOTALL)), "")


def advise_other_path(path: Path) -> str:
    """Return the hint for a spec file that was not found.

    Files with merely similar names are not suggested, because they may belong to another cluster.
    """
    if re.match(r"https?:/", str(path)):
        return "download the file and read it, because a spec can run commands; then pass its path"
    expanded = Path(os.path.expanduser(path))  # shells keep the ~ of --file=~/a.yaml
    bases = (str(expanded), re.sub(r"\.ya?ml\Z", "", str(expanded)))
    candidates = (base + suffix for base in bases for suffix in ("", *YAML_SUFFIXES, ".txt"))
    meant = next(filter(os.path.isfile, candidates), "")
    return f"did you mean `{meant}`?" if meant else CORRECT_PATH


def refuse_non_spec_file(content: bytes, name: str) -> None:
    """Raise a single ConfigError if the file is not a spec at all, instead of one error for each field."""
    file = shlex.quote(name)
    answers = {
        "plan": ("a saved plan", f"apply it with `sloth up {file}`"),
        "importable": ("another tool's configuration", f"sloth init --from {file}"),
        "other tool": ("another tool's configuration", "sloth init"),
        "compose": ("a Compose file", COMPOSE_HINT),
        "manifest": ("a Kubernetes manifest", f"sloth kube apply -f {file} --dry-run=server"),
    }
    kind = _detect_file_kind(content)
    if answer := answers.get(kind):
        detail = COMPOSE_ADVICE if kind == "compose" else ""
        raise ConfigError(
            "config/invalid", f"{name} is {answer[0]}, not a cluster spec", where=name, detail=detail, hint=answer[1]
        )
