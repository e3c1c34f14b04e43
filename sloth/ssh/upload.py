"""Uploads files to nodes. The batch checks for each file; a missing one is sent on a separate channel, once per digest."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from shlex import quote

from sloth.contracts.transport import upload_observer
from sloth.engine.shell import build_upload_check
from sloth.model.node_step_types import Result, Step, Upload

_ABSENT = "sloth:absent"


_ABSENT_EXIT = 97


_DIGEST_WRONG = 65  # sysexits(3): the data are not as promised


_PIECE = 256 * 1024  # bytes read from a local file at a time; progress advances by as much


def to_batch_step(step: Step) -> Step:
    """Convert an upload to a batch step that stops the batch if the file is missing or differs. Other steps stay unchanged."""
    if not isinstance(step, Upload):
        return step
    check = build_upload_check(step)
    return replace(check, run=f"{{ {check.run}\n}} || {{ echo {_ABSENT}; exit {_ABSENT_EXIT}; }}", check=True)


def is_upload_needed(result: Result) -> bool:
    """Whether the batch stopped because the file must be sent."""
    return result.exit == _ABSENT_EXIT and result.out == _ABSENT


def render_receive_script(step: Upload) -> str:
    """Shell text that stores standard input. The file appears under its name only if its digest is correct."""
    path, folder = quote(step.path), quote(str(Path(step.path).parent))
    return (
        f"umask 022; mkdir -p -- {folder} || exit; umask 077; t={path}.part-$$; trap 'rm -f -- \"$t\"' EXIT HUP TERM PIPE; "
        f'cat >"$t" || exit; got=$(sha256sum <"$t") || exit; [ "${{got%% *}}" = {step.sha256} ] || '
        f'{{ echo "what arrived has the digest ${{got%% *}}, not {step.sha256}" >&2; exit {_DIGEST_WRONG}; }}; '
        f'chmod {step.mode:o} -- "$t" && sync -- "$t" && mv -fT -- "$t" {path} && sync -- {folder}'
    )


class UploadMeter:
    """Reads the files of one batch, and tells the upload observer how many of the bytes due were sent."""

    def __init__(self, steps: Sequence[Step], run_batch: Callable[[Sequence[Step]], Sequence[Result]]) -> None:
        self._uploads = {index: step for index, step in enumerate(steps) if isinstance(step, Upload)}
        self._run_batch = run_batch
        self._observe = upload_observer.get()
        self._later_sizes: dict[int, int] | None = None  # of the files that the node lacked when the first was sent
        self._sent = 0

    def read_pieces(self, index: int) -> Iterator[bytes]:
        """Return the chunks of that step's file. The first call asks the node which later files it lacks."""
        if self._later_sizes is None:
            self._later_sizes = self._measure_absent_files(after=index)
        later = sum(size for at, size in self._later_sizes.items() if at > index)
        upload = self._uploads[index]
        return self._read_with_progress(upload.source, due=self._sent + _get_source_size(upload) + later)

    def finish(self) -> None:
        """Report that nothing more is due: a step of the batch may have made a file unnecessary."""
        if self._sent:
            self._observe(self._sent, self._sent)

    def _measure_absent_files(self, *, after: int) -> dict[int, int]:
        later = {index: upload for index, upload in self._uploads.items() if index > after}
        if not later:
            return {}
        answers = self._run_batch([build_upload_check(upload) for upload in later.values()])
        return {index: _get_source_size(later[index]) for index, answer in zip(later, answers, strict=True) if not answer.ok}

    def _read_with_progress(self, path: str, *, due: int) -> Iterator[bytes]:
        self._observe(self._sent, due)
        with Path(path).open("rb") as file:
            while piece := file.read(_PIECE):
                yield piece
                self._sent += len(piece)
                self._observe(self._sent, due)


def _get_source_size(upload: Upload) -> int:
    try:
        return Path(upload.source).stat().st_size
    except OSError:  # the step fails with that reason when its turn comes
        return 0
