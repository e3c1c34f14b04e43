"""Follows a backup job on its node, and relays the volume backups that the node offers to the backup location."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from shlex import join

from sloth.backup.location import BackupLocation
from sloth.backup.scripts import MANUAL
from sloth.errors import SlothError, StateError, StepError
from sloth.model.node import Login
from sloth.model.progress_event_types import Event
from sloth.runtime.transfer_progress import show_transfer
from sloth.ssh.read_remote_command_output import Reader

Status = Mapping[str, Sequence[str]]  # the lines of `manual_backup.sh status`, by their kind
_MIN_WAIT, _MAX_WAIT = 2, 30  # seconds for one status
_WAIT_SHARE = 0.05  # of the job's age, so that a long one costs the line little


class BackupJobFollower(ExitStack):
    """Follows a backup job by calling `manual_backup.sh` outside the runner, whose operation log would record every call."""

    def __init__(self, login: Login, place: BackupLocation, emit: Callable[[Event], None]) -> None:
        super().__init__()
        self.store_error: StateError | None = None  # why this machine last refused a copy
        self._node = login.node
        self._place = place
        self._emit = emit
        self._reader = self.enter_context(closing(Reader(login, "follow the backup")))
        self._display = self.enter_context(ExitStack())
        self._shown = ""
        self._report: Callable[[int, int], None] = lambda _done, _total: None
        self._began = time.monotonic()

    def follow(self) -> Status:
        """Follow the job until it ends, and return its last status. Raises SlothError."""
        while True:
            status = self._wait()
            if status["exit"]:
                self._display.close()
                return status
            self._relay(status["offer"][0])

    def stop(self) -> None:
        """Stop the job if its node responds. A job whose files are relayed also ends by itself."""
        self._reader.close()
        with suppress(SlothError):
            self._reader.read_once('sh "$1" stop', MANUAL)

    def _relay(self, offer: str) -> None:
        """Store the file that the node offers. The last part is acknowledged to the node only after the file is stored."""
        file = offer.split(maxsplit=1)[0]

        def fetch_parts() -> Iterator[bytes]:
            nonlocal offer
            yield self._call("part")
            while not offer.endswith(" last"):
                self._call("take", offer)
                following = self._wait()["offer"]
                if not following or following[0].split()[0] != file:
                    raise _BackupAbandoned
                offer = following[0]
                yield self._call("part")

        try:
            self._place.store_stream(file, fetch_parts())
        except _BackupAbandoned:
            return
        except StateError as error:  # the other volumes may still fit
            self.store_error = error
            self._emit(Event(kind="warning", title=f"cannot store {file}: {error.summary}"))
            self._call("refuse", offer)
        else:
            self._call("take", offer)

    def _wait(self) -> Status:
        """Show the progress until the job offers a part or ends."""
        while True:
            seconds = min(max(_MIN_WAIT, int(_WAIT_SHARE * (time.monotonic() - self._began))), _MAX_WAIT)
            status = defaultdict(list)
            for line in self._call("status", str(seconds)).decode(errors="replace").split("\n"):
                kind, _, text = line.partition(" ")
                status[kind].append(text)
            for text in status["progress"]:
                self._show(*text.split(" ", 2))
            if status["offer"] or status["exit"]:
                return status

    def _show(self, done: str, total: str, title: str) -> None:
        if not (done.isdigit() and total.isdigit()):
            return
        if title != self._shown:
            self._display.close()
            self._shown = title
            self._report = self._display.enter_context(show_transfer(self._emit, title, self._node))
        self._report(min(int(done), int(total)), int(total))

    def _call(self, *words: str) -> bytes:
        done = self._reader.read(f'sh "$1" {join(words)}', MANUAL)
        if done.exit:
            summary = f"cannot follow the backup on {self._node}"
            raise StepError("volumes/not-copied", summary, detail=done.err, where=self._node, hint="sloth backup list")
        return done.out


class _BackupAbandoned(Exception):
    """The node has abandoned a volume backup, and records that in the manifest."""
