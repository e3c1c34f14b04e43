"""`sloth kube logs`: what containers write, of one pod or of many side by side."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated

from sloth.cli.kube.arguments import Argument, Option, verb
from sloth.cli.kube.durations import seconds
from sloth.cli.kube.target import KubeTarget
from sloth.model.options import Outcome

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
    Option("--since", read=seconds, metavar="TIME", help="Only logs newer than this: 30s, 5m, 3h."),
]
SinceTime = Annotated[str, Option("--since-time", help="Only logs since this time: 2026-01-31T08:00:00Z.")]
Limit = Annotated[int, Option("--limit-bytes", help="Maximum bytes of each log.")]


@dataclass(frozen=True)
class Which:
    """Whose logs: a pod or an owner of pods, or labels; `prefix`: say at each line whose it is."""

    what: str = ""
    labels: str = ""
    prefix: bool = False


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
) -> Outcome:
    """Print the logs of a pod, or of all pods of a workload, service or selector."""
    from sloth.errors import UsageError
    from sloth.kube.workloads.log_lines import ALL, LogOptions

    if (every and (container or box)) or (container and box):
        raise UsageError(
            "kube/which-logs", "name one container, or use --all-containers", hint="leave --container or --all-containers out"
        )
    if since and since_time:
        raise UsageError("kube/which-logs", "use --since or --since-time, not both", hint="leave one of them out")
    begin = _time(since_time) if since_time else since or None
    options = LogOptions(
        ALL if every else container or box, follow, previous, timestamps, tail if tail >= 0 else None, begin, limit or None
    )
    return print_logs(target, Which(pod, labels, prefix), options)


def _time(text: str) -> datetime:
    from datetime import UTC, datetime

    from sloth.errors import UsageError

    try:
        found = datetime.fromisoformat(text)
    except ValueError as error:
        raise UsageError("kube/no-time", f"`{text}` is not a time", hint="--since-time 2026-01-31T08:00:00Z") from error
    return found if found.tzinfo else found.replace(tzinfo=UTC)


def print_logs(target: KubeTarget, which: Which, options: LogOptions) -> Outcome:
    """The verb without its command line: logs go to stdout as they come. Raises SlothError."""
    with target.client() as client:
        found = client.log_sources(which.what, options, labels=which.labels)
        if len(found) == 1 and not (which.prefix or target.label):
            _as_it_is(client, found[0], options)
        else:
            _lines(target, client, found, which, options)
    return Outcome("")


def _as_it_is(client: Client, source: Source, options: LogOptions) -> None:
    """One log, byte for byte."""
    import sys

    from sloth.kube.logs_sync import QUIET
    from sloth.kube.wire import SILENCE

    with client.open(source.request, QUIET if options.follow else SILENCE) as chunks:
        for chunk in chunks:
            sys.stdout.buffer.write(chunk)
            sys.stdout.buffer.flush()


def _lines(target: KubeTarget, client: Client, found: Sequence[Source], which: Which, options: LogOptions) -> None:
    """Several logs: whole lines, so that none is broken by another's."""
    import sys

    from sloth.kube.logs_sync import read

    for line in read(client.transport, found, follow=options.follow):
        words = [target.label] if target.label else []
        words += ["pod", line.pod, line.container] if which.prefix or target.label else []
        with target.once.lock:
            sys.stdout.buffer.write((f"[{'/'.join(words)}] ".encode() if words else b"") + line.raw + b"\n")
            if options.follow:
                sys.stdout.buffer.flush()
