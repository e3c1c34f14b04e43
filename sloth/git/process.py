"""Runs `git`."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path

from sloth.errors import ConnectError, StateError, UsageError
from sloth.files.run_download_until_stalled import run_while_writing
from sloth.model.redaction import redact
from sloth.model.timeout_factor import stretched
from sloth.model.user_interaction import PROCESS

_STALL_TIMEOUT = 300.0  # without progress
# Set in hooks and aliases (`git rev-parse --local-env-vars`); they would lead every command to the user's repository.
_CHECKOUT_VARIABLES = (
    "GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_COMMON_DIR", "GIT_OBJECT_DIRECTORY", "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_NAMESPACE", "GIT_PREFIX", "GIT_GRAFT_FILE", "GIT_SHALLOW_FILE",
)  # fmt: skip
_TRACES = ("GIT_TRACE", "GIT_CURL_VERBOSE")  # they can write a token to a file
_VARIABLES = {
    "LC_ALL": "C",
    "GIT_TERMINAL_PROMPT": "0",
    "GIT_OPTIONAL_LOCKS": "0",
    "GIT_LITERAL_PATHSPECS": "1",
    "GIT_ALLOW_PROTOCOL": "file:http:https:ssh",
}
_REMOTE_VERBS = ("fetch", "ls-remote", "push")  # their ssh may ask for a passphrase
_SETTINGS = {
    "core.hooksPath": os.devnull,
    "core.fsmonitor": "false",
    "core.splitIndex": "false",
    "gc.autoDetach": "false",
    "fetch.unpackLimit": "1",  # a pack is written as it arrives, which shows progress
}


def run_git_unchecked(
    folder: Path,
    *words: str,
    given: bytes = b"",
    variables: Mapping[str, str] | None = None,
    settings: Mapping[str, str] | None = None,
) -> subprocess.CompletedProcess[bytes]:
    """Run git without checking its exit code. `settings` go in the environment, so may hold a token. Raises SlothError."""
    env = {name: value for name, value in os.environ.items() if name not in _CHECKOUT_VARIABLES and not name.startswith(_TRACES)}
    first = int(count) if (count := env.get("GIT_CONFIG_COUNT", "")).isdecimal() else 0
    for number, (key, value) in enumerate({**_SETTINGS, **(settings or {})}.items(), first):
        env |= {f"GIT_CONFIG_KEY_{number}": key, f"GIT_CONFIG_VALUE_{number}": value, "GIT_CONFIG_COUNT": str(number + 1)}
    env |= {**_VARIABLES, **(variables or {})}
    command, seconds = ["git", "-C", str(folder), *words], stretched(_STALL_TIMEOUT)
    try:
        with PROCESS.user.lend_terminal() if words[0] in _REMOTE_VERBS else nullcontext():
            return run_while_writing(command, folder, seconds, env=env, given=given)
    except subprocess.TimeoutExpired:
        summary = f"`git {words[0]}` timed out after {seconds:g} s"
        raise ConnectError("git/unreachable", summary, hint="run the same command again") from None
    except FileNotFoundError:
        raise UsageError("git/not-installed", "the program git was not found", hint="install Git 2.31 or newer") from None


def run_git(
    folder: Path,
    *words: str,
    given: bytes = b"",
    variables: Mapping[str, str] | None = None,
    settings: Mapping[str, str] | None = None,
) -> str:
    """Run git, and return its output without the last newline. Raises SlothError."""
    done = run_git_unchecked(folder, *words, given=given, variables=variables, settings=settings)
    if done.returncode:
        raise build_git_error(folder, words[0], done)
    return os.fsdecode(done.stdout).removesuffix("\n")


def build_git_error(folder: Path, verb: str, done: subprocess.CompletedProcess[bytes]) -> StateError:
    summary = f"`git {verb}` failed in {folder}"
    return StateError("git/failed", summary, detail=read_stderr_tail(done), hint="correct what git names, and run it again")


def read_stderr_tail(done: subprocess.CompletedProcess[bytes]) -> str:
    """The last lines that git wrote on stderr."""
    return "\n".join(redact(done.stderr.decode(errors="replace")).strip().splitlines()[-10:])
