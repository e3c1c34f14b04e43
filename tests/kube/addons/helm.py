"""Helm for tests: this machine's own, or the build of conda-forge."""

import shutil
from pathlib import Path

from tests.tools import conda


def helm() -> str:
    """The folder of the program."""
    found = shutil.which("helm")
    return str(Path(found).parent if found else conda("kubernetes-helm", "4.2.0"))
