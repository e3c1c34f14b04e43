"""Implements `--summary FILE`, which appends a command's result or error to a file as Markdown."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from sloth.errors import CaughtUp, ManyErrors, SlothError, UsageError


@dataclass
class Page:
    """The content of the summary, which the command fills in as it runs."""

    cluster: str = ""
    lines: Sequence[str] = field(default_factory=tuple)
    failure: SlothError | ManyErrors | None = None  # an error to report although the command returned a result
    is_risky: bool = False  # the plan loses data, or may be meant for another cluster


@contextmanager
def write_summary(path: Path | None, verb: str) -> Iterator[Page]:
    """Append the summary or the error to `path`. Raises UsageError first if the file is not writable."""
    page = Page()
    if path is None:
        yield page
        return
    from sloth.cluster.render_ci_job_summary import failure_lines
    from sloth.runtime.show_errors import as_failure

    started = time.monotonic()
    _append(path, "")
    try:
        yield page
    except CaughtUp:  # the command restarts with a newer state, and writes its summary then
        raise
    except (Exception, KeyboardInterrupt) as error:
        failure = as_failure(error)
        lines = [*page.lines, *failure_lines(failure, str(getattr(error, "log_path", "")))]
        _append_summary(path, verb, page, lines, ok=False, started=started)
        raise
    lines = [*page.lines, *(["", *failure_lines(page.failure, "")] if page.failure else [])]
    _append_summary(path, verb, page, lines, ok=page.failure is None, started=started)


def _append_summary(path: Path, verb: str, page: Page, lines: Sequence[str], *, ok: bool, started: float) -> None:
    from sloth.cluster.render_ci_job_summary import render_summary
    from sloth.terminal.progress_model import format_duration

    took = format_duration(time.monotonic() - started)
    _append(path, render_summary(verb, page.cluster, lines, ok=ok, took=took, is_risky=page.is_risky))


def _append(path: Path, text: str) -> None:
    try:
        with path.open("a", encoding="utf-8", errors="backslashreplace") as stream:
            stream.write(text)
    except OSError as error:
        raise UsageError(
            "usage/summary-unwritable",
            f"cannot write the summary to {path}: {error.strerror or error}",
            hint="use --summary with a writable file in an existing directory",
        ) from error
