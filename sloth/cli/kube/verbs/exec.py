"""Implements `sloth kube exec` and `sloth kube attach`, which connect to a process in a container, optionally with a terminal."""

from __future__ import annotations

import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, Annotated, Any

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, OptionGroup, verb
from sloth.cli.kube.durations import DEFAULT_WAIT, parse_seconds
from sloth.cli.kube.validate_argument_values import refuse_if
from sloth.cli.kube.verbs.logs import LogSelection, PodTimeout, print_logs, wait_for_pods
from sloth.errors import SlothError
from sloth.kube.faults import ApiError
from sloth.kube.wire import Object
from sloth.kube.workloads.log_lines import LogOptions
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.streams.process import Process

Pod = Annotated[str, Argument("POD", "Name of a pod, or of its owner: deploy/NAME, svc/NAME.")]
Container = Annotated[str, Option("--container", "-c", help="Container. Default: the pod's default container.")]
Stdin = Annotated[bool, Option("--stdin", "-i", help="Pass stdin to the container.")]
Tty = Annotated[bool, Option("--tty", "-t", help="Allocate a terminal; only with -i, and if stdin is one.")]
Quiet = Annotated[bool, Option("--quiet", "-q", help="Print only the output of the container.")]
_BLOCK = 64 * 1024
_TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)
_STATUSES = ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses")


class Attaching(msgspec.Struct, OptionGroup, frozen=True):
    """Whether and how `run` and `debug` attach to their new container."""

    stdin: Annotated[bool, Option("--stdin", "-i", help="Keep stdin of the container open, and attach to it.")] = False
    tty: Tty = False
    attach: Annotated[bool | None, Option("--attach/--no-attach", help="Attach and show the output. Default: with -i.")] = None
    quiet: Quiet = False
    timeout: Annotated[
        float,
        Option("--pod-running-timeout", read=parse_seconds, metavar="TIME", help="Time for the container to start. Default: 5m."),
    ] = DEFAULT_WAIT

    def __post_init__(self) -> None:
        refuse_if({"-t needs -i": self.tty and not self.stdin}, "add -i")

    @property
    def wanted(self) -> bool:
        return self.stdin if self.attach is None else self.attach

    @property
    def needs_terminal(self) -> bool:
        """Whether the new container gets a terminal: for this session, or for one that attaches later."""
        return self.tty and (not self.wanted or _can_use_terminal(self.stdin, quiet=True))

    def say(self, target: KubeTarget, text: str) -> None:
        if not self.quiet:
            target.say(text)

    def attach_when_started(self, target: KubeTarget, pod: str, container: str) -> None:
        """Wait for the container, print its log so far, and attach unless it has ended. Raises SlothError."""

        def state(item: Object) -> Object:
            statuses = (each for field in _STATUSES for each in (item.get("status") or {}).get(field) or ())
            return next((each.get("state") or {} for each in statuses if each["name"] == container), {})

        with target.client() as client:
            [item] = client.wait("pods", pod, until=lambda item: bool(state(item).keys() - {"waiting"}), seconds=self.timeout)
        if "terminated" in state(item):
            print_logs(target, LogSelection(pod), LogOptions(container))
            return
        try:
            print_logs(target, LogSelection(pod), LogOptions(container))  # attaching shows only what comes later
        except ApiError as error:
            target.say(f"earlier output is missing: {error.summary}")
        stdin = self.stdin
        tty = self.tty and _can_use_terminal(stdin, quiet=self.quiet)
        if tty:
            self.say(target, "press Enter if there is no prompt")
        run_process(target, lambda client: client.attach(pod, container=container, stdin=stdin, tty=tty), stdin, tty)


def _can_use_terminal(stdin: bool, *, quiet: bool) -> bool:
    """Return whether -t can be honoured.

    In a script, -t is ignored, because a terminal changes line ends and mixes stderr into stdout.
    """
    if stdin and sys.stdin and sys.stdin.isatty():
        return True
    if not quiet:
        reason = "stdin is not a terminal" if stdin else "it needs -i"
        sys.stderr.write(f"-t is ignored: {reason}\n")
    return False


@verb("exec", "sloth kube exec -it web-0 -- sh")
def execute(
    target: KubeTarget,
    pod: Pod,
    command: Annotated[list[str], Argument("-- COMMAND", "The command and its arguments, after `--`.")],
    *,
    container: Container = "",
    stdin: Stdin = False,
    tty: Tty = False,
    quiet: Quiet = False,
    timeout: PodTimeout = 0.0,
) -> Outcome:
    """Run a command in a container, and exit with its exit code."""
    wait_for_pods(target, pod, timeout)
    tty = tty and _can_use_terminal(stdin, quiet=quiet)
    return run_process(target, lambda client: client.start(pod, command, container=container, stdin=stdin, tty=tty), stdin, tty)


@verb("attach", "sloth kube attach -it web-0")
def attach(
    target: KubeTarget,
    pod: Pod,
    *,
    container: Container = "",
    stdin: Stdin = False,
    tty: Tty = False,
    quiet: Quiet = False,
    timeout: PodTimeout = 0.0,
) -> Outcome:
    """Attach to the main process of a container."""
    wait_for_pods(target, pod, timeout)
    tty = tty and _can_use_terminal(stdin, quiet=quiet)
    return run_process(target, lambda client: client.attach(pod, container=container, stdin=stdin, tty=tty), stdin, tty)


def run_process(target: KubeTarget, begin: Callable[[Client], Process], stdin: bool, tty: bool) -> Outcome:
    """Start a process with `begin`, stream its output, and return its exit code as the outcome. Raises SlothError."""
    failures: list[SlothError] = []
    with target.client() as client, begin(client) as process:
        if stdin:
            threading.Thread(target=forward_stdin, args=(process, failures), name="stdin", daemon=True).start()
        with _wake_on_signal(process), _raw_terminal(process) if tty else _null_context():
            for piece in process:
                stream = sys.stdout if piece.channel == 1 else sys.stderr
                stream.buffer.write(piece.data)
                stream.buffer.flush()
        if failures:
            raise failures[0]
        return Outcome("", exit=process.wait())


def forward_stdin(process: Process, failures: list[SlothError]) -> None:
    """Forward stdin to the process until stdin ends."""
    try:
        with suppress(OSError):  # a terminal that is gone is an end like any other, and so is a closed stdin
            while sys.stdin and (data := os.read(sys.stdin.fileno(), _BLOCK)):
                process.write(data)
                if process.over:
                    return
        process.close_stdin()
    except SlothError as error:
        failures.append(error)
        process.close()  # else the command would wait for an end of input that never comes


@contextmanager
def _wake_on_signal(process: Process) -> Iterator[None]:
    """Make signals interrupt a wait for output.

    Otherwise, the handler of a signal that arrives just before the wait would run only when output arrives.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    former = signal.set_wakeup_fd(process.bell, warn_on_full_buffer=False)
    try:
        yield
    finally:
        signal.set_wakeup_fd(former)


@contextmanager
def _null_context() -> Iterator[None]:
    yield


@contextmanager
def _raw_terminal(process: Process) -> Iterator[None]:
    """Put the terminal into raw mode, and send the terminal's size to the process. Restore the terminal at the end."""
    import termios
    import tty

    handle = sys.stdin.fileno()
    before = termios.tcgetattr(handle)
    handlers: dict[int, Any] = {}

    def send_terminal_size(*_: object) -> None:
        size = os.get_terminal_size(handle)
        process.resize(size.columns, size.lines)

    def exit_on_signal(number: int, *_: object) -> None:
        raise SystemExit(128 + number)

    try:
        handlers[signal.SIGWINCH] = signal.signal(signal.SIGWINCH, send_terminal_size)
        for each in _TERMINATION_SIGNALS:
            handlers[each] = signal.signal(each, exit_on_signal)
        tty.setraw(handle)
        send_terminal_size()
        yield
    finally:
        termios.tcsetattr(handle, termios.TCSADRAIN, before)
        for number, former in handlers.items():
            signal.signal(number, former)
