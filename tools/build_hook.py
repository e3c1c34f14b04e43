"""Hatchling's build hook: note the checkout's commit in a wheel or sdist, for `sloth --version`."""

from __future__ import annotations

import runpy
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class CommitHook(BuildHookInterface):  # type: ignore[type-arg]  # its parameters differ between hatchling's versions
    """Adds the file that `sloth.build_commit` reads, and writes nothing into the checkout."""

    _folder: tempfile.TemporaryDirectory[str] | None = None

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add the file, unless the install is editable, or the source is an sdist that has it."""
        package = Path(self.root) / "sloth"
        module = runpy.run_path(str(package / "build_commit.py"))
        commit = module["find_commit"](package)
        if version == "editable" or not commit or (package / module["COMMIT_FILE"]).exists():
            return
        self._folder = tempfile.TemporaryDirectory()
        stamp = Path(self._folder.name) / module["COMMIT_FILE"]
        stamp.write_text(f"{commit}\n", "ascii")
        build_data["force_include"][str(stamp)] = f"sloth/{stamp.name}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Delete the file."""
        if self._folder:
            self._folder.cleanup()
