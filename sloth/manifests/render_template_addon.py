"""Renders an addon entry that uses a template, after reading the entry's secrets and files."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from sloth.addon_manager.manifest_source_protocols import AppSecrets, Source
from sloth.applications.render import render_entry
from sloth.applications.variable_resolution import Variables
from sloth.errors import ConfigError, CredentialsError, SlothError, UsageError
from sloth.files.env_file import read_secret_file
from sloth.files.expand_dollar_variables import TextError, add_variable_size
from sloth.manifests.plan_with_unreadable_secrets import SecretRequired
from sloth.model.redaction import register_secrets_for_masking
from sloth.model.spec import AddonSpec

Locate = Callable[[str], Path]
_MAX_FILE_BYTES = 256 << 10  # together; a revision stores them again, encrypted, in an object of at most 1 MiB


def read_template_source(
    entry: AddonSpec, locate: Locate, reveal: Callable[[Mapping[str, Any]], str], may_restore: Callable[[str], bool]
) -> Source:
    """Render the entry's template into objects, without the secrets that this computer lacks. Raises ConfigError."""
    env_file = _find_file(entry, entry.env_file, locate) if entry.env_file else None
    variables: dict[str, str | SlothError] = {}
    if isinstance(env_file, Path):
        variables |= read_secret_file(env_file, strict=True)
        register_secrets_for_masking(variables)  # as those of references are learned, for messages and the support file
    for name, reference in entry.secrets.items():
        try:
            variables[name] = reveal(reference)
        except SecretRequired:
            raise
        except CredentialsError as error:
            variables[name] = error
    files = _read_config_files(entry, locate)
    missing = env_file if isinstance(env_file, SlothError) else None
    secrets = AppSecrets(variables=variables, files=files, env_file_error=missing, may_restore=may_restore)
    known = {name: value for name, value in variables.items() if isinstance(value, str)}
    _check_secret_sizes(entry, known)
    written = Variables(entry, known, {}).written
    overridden = [name for name in variables if name in written and not re.search(rf"\$\{{?{name}\b", str(written[name]))]
    objects = render_entry(
        entry,
        known,
        {path: content for path, content in files.items() if isinstance(content, bytes)},
        env_file=None if missing else {},
    )

    def require_references() -> tuple[str, ...]:
        for value in variables.values():
            if isinstance(value, SlothError):
                raise value
        return ()

    return Source(
        digest=hashlib.sha256(json.dumps(objects, sort_keys=True).encode()).hexdigest(),
        objects=objects,
        secrets=require_references,
        warnings=[f"its secret variable {name} has no effect, because its values set that too" for name in sorted(overridden)],
        app_secrets=secrets,
    )


def _check_secret_sizes(entry: AddonSpec, variables: Mapping[str, str]) -> None:
    total = 0
    for name, value in variables.items():
        try:
            total = add_variable_size(total, name, value)
        except TextError as error:
            raise ConfigError("config/app-text", f"{entry.name}: the secret {name} {error.problem}", hint=error.advice) from None


def read_env_file(entry: AddonSpec, folder: Path | None) -> dict[str, str] | None:
    """Return the variables of the entry's `envFile`, or None if this computer has no such file. Raises ConfigError."""
    path = folder / Path(entry.env_file).expanduser() if folder and entry.env_file else None
    return read_secret_file(path, strict=True) if path and path.exists() else None


def _find_file(entry: AddonSpec, name: str, locate: Locate) -> Path | SlothError:
    try:
        path = locate(name)
    except UsageError as error:  # a spec from the state has no folder
        return error
    return path if path.exists() else ConfigError("addons/no-path", f"{entry.name}: {path} not found", hint=f"ls {path.parent}")


def _read_config_files(entry: AddonSpec, locate: Locate) -> dict[str, bytes | SlothError]:
    """Read the entry's `files`; a missing file maps to its error. Raises ConfigError if a file exists but is unusable."""
    found: dict[str, bytes | SlothError] = {}
    room = _MAX_FILE_BYTES
    for target, name in entry.config_files.items():
        path = _find_file(entry, name, locate)
        if isinstance(path, SlothError):
            found[target] = path
            continue
        problem = ""
        if not path.resolve().is_relative_to(locate(".").resolve()):  # a commit must not publish the operator's files
            problem = "leads out of the spec's directory"
        elif not path.is_file():
            problem = "is no regular file; name each file of a directory"
        elif (room := room - path.stat().st_size) < 0:
            problem = f"is too large: all `files` may have {_MAX_FILE_BYTES >> 10} KiB; put it into the image"
        else:
            try:
                found[target] = path.read_bytes()
            except OSError as error:
                problem = f"cannot be read: {error.strerror}"
        if problem:
            raise ConfigError("addons/no-path", f"{entry.name}: {name} {problem}", hint=f"ls -ld {path}")
    return found
