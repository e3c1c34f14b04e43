"""Writes an edited spec back to its files, and reads draft specs that have not been saved yet."""

from __future__ import annotations

import json
import os
from base64 import b64decode
from collections.abc import Mapping
from pathlib import Path

from sloth.errors import ConfigError
from sloth.files.atomic_write import rewrite_file

DRAFT = "SLOTH_SPEC_DRAFT"  # the path of a JSON file that maps the spec's file names to Base64-encoded contents


def read_draft_spec() -> dict[str, bytes]:
    """Return the unsaved spec contents that `sloth ui` passes to a plan in place of the spec files.

    Paths and the lock file are still resolved relative to the real files.
    """
    path = os.environ.get(DRAFT)
    contents = json.loads(Path(path).read_bytes()) if path else {}
    return {name: b64decode(content) for name, content in contents.items()}


def write_spec_files(texts: Mapping[str, bytes], before: Mapping[str, bytes]) -> None:
    """Replace each file, preserving its mode, owner and any symlink. `before` contains the expected current contents.

    Raises ConfigError if a file was modified in the meantime or cannot be written. That file is left unchanged, but the files
    before it have already been replaced.
    """
    for name, text in texts.items():
        path = Path(name).resolve()
        try:
            if path.read_bytes() != before[name]:
                raise ConfigError(
                    "config/changed-meanwhile",
                    f"{name} was changed by somebody else meanwhile, so sloth did not write to it",
                    where=name,
                    hint="run the same command again",
                )
            rewrite_file(path, text)
        except OSError as error:
            raise ConfigError(
                "config/unwritable", f"cannot write {name}: {error.strerror or error}", where=name, hint=f"ls -l {name}"
            ) from error
