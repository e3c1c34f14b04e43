"""Resolves references to secrets in environment variables, files, command output, Vault and SOPS files."""

from __future__ import annotations

import json
import os
import re
import subprocess
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from sloth.errors import CredentialsError
from sloth.model import hide_secret_env_variables
from sloth.model.secret import Secret
from sloth.model.user_interaction import PROCESS
from sloth.model.withhold_program_output import quote_output

TIMEOUT = 60  # seconds per command, because a password manager may prompt the user
MAX_BYTES = 1 << 20
_MAX_CONTENT = 1_000_000  # bytes
FORMS = "{env: NAME}, {file: PATH}, {command: [PROGRAM, ARGUMENT]}, {vault: PATH#KEY} or {sops: FILE#KEY}"
_SOPS_KEY = r"""[\w-]+(\.[\w-]+)*|(\[("[^"\]]+"|\d+)\])+"""  # db.password, or the syntax of `sops`: ["db"]["password"]
_supplied: list[Mapping[str, str]] = []  # contains at most one mapping


def use_supplied(texts: Mapping[str, str]) -> None:
    """Make this process look up all secret references in `texts`, which maps `identify(reference)` to the secret's value.

    This is used when sloth runs on a node, where the operator's commands and files are not available.
    """
    _supplied[:] = [texts]


def identify(ref: Mapping[str, Any]) -> str:
    return json.dumps(dict(ref))


def resolve(ref: Mapping[str, Any], *, exact: bool = False) -> Secret:
    """Return the secret that a reference such as `{env: NAME}` points to. `FORMS` lists all forms. Raises CredentialsError.

    The trailing newline is removed from a single-line value. Unless `exact` is set, an environment variable is stripped of
    surrounding whitespace, and a multi-line value ends with exactly one newline, as key files require.
    """
    text = _read_secret(ref)
    lines = text.rstrip("\r\n")
    if "env" in ref and not exact:
        return Secret(text.strip())
    return Secret(lines if "\n" not in lines else text if exact else f"{lines}\n")


def resolve_verbatim(ref: Mapping[str, Any]) -> Secret:
    """Resolve a reference without changing its line breaks, for use as the content of a file. Raises CredentialsError."""
    text = _read_secret(ref)
    if len(text.encode(errors="replace")) > _MAX_CONTENT:  # a longer file may have been truncated when it was read
        summary = f"{ref.get('file', 'the content of a file')} is larger than 1 MB"
        raise CredentialsError("credentials/file", summary, hint="let an entry of `host.commands` download it")
    return Secret(text)


def require_present(ref: Mapping[str, Any]) -> None:
    """Check that a reference can be resolved, without keeping its value. Raises CredentialsError."""
    _read_secret(ref)


def next_to_spec(ref: Mapping[str, Any], folder: Path, warn: Callable[[str], None]) -> Mapping[str, Any]:
    """Resolve the relative path in a `file` or `sops` reference against `folder`, the directory of the spec.

    A file that exists only in the current directory is still read from the current directory.
    """
    ((kind, source),) = ref.items()
    if kind not in ("file", "sops") or source.startswith(("/", "~")):
        return ref
    name = source.rpartition("#")[0] if kind == "sops" else source
    there, here = os.path.exists(folder / name), os.path.exists(name)
    if here and not there:
        warn(f"the secret's file {name} is not next to the spec, so that of the current directory is used")
        return ref
    if here and not os.path.samefile(folder / name, name):
        warn(f"the secret's file {name} is read next to the spec, not in the current directory")
    return {kind: f"{folder}/{source}"}


def _read_secret(ref: Mapping[str, Any]) -> str:
    if not _supplied:
        return _read_local_secret(ref)
    if text := _supplied[0].get(identify(ref)):
        return text
    summary = f"only the operator's computer has {ref.get('env') or ref.get('file') or 'a secret of the spec'}"
    raise CredentialsError("credentials/for-nodes", summary, hint="sloth maintain")


def _read_local_secret(ref: Mapping[str, Any]) -> str:
    if len(ref) == 1:
        ((kind, value),) = ref.items()
        if kind == "env" and isinstance(value, str):
            return _read_from_env(value)
        if kind == "file" and isinstance(value, str):
            return _read_from_file(value)
        if kind == "vault" and isinstance(value, str):
            from sloth.contracts.read_vault_secrets import read

            return _require_text(read(value), f"`{value}` in Vault")
        if kind == "sops" and isinstance(value, str):
            return _read_from_sops(value)
        if kind == "command" and isinstance(value, (list, tuple)) and value and all(isinstance(word, str) for word in value):
            return _read_from_command(value)
    raise CredentialsError(
        "credentials/reference",
        "unknown form of a secret reference",
        hint=f"use {FORMS}",
    )


def _read_from_env(name: str) -> str:
    value = hide_secret_env_variables.get_environment_with_secrets().get(name, "")
    if not value.strip():
        raise CredentialsError(
            "credentials/env", f"the environment variable {name} is not set", hint=f"read -rs {name} && export {name}"
        )
    return value


def _read_from_file(name: str) -> str:
    try:
        path = Path(name).expanduser()
        with path.open("rb") as stream:
            text = stream.read(MAX_BYTES + 1).decode("utf-8-sig")  # Notepad writes a byte-order mark
    except OSError as error:
        raise CredentialsError(
            "credentials/file", f"cannot read the secret's file {name}: {error.strerror}", hint=f"ls -l {name}"
        ) from None
    except (ValueError, RuntimeError):
        # The file is not UTF-8, the path contains a NUL, or `~name` refers to an unknown user.
        raise CredentialsError("credentials/file", f"the secret's file {name} is not text", hint=f"file {name}") from None
    return _require_text(text, f"the secret's file {name}")


def _read_from_sops(source: str) -> str:
    """Decrypt a value from a SOPS file by running `sops`. `#db.password` selects the key `password` inside `db`.

    The syntax of `--extract` is described in that option's help text, in cmd/sops/main.go of getsops/sops.
    """
    file, _, key = source.rpartition("#")
    if not file or not re.fullmatch(_SOPS_KEY, key):
        raise CredentialsError(
            "credentials/reference", f"`{source}` is not FILE#KEY", hint="write `sops: secrets.yaml#token`, or `#db.password`"
        )
    steps = key if key.startswith("[") else "".join(f"[{step}]" if step.isdigit() else f'["{step}"]' for step in key.split("."))
    return _read_from_command(["sops", "--decrypt", "--extract", steps, str(Path(file).expanduser().absolute())])


def _read_from_command(words: Sequence[str]) -> str:
    try:
        with PROCESS.user.lend_terminal():
            done = subprocess.run(list(words), stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT, check=False)
        text = done.stdout.decode()
    except subprocess.TimeoutExpired:
        raise _build_command_error(words, f"timed out after {TIMEOUT} s") from None
    except UnicodeDecodeError:
        raise _build_command_error(words, "printed something other than text") from None
    except (OSError, ValueError) as error:
        raise _build_command_error(words, f"cannot be run: {getattr(error, 'strerror', error)}") from None
    if done.returncode != 0:
        evidence = done.stderr.decode(errors="replace").strip().splitlines()[-5:]
        raise _build_command_error(words, f"failed with exit code {done.returncode}", quote_output("\n".join(evidence)))
    return _require_text(text, f"the output of `{words[0]}`")


def _require_text(text: str, whence: str) -> str:
    if not text.strip():
        raise CredentialsError(
            "credentials/empty", f"{whence} is empty", hint="add the secret, or correct the reference in the spec"
        )
    return text


def _build_command_error(words: Sequence[str], why: str, detail: str = "") -> CredentialsError:
    return CredentialsError(
        "credentials/command",
        f"the secret's command `{words[0]}` {why}",
        detail=detail,
        hint=f"run `{words[0]}` by hand to see why",
    )
