"""A cluster's lock on an object store: an object that names its owner and is written with compare-and-swap.

The owner renews it. The age of the object on the store's own clock shows whether an owner elsewhere is alive, so that no clocks
of hosts are compared; an owner on this host is checked directly. The object is not deleted while the cluster exists, because
stores have no conditional delete: a free lock is an object without an owner.
"""

from __future__ import annotations

import atexit
import logging
import os
import threading
import time
from dataclasses import replace

from sloth.errors import StateError
from sloth.object_store.compare_and_swap_store import Conflict, Found, ObjectStore
from sloth.state import lock_owner
from sloth.state.lock_owner import WAIT_HINT, Owner, make_current_owner, parse_owner

HEARTBEAT = 10.0  # seconds
_FREE = b"{}"
_TRIES = 3  # when others are quicker; then they hold it
_log = logging.getLogger(__name__)


class ObjectLock:
    """A cluster's lock in an object store. It is released explicitly or when the process ends. Releasing it twice is safe."""

    def __init__(self, store: ObjectStore, folder: str, cluster: str) -> None:
        self._store = store
        self._path = f"{folder}/lock"
        self._clock = f"{folder}/clock"
        self._cluster = cluster
        self._mine: Owner | None = None
        self._object: Found | None = None  # the lock as we wrote it last
        self._stop = threading.Event()
        self._beating: threading.Thread | None = None
        self.note = ""  # whose lock was taken over, for the user

    @property
    def verb(self) -> str:
        """Command for which this process holds the lock; empty if it does not."""
        return self._mine.verb if self._mine else ""

    def take(self, verb: str) -> None:
        """Take the lock, or raise StateError (`state/locked`) that names its owner."""
        mine = make_current_owner(verb)
        for _ in range(_TRIES):
            found = self._store.get(self._path)
            dead = self._require_dead_owner(found)
            if found is None:  # the cluster is new here
                self._check_conditional_writes()
            try:
                self._object = self._store.put(self._path, mine.as_json(), found)
            except Conflict:
                continue
            self.note = f"took over the lock of {dead.in_words()}, which died" if dead else ""
            if dead:
                _log.warning("%s: %s", self._cluster, self.note)
            return self._start_heartbeat(mine)
        raise self._locked_error("other runs, which keep taking and releasing it", 0)

    def _check_conditional_writes(self) -> None:
        """Warn if the store ignores conditional writes. Raises StateError if the store rejects them."""
        honours_conditions = self._store.probe_conditions(self._path)
        if not honours_conditions:
            _log.warning(
                "warning: %s ignores conditional writes, so two runs at once can overwrite each other's state: "
                "sloth explain state/no-conditions",
                self._store.at(""),
            )

    def give_back(self) -> None:
        """Release the lock if this process holds it. A forked child does not."""
        mine, self._mine = self._mine, None
        if mine is None or mine.pid != os.getpid():
            return
        self._stop_heartbeat()
        for _ in range(_TRIES):
            try:
                self._store.put(self._path, _FREE + _make_unique_suffix(mine), self._object)
            except Conflict as conflict:
                if conflict.now and mine.is_same_run(parse_owner(conflict.now.data)):
                    self._object = conflict.now  # a heartbeat that the store had put off
                    continue
                _log.warning("%s: the lock was not ours any more when it was to be given back", self._cluster)
            return

    def _release_at_exit(self) -> None:
        """Release the lock at exit. If the store does not answer, the next run takes it over."""
        try:
            self.give_back()
        except StateError as error:
            _log.warning("%s: the lock could not be given back: %s", self._cluster, error)

    def drop(self) -> None:
        """Delete the lock object, after all other objects. Only the lock's owner may call this. Raises StateError."""
        self.check()
        self._mine = None
        self._stop_heartbeat()
        self._store.delete(self._clock)
        self._store.delete(self._path)

    def break_open(self) -> None:
        """Release the lock of a dead owner. Raises StateError while the owner is alive."""
        for _ in range(_TRIES):
            found = self._store.get(self._path)
            held = parse_owner(found.data) if found else None
            if held is None or found is None:
                return
            if self._is_owner_alive(held, found):
                raise StateError(
                    "state/owner-alive",
                    f"{self._cluster} is locked by {held.in_words()}",
                    where=self._store.at(self._path),
                    hint=WAIT_HINT,
                )
            try:
                self._store.put(self._path, _FREE + _make_unique_suffix(make_current_owner("unlock")), found)
            except Conflict:
                continue  # it was renewed or taken over meanwhile: look again
            return

    def holder(self) -> Owner | None:
        """Owner of the lock, alive or not."""
        found = self._store.get(self._path)
        return parse_owner(found.data) if found else None

    def check(self) -> None:
        """Raise StateError (`state/lock-lost`) if another run took our lock over."""
        if self._mine and not self._mine.is_same_run(held := self.holder()):
            raise StateError(
                "state/lock-lost",
                f"the lock of {self._cluster} was taken over during this run"
                + (f"; {held.in_words()} has it now" if held else ""),
                where=self._store.at(self._path),
                hint="when nobody else is working on the cluster, run the same command again",
            )

    def _require_dead_owner(self, found: Found | None) -> Owner | None:
        """Return the dead owner of the lock, if any. Raises StateError if the owner is alive."""
        held = parse_owner(found.data) if found else None
        if held and found and self._is_owner_alive(held, found):
            raise self._locked_error(held.in_words(), held.age)
        return held

    def _is_owner_alive(self, held: Owner, found: Found) -> bool:
        if seen := held.seen():
            return seen == "alive"
        return self._store.clock(self._clock) - found.written <= lock_owner.EXPIRY

    def _locked_error(self, words: str, age: float) -> StateError:
        return StateError(
            "state/locked",
            f"{self._cluster} is locked by {words}" + (f" for {age:.0f} s" if age else ""),
            where=self._store.at(self._path),
            hint=WAIT_HINT,
        )

    def _start_heartbeat(self, mine: Owner) -> None:
        self._mine = mine
        self._stop = threading.Event()
        self._beating = threading.Thread(
            target=self._send_heartbeats, args=(mine, self._stop), name="lock-heartbeat", daemon=True
        )
        self._beating.start()
        atexit.register(self._release_at_exit)

    def _stop_heartbeat(self) -> None:
        self._stop.set()
        if self._beating:
            self._beating.join()
        atexit.unregister(self._release_at_exit)

    def _send_heartbeats(self, mine: Owner, stop: threading.Event) -> None:
        while not stop.wait(HEARTBEAT):
            try:
                self._object = self._store.put(self._path, replace(mine, heartbeat=time.time()).as_json(), self._object)
            except Conflict as conflict:
                if not (conflict.now and mine.is_same_run(parse_owner(conflict.now.data))):
                    _log.error("%s: the lock was taken away", self._cluster)
                    return
                self._object = conflict.now  # an earlier heartbeat, whose answer was lost
            except StateError as error:
                _log.warning("%s: the lock's heartbeat could not be written: %s", self._cluster, error)


def _make_unique_suffix(mine: Owner) -> bytes:
    """Return a suffix that makes each free lock's content unique, so that the writer can recognize its own write."""
    return f"\n\n{mine.pid} {time.time_ns()} {os.urandom(6).hex()}".encode()
