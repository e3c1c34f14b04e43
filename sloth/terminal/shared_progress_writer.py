"""The only writer of progress in this process. It prints permanent lines, with transient live views below them."""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event, RLock, Thread, current_thread, main_thread
from typing import TYPE_CHECKING

from sloth.model.user_interaction import PROCESS
from sloth.terminal.disable_keyboard_echo import Echo, is_background_job

if TYPE_CHECKING:
    from rich.console import Console, RenderableType
    from rich.live import Live

_REFRESH_INTERVAL = 1 / 8  # seconds between two pictures
_EXIT_SIGNALS = (signal.SIGTSTP, signal.SIGTERM, signal.SIGQUIT)  # these return to the shell without any `finally`
ACTIVITY = "activity"  # owner of the line about work outside any phase; it lasts until something else is shown


class Display:
    """The terminal display that all threads and runs share.

    Rich moves up by the height of its last frame, so two writers would erase results.
    """

    def __init__(self) -> None:
        self._lock = RLock()
        self._pictures: dict[object, tuple[Console, Callable[[], RenderableType]]] = {}
        self._live: Live | None = None
        self._pauses: set[object] = set()
        self._waiting: list[Callable[[], object]] = []
        self._echo = Echo()

    def begin(self) -> None:
        """Install signal handlers, active until `end`, that restore the terminal before the process is suspended or ended."""
        for number in _EXIT_SIGNALS:
            if current_thread() is main_thread() and signal.getsignal(number) is signal.SIG_DFL:
                signal.signal(number, self._handle_exit_signal)

    def _handle_exit_signal(self, number: int, _frame: object) -> None:
        erased, resumed = Event(), Event()

        def stand_back() -> None:
            with self._lock:
                self._stop()
                erased.set()
                resumed.wait()
                self._start()

        try:
            # In a thread, because the signal may have interrupted this one in the middle of a picture.
            Thread(target=stand_back, name="leave", daemon=True).start()
            erased.wait(1)
            self._echo.restore()
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        finally:
            resumed.set()
            signal.signal(number, self._handle_exit_signal)

    def print(self, write: Callable[[], object]) -> None:
        """Write permanent lines, at once or after the current pause. Never blocks while a prompt waits for an answer."""
        with self._lock:
            if self._pauses:
                self._waiting.append(write)
            else:
                write()

    def show(self, owner: object, console: Console, render: Callable[[], RenderableType]) -> None:
        """Keep drawing the live view from `render` until `hide` is called for `owner`."""
        with self._lock:
            if owner not in self._pictures:
                self._pictures.pop(ACTIVITY, None)
            self._pictures[owner] = console, render
            self._start()

    def hide(self, owner: object) -> None:
        with self._lock:
            if owner in self._pictures:
                self._stop()
                del self._pictures[owner]
                self._start()

    def settle(self) -> None:
        """Show the events that are still queued, so that what is printed next comes after them."""
        for flush in list(PROCESS.flushes):
            flush()
        self.hide(ACTIVITY)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Erase the live views and hold back all lines during the block. Pauses of several threads may overlap."""
        self.settle()
        pause = object()
        try:  # Ctrl-C may come while the pictures are erased
            with self._lock:
                self._pauses.add(pause)
                self._stop()
            yield
        finally:
            with self._lock:
                self._pauses.discard(pause)
                if not self._pauses:
                    self.print_held_lines()
                self._start()

    def print_held_lines(self) -> None:
        """Write the held-back lines. Another thread's pause, such as for an unreachable host, can outlast the command."""
        with self._lock:
            while self._waiting:
                self._waiting.pop(0)()

    def end(self) -> None:
        """Erase all live views, including those of a run that was never closed, and write all held-back lines."""
        with self._lock:
            self._pictures.clear()
            self._stop()
            self.print_held_lines()
        for number in _EXIT_SIGNALS:
            if current_thread() is main_thread() and signal.getsignal(number) == self._handle_exit_signal:
                signal.signal(number, signal.SIG_DFL)

    def _start(self) -> None:
        if self._pictures and not self._pauses and not self._live:
            from rich.live import Live

            console, _ = next(iter(self._pictures.values()))
            if is_background_job(console.file):
                return
            if sys.stdout.isatty():  # a pager behind a pipe would save the muted mode, and restore it at its end
                self._echo.mute(console.file)
            self._live = Live(
                get_renderable=self._render,
                console=console,
                auto_refresh=False,
                transient=True,
                redirect_stdout=sys.stdout.isatty(),  # results that go to a file stay out of the picture
            )
            self._live.start(refresh=True)
            Thread(target=self._refresh_loop, args=(self._live,), name="picture", daemon=True).start()

    def _render(self) -> RenderableType:
        from rich.console import Group

        return Group(*(render() for _, render in list(self._pictures.values())))

    def _refresh_loop(self, live: Live) -> None:
        while True:
            time.sleep(_REFRESH_INTERVAL)
            with self._lock:
                if self._live is not live:
                    return
                live.refresh()

    def _stop(self) -> None:
        live, self._live = self._live, None
        try:
            if live:
                live.stop()
        finally:
            self._echo.restore()


DISPLAY = Display()
