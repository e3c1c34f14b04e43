"""Runs sloth's own commands as processes, with their locks and guards, in the folder of the spec."""

from __future__ import annotations

import asyncio
import json
import sys
from asyncio.subprocess import DEVNULL, PIPE
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from sloth import errors
from sloth.fleet.plans.planned_change import Command
from sloth.model import hide_secret_env_variables, timeout_factor
from sloth.model.common_command_options import Options
from sloth.model.identify_change_author import AUDIT_USER
from sloth.model.mask_guessable_secrets import MEMBER_WORDS, is_for_member, list_member_words
from sloth.model.user_interaction import CONFIRMED, SHOWN_LOSSES
from sloth.runtime.load_spec_and_state import data_root

PROGRAM = (sys.executable, "-P", "-m", "sloth")
_MAX_WORDS = 120 << 10  # bytes; Linux allows 128 KiB for one variable
_ERROR_BY_EXIT_CODE = {each.exit: each for each in errors.SlothError.__subclasses__() if each.__module__ == errors.__name__}


def insert_options(words: Sequence[str], options: Sequence[str]) -> list[str]:
    end = words.index("--") if "--" in words else len(words)
    return [*words[:end], *options, *words[end:]]


def build_environment(options: Options, by: str, confirmed: Sequence[str], shown_losses: Sequence[str] | None) -> dict[str, str]:
    """Build the environment of a command that uses the same state, acts as `by`, and accepts only these questions and losses."""
    given = {"SLOTH_STATE": options.state, timeout_factor.VARIABLE: options.timeout_factor}
    own = {"SLOTH_DATA_DIR": str(data_root(options).absolute()), AUDIT_USER: by, CONFIRMED: " ".join(confirmed)}
    if shown_losses is not None:
        own[SHOWN_LOSSES] = " ".join(shown_losses)
    if is_for_member():
        own[MEMBER_WORDS] = _encode_member_words()
    return {
        **hide_secret_env_variables.get_environment_with_secrets(),
        **{name: value for name, value in given.items() if value},
        **own,
    }


def _encode_member_words() -> str:
    text = json.dumps(list_member_words())
    if len(text) > _MAX_WORDS:
        summary = f"the request and the spec's open fields have more than {_MAX_WORDS >> 10} KiB of text"
        raise errors.UsageError("web/too-large", summary, hint="shorten them, or run the command in a terminal")
    return text


async def run_sloth_command(options: Options, command: Command, *, by: str = "", lock: int | None = None) -> dict[str, Any]:
    """Run a sloth command, and return its JSON envelope. Raises the command's first error.

    If `lock` is given, the command inherits the lock, counts as in progress and shows its progress.
    """
    selection = [f"--file={name}" for name in command.files] or [f"--cluster={options.cluster}"]
    process = await asyncio.create_subprocess_exec(
        *PROGRAM,
        *insert_options(command.words, [*selection, f"--log-format={options.log_format}", "--output=json"]),
        stdin=DEVNULL,
        stdout=PIPE,
        stderr=DEVNULL if lock is None else None,
        pass_fds=[] if lock is None else [lock],
        cwd=command.folder if await asyncio.to_thread(Path(command.folder).is_dir) and command.folder else None,
        env=build_environment(options, by, command.confirmed, command.shown_losses),
    )
    reading = asyncio.create_task(process.communicate())
    try:
        output, _ = await asyncio.shield(reading)
    except asyncio.CancelledError:
        if lock is None:
            with suppress(ProcessLookupError):
                process.terminate()
        await reading  # one that is at work has got the Ctrl-C too, and finishes its steps
        raise
    try:
        envelope: dict[str, Any] = json.loads(output)
    except ValueError:
        summary = f"`sloth {command.words[0]}` ended with exit code {process.returncode} and no result"
        raise errors.InternalError("assistant/command-crashed", summary, hint="run the same command again") from None
    if envelope["kind"] == "Plan" and envelope["data"].get("silent"):  # it holds for the nodes that answer
        return envelope
    for error in envelope["errors"]:
        kind = _ERROR_BY_EXIT_CODE.get(error["exit"], errors.InternalError)
        raise kind(error["code"], error["summary"], hint=error["hint"], detail=error["detail"], where=error["where"])
    return envelope
