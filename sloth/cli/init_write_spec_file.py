"""Chooses and writes the spec file that `sloth init` creates on a terminal, and chooses the cluster's name."""

from __future__ import annotations

import os
import shlex
from contextlib import suppress
from itertools import chain, count
from pathlib import Path

from sloth.errors import ConfigError, SlothError, UsageError
from sloth.model.common_command_options import SPEC_NAMES, Options
from sloth.operations.importing.common_kubernetes_settings import to_dns_label
from sloth.runtime.load_spec_and_state import list_cluster_names

_MAX_NAME_LENGTH = 20  # clouds limit the names of machines, which begin with it


def choose_spec_path(options: Options) -> Path:
    """Return the path of the spec file to create. Raises UsageError if that file would replace or hide an existing spec."""
    path = Path(options.files[0] if options.files else SPEC_NAMES[0])
    for name in SPEC_NAMES if path.name in SPEC_NAMES else (path.name,):
        if os.path.lexists(path.parent / name):
            raise _build_file_exists_error(path.parent / name)
    return path


def list_taken_names(options: Options) -> list[str]:
    """Return the clusters in the state, also deleted ones that have backups."""
    try:
        return list_cluster_names(options, deleted=True)
    except SlothError as error:
        options.user.warn(f"the name may be taken, because the state cannot be read: {error.summary}")
        return []


def derive_cluster_name(folder: Path, taken: list[str]) -> str:
    """Derive a cluster name that every cloud accepts from the name of `folder`. Append a number if the name is taken."""
    label = to_dns_label(folder.name) or "demo"
    if label[0].isdigit():
        label = f"k8s-{label}"
    label = label[:_MAX_NAME_LENGTH].rstrip("-")
    return next(name for name in chain([label], (f"{label}-{number}" for number in count(2))) if name not in taken)


def create_spec_file(path: Path, text: str) -> None:
    """Write a new file, with the user's usual permissions. Raises UsageError, ConfigError."""
    is_created = False
    try:
        with path.open("x", encoding="utf-8") as file:
            is_created = True
            file.write(text)
    except FileExistsError:
        raise _build_file_exists_error(path) from None
    except OSError as error:
        if is_created:
            with suppress(OSError):
                path.unlink()
        hint = "run `sloth init` in a directory that you can write to"
        raise ConfigError("config/unwritable", f"cannot write {path}: {error.strerror}", hint=hint) from error


def _build_file_exists_error(path: Path) -> UsageError:
    hint = f"edit {shlex.quote(str(path))}, or run `sloth init` in a new directory"
    return UsageError("usage/file-exists", f"{path} exists already, and was not changed", hint=hint)
