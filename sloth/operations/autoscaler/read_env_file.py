"""Reads `--env-file`: the address of the state and the credentials, as a pod gets them from a Secret."""

from __future__ import annotations

import re
from pathlib import Path

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError

_LINE = re.compile(r"""(?:export )?([A-Za-z_]\w*)=(['"]?)([^\0]*)\2""")


def read_variables(path: Path) -> dict[str, str]:
    """Read a file's `NAME=VALUE` lines without expanding anything. Raises CredentialsError, which never quotes a line."""
    lines = enumerate(map(str.strip, resolve({"file": str(path)}).reveal().splitlines()), 1)
    found = {number: _LINE.fullmatch(line) for number, line in lines if line and not line.startswith("#")}
    if wrong := [str(number) for number, match in found.items() if not match]:
        summary = f"{path}: expected NAME=VALUE in line {', '.join(wrong)}"
        raise CredentialsError("autoscaler/env-file", summary, hint="put each variable on one line")
    return {match[1]: match[3] for match in found.values() if match}
