"""Validates the spec of a new cluster, and saves the spec in a new file."""

from __future__ import annotations

import os
from pathlib import Path

from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.files.atomic_write import create_file
from sloth.model.common_command_options import Options
from sloth.model.spec import ClusterSpec
from sloth.runtime.load_spec_and_state import DEFAULT_SPEC, list_cluster_names
from sloth.web.failures import Refusal


def check_spec(text: str) -> ClusterSpec:
    """Parse and validate the text of a spec. Raises ConfigError with all problems."""
    return load([DEFAULT_SPEC], texts={str(DEFAULT_SPEC): text.encode(errors="surrogatepass")}).spec


def choose_spec_path(options: Options, name: str) -> Path:
    """Return the path NAME/sloth.yaml below the server's working directory. Raises Refusal if the cluster or the file exists."""
    file = Path.cwd() / name / DEFAULT_SPEC
    if name in list_cluster_names(options):
        raise Refusal(409, "web/cluster-exists", f"cluster {name} exists already", hint="choose another name")
    if os.path.lexists(file):
        raise _build_overwrite_error(file)
    return file


def create_spec_file(options: Options, name: str, file: Path, text: bytes) -> None:
    """Write the spec of a new cluster to a new file. Raises SlothError."""
    choose_spec_path(options, name)  # a cluster of that name may have been created since the plan
    try:
        file.parent.mkdir(exist_ok=True)
        create_file(file, text)
    except FileExistsError:
        raise _build_overwrite_error(file) from None
    except OSError as error:
        hint = "start `sloth ui` in a directory that you can write to"
        raise ConfigError("config/unwritable", f"cannot write {file}: {error.strerror}", hint=hint) from error


def _build_overwrite_error(file: Path) -> Refusal:
    hint = "choose another name, or run `sloth up` in that directory"
    return Refusal(409, "web/cluster-exists", f"{file} exists already, and is not overwritten", hint=hint)
