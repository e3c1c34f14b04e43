"""Lists and prunes the runs in a server's directory, and describes each run from its files."""

from __future__ import annotations

import re
import secrets
import shlex
import shutil
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Literal

import msgspec
from pydantic import BaseModel, Field

from sloth.errors import InternalError, Interrupted, SlothError
from sloth.files.directory_helpers import private
from sloth.fleet.plans.allowed_operations import OPERATIONS
from sloth.web.failures import Problem, Refusal
from sloth.web.runs.run_files import CONFIRMATION_CODES, End, RunFolder, Start

State = Literal["running", "planned", "asking", "succeeded", "failed", "stopped", "killed"]
KEPT_RUNS, KEPT_PREVIEWS = 100, 20  # of each cluster
KEPT_FOR = timedelta(days=90)
_ID = re.compile(r"[0-9]{8}-[0-9]{6}-[0-9a-f]{8}")
_CRASH_OUTPUT_BYTES = 2000  # bytes from the end of the lines of a command that crashed


class Run(BaseModel):
    """One process of the command line. `planned` and `asking` wait for a confirmation, which starts the run `next`."""

    id: str
    cluster: str
    verb: str
    title: str
    command: str
    by: str
    preview: bool = Field(description="It changes nothing: a plan, or a command that stops at its question.")
    state: State
    stopping: bool
    started: datetime
    ended: datetime | None
    exit: int | None = Field(description="The command's exit code; negative for a signal, null if it is not known.")
    errors: list[Problem]
    next: str


class RunStore:
    """The stored runs of one server. The methods block on file access, so call them in a thread."""

    def __init__(self, server_folder: Path) -> None:
        self.path = server_folder / "runs"

    def create_folder(self) -> RunFolder:
        """Create the directory for a new run. Raises OSError."""
        return RunFolder(private(self.path / f"{datetime.now(UTC):%Y%m%d-%H%M%S}-{secrets.token_hex(4)}"))

    def find(self, run: str) -> tuple[RunFolder, Start]:
        """Return the directory and the start data of a run. Raises Refusal (404) if the run is not found."""
        if _ID.fullmatch(run):
            with suppress(OSError, msgspec.DecodeError):
                return RunFolder(self.path / run), RunFolder(self.path / run).read_start()
        raise Refusal(404, "web/run-not-found", "run not found", hint="open the cluster's list of runs; old ones are pruned")

    def list(self, cluster: str) -> list[Run]:
        """A cluster's runs without previews, newest first."""
        found = []
        for folder, start in self.read_all():
            if start.cluster == cluster and not start.preview:
                with suppress(OSError):
                    found.append(describe_run(folder, start))
        return found

    def find_successor(self, run: str, start: Start) -> Run | None:
        """Return the later run that has finished the work of this run, or else the newest run that continues the work."""
        found = []
        for folder, later in self.read_all():
            is_continuation = later.continues == (start.continues or run)
            if later.at > start.at and (is_continuation or _get_work_key(later) == _get_work_key(start)):
                with suppress(OSError):
                    other = describe_run(folder, later)
                    if other.state == "succeeded" or (is_continuation and not other.preview):
                        found.append(other)
        succeeded = [each for each in reversed(found) if each.state == "succeeded"]
        return next(iter(succeeded or found), None)

    def read_all(self) -> Iterator[tuple[RunFolder, Start]]:
        """Read the directory and the start data of all runs, newest first. Unreadable directories are skipped."""
        found = []
        for path in self.path.glob("*"):
            with suppress(Refusal):
                found.append(self.find(path.name))
        return iter(sorted(found, key=lambda each: each[1].at, reverse=True))

    def prune(self) -> int:
        """Delete old runs that have ended; return how many are running."""
        seen: Counter[tuple[str, bool]] = Counter()
        running = 0
        for folder, start in self.read_all():
            seen[start.cluster, start.preview] += 1
            surplus = seen[start.cluster, start.preview] > (KEPT_PREVIEWS if start.preview else KEPT_RUNS)
            with suppress(OSError):
                if folder.is_running():
                    running += 1
                elif surplus or datetime.now(UTC) - start.at > KEPT_FOR:
                    shutil.rmtree(folder.path)
        return running


def _get_work_key(start: Start) -> tuple[str, dict[str, Any]]:
    return start.cluster, {key: value for key, value in start.request.items() if value and key != "force_budgets"}


def describe_run(folder: RunFolder, start: Start) -> Run:
    """Build the summary of a run from the run's files. Raises OSError."""
    running = folder.is_running()  # first: once that is false, the files are final
    end, envelope = (None, {}) if running else (folder.read_end(), folder.read_result())
    errors = envelope.get("errors", []) if running or envelope else [_explain_missing_result(folder, end).as_dict()]
    return Run(
        id=folder.id,
        cluster=start.cluster,
        verb=start.request["verb"],
        title=start.title,
        command=shlex.join(["sloth", *(word for word in start.words if word != "--")]),
        by=start.by,
        preview=start.preview,
        state="running" if running else _derive_run_state(start, errors),
        stopping=running and folder.was_stopped,
        started=start.at,
        ended=None if running else end.at if end else folder.read_last_write(),
        exit=end.exit if end else None,
        errors=[Problem.model_validate(each) for each in errors],
        next=folder.read_next_run_id(),
    )


def _derive_run_state(start: Start, errors: list[dict[str, Any]]) -> State:
    codes = {each["code"] for each in errors}
    if not codes:
        # The preview of an operation that asks is the real command, which has found nothing to ask about.
        operation = OPERATIONS.get(start.request["verb"])
        return "planned" if start.preview and not (operation and operation.asks) else "succeeded"
    if "run/interrupted" in codes:
        return "stopped"
    return "asking" if codes <= set(CONFIRMATION_CODES) else "killed" if "web/run-killed" in codes else "failed"


def _explain_missing_result(folder: RunFolder, end: End | None) -> SlothError:
    """Return the error for a command that printed no result."""
    if end and folder.was_stopped:
        return Interrupted("run/interrupted", "stopped before it began to work", hint="continue the run")
    if end is None or end.exit < 0:
        how = f"by signal {-end.exit}" if end else "or its machine was restarted"
        return InternalError("web/run-killed", f"the process was killed {how}", hint="continue the run")
    said = (folder.path / "lines.jsonl").read_bytes()[-_CRASH_OUTPUT_BYTES:].decode(errors="replace").splitlines()
    return InternalError(
        "web/run-crashed",
        f"the process ended with exit code {end.exit} and no result",
        detail="\n".join(line for line in said if not line.endswith("}")),
        hint="run its command in a terminal with --debug",
    )
