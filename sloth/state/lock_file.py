"""Locks a cluster with a file that names the owner. The owner renews the lock; a dead owner's lock is taken over.

flock(2) guards each compare-and-swap, so that exactly one of two processes wins; people and other hosts see the file. A heartbeat
shows whether an owner on another host is alive. A heartbeat may look old only because a clock is wrong, so the lock is watched:
the owner counts as dead only if the lock does not change.
"""

from __future__ import annotations

import atexit
import logging
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from sloth.errors import StateError
from sloth.files.atomic_write import create_file, explain_read_errors, explain_write_errors, hold_flock, replace_file
from sloth.files.directory_helpers import folder_exists, get_file_age
from sloth.files.path_exists import exists, is_dir
from sloth.state.lock_owner import EXPIRY, WAIT_HINT, Owner, make_current_owner, parse_owner

HEARTBEAT = 5.0  # seconds
WATCH = 3 * HEARTBEAT  # seconds for which a lock that seems dead is looked at before it is taken
_GLANCE = 0.5  # seconds between two looks
_log = logging.getLogger(__name__)


class LockFile:
    """A cluster's lock in a file. It is released explicitly or when the process ends. Releasing it twice is safe."""

    def __init__(self, folder: Path, cluster: str) -> None:
        self._folder = folder
        self._path = folder / "lock"
        self._cluster = cluster
        self._mine: Owner | None = None
        self._stop = threading.Event()
        self._beating: threading.Thread | None = None
        self.note = ""  # whose lock was taken over, for the user

    def take(self, verb: str) -> None:
        """Take the lock, or raise StateError (`state/locked`) that names its owner."""
        with explain_write_errors(self._folder), self._guard_if_unowned(self._locked_error) as dead:
            self._path.unlink(missing_ok=True)
            mine = make_current_owner(verb)
            create_file(self._path, mine.as_json())
        if dead:
            self.note = f"took over the lock of {dead.in_words()}, which died"
            _log.warning("%s: %s", self._cluster, self.note)
        self._mine = mine
        self._stop = threading.Event()
        self._beating = threading.Thread(
            target=self._send_heartbeats, args=(mine, self._stop), name="lock-heartbeat", daemon=True
        )
        self._beating.start()
        atexit.register(self.give_back)

    def give_back(self) -> None:
        """Release the lock if this process holds it. A forked child does not."""
        mine = self._stop_heartbeat()
        if mine and exists(self._path):
            with explain_write_errors(self._folder), self._guarded():
                if mine.is_same_run(self.holder()):
                    self._path.unlink(missing_ok=True)

    def remove_folder(self, first: Iterable[Path]) -> None:
        """Delete the files in `first`, then the whole directory with the lock. Raises StateError if another run holds it."""
        if not is_dir(self._folder):
            return
        self.check()
        mine = self._stop_heartbeat()  # a heartbeat would make the folder again
        ours = mine is not None and mine.is_same_run(self.holder())
        with explain_write_errors(self._folder), self._guarded() if ours else self._guard_if_unowned(self._locked_error):
            for path in first:
                path.unlink(missing_ok=True)
            shutil.rmtree(self._folder.resolve())
            self._folder.unlink(missing_ok=True)  # if it was a link

    def _stop_heartbeat(self) -> Owner | None:
        """Stop the heartbeat; return our owner data if we held the lock."""
        mine, self._mine = self._mine, None
        if mine is None or mine.pid != os.getpid():
            return None
        self._stop.set()
        if self._beating:
            self._beating.join()
        atexit.unregister(self.give_back)
        return mine

    def break_open(self) -> None:
        """Release the lock of a dead owner. Raises StateError while the owner is alive."""
        with explain_read_errors(self._folder):
            if not folder_exists(self._folder) or not exists(self._path):
                return
        with explain_write_errors(self._folder), self._guard_if_unowned(self._owner_alive_error):
            self._path.unlink(missing_ok=True)

    @property
    def verb(self) -> str:
        """Command for which this process holds the lock; empty if it does not."""
        return self._mine.verb if self._mine else ""

    def holder(self) -> Owner | None:
        """Owner of the lock, alive or not."""
        with explain_read_errors(self._folder):
            return parse_owner(self._read())

    def check(self) -> None:
        """Raise StateError (`state/lock-lost`) if another run took our lock over."""
        if self._mine and not self._mine.is_same_run(held := self.holder()):
            raise StateError(
                "state/lock-lost",
                f"the lock of {self._cluster} was taken over during this run"
                + (f"; {held.in_words()} has it now" if held else ""),
                where=str(self._path),
                hint="when nobody else is working on the cluster, run the same command again",
            )

    def _read(self) -> bytes:
        """Content of the file; b"" if it does not exist. Raises OSError."""
        try:
            return self._path.read_bytes()
        except FileNotFoundError:
            return b""

    @contextmanager
    def _guard_if_unowned(self, refusal: Callable[[Owner], StateError]) -> Iterator[Owner | None]:
        """Hold the flock while no live run has the lock, and yield the last owner. Raises `refusal(owner)` if that is alive."""
        while True:
            seen, living = self._read_owner()
            if living:
                raise refusal(living)
            with self._guarded():
                if self._read() == seen:
                    yield parse_owner(seen)
                    return

    def _read_owner(self) -> tuple[bytes, Owner | None]:
        """Return the file's content, and its owner if alive. Never call this under the flock, which heartbeats need."""
        before = self._read()
        held = parse_owner(before)
        if held is None or (seen := held.seen()) == "dead":
            return before, None
        if seen or (abs(self._seconds_since_write()) <= EXPIRY and abs(time.time() - held.heartbeat) <= EXPIRY):
            return before, held
        end = time.monotonic() + WATCH
        while time.monotonic() < end:
            time.sleep(_GLANCE)
            if (now := self._read()) != before:
                return now, parse_owner(now)
        return before, None

    def _seconds_since_write(self) -> float:
        with suppress(FileNotFoundError):
            return get_file_age(self._path)
        return 0.0

    def _locked_error(self, held: Owner) -> StateError:
        return StateError(
            "state/locked",
            f"{self._cluster} has been locked by {held.in_words()} for {held.age:.0f} s",
            where=str(self._path),
            hint=WAIT_HINT,
        )

    def _owner_alive_error(self, held: Owner) -> StateError:
        return StateError(
            "state/owner-alive",
            f"{self._cluster} is locked by {held.in_words()}",
            where=str(self._path),
            hint=WAIT_HINT,
        )

    def _send_heartbeats(self, mine: Owner, stop: threading.Event) -> None:
        while not stop.wait(HEARTBEAT):
            try:
                with self._guarded():
                    if not mine.is_same_run(parse_owner(self._read())):
                        _log.error("%s: the lock was taken away", self._cluster)
                        return
                    replace_file(self._path, replace(mine, heartbeat=time.time()).as_json())
            except OSError:
                _log.warning("%s: the lock's heartbeat could not be written", self._cluster, exc_info=True)

    @contextmanager
    def _guarded(self) -> Iterator[None]:
        with hold_flock(self._folder / "guard"):
            yield
