"""`sloth kube logs`: prints the container logs of one pod or of several pods."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated

import msgspec

from sloth.cli.kube.cluster_and_user_options import KubeTarget
from sloth.cli.kube.declare_subcommands import Argument, Option, verb
from sloth.cli.kube.durations import parse_seconds
from sloth.errors import KubernetesError, UsageError
from sloth.kube.wire import Request
from sloth.model.common_command_options import Outcome

if TYPE_CHECKING:
    from datetime import datetime

    from sloth.kube import Client
    from sloth.kube.workloads.log_lines import LogOptions, Source

Pod = Annotated[str, Argument("POD", "Name of a pod, or of the owner of pods: deploy/NAME, svc/NAME, job/NAME.")]
Box = Annotated[str, Argument("CONTAINER", "Same as --container.")]
Container = Annotated[str, Option("--container", "-c", help="Container. Default: the pod's default container.")]
Every = Annotated[bool, Option("--all-containers", help="All containers, including init containers.")]
Labels = Annotated[str, Option("--selector", "-l", help="Logs of pods with these labels.")]
Follow = Annotated[bool, Option("--follow", "-f", help="Keep following until Ctrl-C.")]
Previous = Annotated[bool, Option("--previous", "-p", help="Show logs of the previous container instance.")]
Times = Annotated[bool, Option("--timestamps", help="Show the time of each line.")]
Prefix = Annotated[bool, Option("--prefix", help="Show pod and container before each line.")]
Tail = Annotated[int, Option("--tail", help="Show only this many lines from the end of each log.")]
Since = Annotated[
    float,
    Option("--since", read=parse_seconds, metavar="TIME", help="Only logs newer than this: 30s, 5m, 3h."),
]
SinceTime = Annotated[str, Option("--since-time", help="Only logs since this time: 2026-01-31T08:00:00Z.")]
AllPods = Annotated[bool | None, Option("--all-pods", help="All pods of a workload (always so), with --prefix.")]
PodTimeout = Annotated[
    float, Option("--pod-running-timeout", read=parse_seconds, metavar="TIME", help="Wait this long until a workload has a pod.")
]
Limit = Annotated[int, Option("--limit-bytes", help="Maximum bytes of each log.")]


@dataclass(frozen=True)
class LogSelection:
    """Selects logs by pod, by owner of pods or by labels. With `prefix`, each line shows its pod and container."""

    what: str = ""
    labels: str = ""
    prefix: bool = False
    ignore_errors: bool = False
    insecure_backend: bool = False


@verb("logs", "sloth kube logs -f deploy/web", "sloth kube logs web-0 --previous --tail 100", many=True)
def logs(
    target: KubeTarget,
    pod: Pod = "",
    box: Box = "",
    *,
    container: Container = "",
    every: Every = False,
    labels: Labels = "",
    follow: Follow = False,
    previous: Previous = False,
    timestamps: Times = False,
    prefix: Prefix = False,
    tail: Tail = -1,
    since: Since = 0.0,
    since_time: SinceTime = "",
    limit: Limit = 0,
    all_pods: AllPods = None,
    ignore_errors: Annotated[bool, Option("--ignore-errors", help="Go on if one of the logs cannot be read.")] = False,
    insecure: Annotated[
        bool, Option("--insecure-skip-tls-verify-backend", help="Let the server skip the check of the kubelet's certificate.")
    ] = False,
    timeout: PodTimeout = 0.0,
) -> Outcome:
    """Print the logs of a pod, or of all pods of a workload, service or selector."""
    from sloth.kube.workloads.log_lines import ALL, LogOptions

    if (every and (container or box)) or (container and box):
        raise UsageError(
            "kube/which-logs", "name one container, or use --all-containers", hint="leave --container or --all-containers out"
        )
    if since and since_time:
        raise UsageError("kube/which-logs", "use --since or --since-time, not both", hint="leave one of them out")
    if all_pods is False:
        raise UsageError("kube/which-logs", "the logs of a workload are always those of all its pods", hint="name one pod")
    wait_for_pods(target, pod, timeout)
    begin = _parse_time(since_time) if since_time else since or None
    options = LogOptions(
        ALL if every else container or box, follow, previous, timestamps, tail if tail >= 0 else None, begin, limit or None
    )
    return print_logs(target, LogSelection(pod, labels, prefix or bool(all_pods), ignore_errors, insecure), options)


def wait_for_pods(target: KubeTarget, what: str, timeout: float) -> None:
    """Wait until a workload has a pod. The calling subcommand reports any problem that remains."""
    from sloth.kube.workloads.log_lines import LogOptions

    if not timeout or "/" not in what:
        return
    deadline = time.monotonic() + timeout
    with target.client() as client:
        while time.monotonic() < deadline:
            try:
                client.log_sources(what, LogOptions())
                return
            except KubernetesError as error:
                if error.code != "kube/no-pods":
                    return
            time.sleep(1)


def _parse_time(text: str) -> datetime:
    from sloth.kube.workloads.times import when

    found = when(text)
    if found is None:
        raise UsageError("kube/no-time", f"`{text}` is not a time", hint="--since-time 2026-01-31T08:00:00Z")
    return found


def print_logs(target: KubeTarget, which: LogSelection, options: LogOptions) -> Outcome:
    """Write the selected logs to stdout as they arrive, for `sloth kube logs`. Raises SlothError."""
    with target.client() as client:
        found = client.log_sources(which.what, options, labels=which.labels)
        if which.insecure_backend:
            found = [replace(each, request=_with_query(each.request, "insecureSkipTLSVerifyBackend", "true")) for each in found]
        if (options.follow and target.patience) or which.ignore_errors:
            _print_in_threads(target, client, found, which, options)
        elif len(found) == 1 and not (which.prefix or target.label):
            _print_raw_log(client, found[0], options)
        else:
            _print_log_lines(target, client, found, which, options)
    return Outcome("")


def _with_query(request: Request, name: str, value: str) -> Request:
    return msgspec.structs.replace(request, query=(*request.query, (name, value)))


def _print_in_threads(
    target: KubeTarget, client: Client, found: Sequence[Source], which: LogSelection, options: LogOptions
) -> None:
    """Print the logs from threads, so that one log can fail alone and --request-timeout can end an idle log.

    Closing the client ends the threads.
    """
    ended: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()
    deadline = time.monotonic() + target.patience if options.follow and target.patience else None

    def read(sources: Sequence[Source]) -> None:
        for source in sources:
            try:
                _print_log_lines(target, client, [source], which, options)
                ended.put(None)
            except Exception as error:
                ended.put(error)

    for sources in [[each] for each in found] if options.follow else [found]:
        threading.Thread(target=read, args=(sources,), name="logs", daemon=True).start()
    for _ in found:
        try:
            error = ended.get(timeout=deadline and max(0, deadline - time.monotonic()))
        except queue.Empty:
            return
        if isinstance(error, KubernetesError) and which.ignore_errors:
            target.say(f"error: {error.summary}")
        elif error:
            raise error


def _print_raw_log(client: Client, source: Source, options: LogOptions) -> None:
    """Write one log to stdout unchanged, byte for byte."""
    import sys

    from sloth.kube.logs_sync import QUIET
    from sloth.kube.wire import SILENCE

    with client.open(source.request, QUIET if options.follow else SILENCE) as chunks:
        for chunk in chunks:
            sys.stdout.buffer.write(chunk)
            sys.stdout.buffer.flush()


def _print_log_lines(
    target: KubeTarget, client: Client, found: Sequence[Source], which: LogSelection, options: LogOptions
) -> None:
    """Write several logs to stdout line by line, so that no line is split by output from another log."""
    import sys

    from sloth.kube.logs_sync import read

    for line in read(client.transport, found, follow=options.follow):
        words = [target.label] if target.label else []
        words += ["pod", line.pod, line.container] if which.prefix or target.label else []
        with target.once.lock:
            sys.stdout.buffer.write((f"[{'/'.join(words)}] ".encode() if words else b"") + line.raw + b"\n")
            if options.follow:
                sys.stdout.buffer.flush()
