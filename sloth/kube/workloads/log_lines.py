"""Defines the options for reading container logs, and splits a log's bytes into lines.

Query parameters: kubernetes.io, API reference, PodLogOptions.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from sloth.errors import UsageError
from sloth.kube.wire import Object, Request
from sloth.kube.workloads.object_relations import default_container

MAX_FOLLOWED_LOGS = 50  # logs that are followed at once: each has a connection of the client's pool
MAX_LINE_BYTES = 1 << 20  # bytes of a line; one that is longer comes in parts
ALL = "*"


@dataclass(frozen=True, slots=True)
class LogLine:
    """One line of a container's log, without the line break. `raw` holds the bytes exactly as written."""

    pod: str
    container: str
    raw: bytes

    @property
    def text(self) -> str:
        """The line as text. Invalid UTF-8 becomes U+FFFD."""
        return self.raw.decode(errors="replace")


@dataclass(frozen=True, slots=True)
class LogOptions:
    """Options for reading logs. `since`: seconds ago, or a time; `tail`: number of last lines; `limit`: number of bytes.

    `container`: a name, `*` for all of them, or nothing for the pod's default one.
    """

    container: str = ""
    follow: bool = False
    previous: bool = False
    timestamps: bool = False
    tail: int | None = None
    since: float | datetime | None = None
    limit: int | None = None

    def query(self, container: str) -> tuple[tuple[str, str], ...]:
        """Return the options as query parameters. Raises UsageError if `since` is a time without a time zone."""
        words = [("container", container)]
        words += [(name, "true") for name in ("follow", "previous", "timestamps") if getattr(self, name)]
        words += [] if self.tail is None else [("tailLines", str(self.tail))]
        words += [] if self.limit is None else [("limitBytes", str(self.limit))]
        if isinstance(self.since, datetime):
            if self.since.tzinfo is None:
                raise UsageError("kube/no-zone", "a time needs a time zone", hint="datetime.now(UTC)")
            words.append(("sinceTime", self.since.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")))
        elif self.since is not None:
            words.append(("sinceSeconds", str(max(1, round(self.since)))))
        return tuple(words)


@dataclass(frozen=True, slots=True)
class Source:
    """The pod and container of one log, and the request that reads the log."""

    pod: str
    container: str
    request: Request


def containers(pod: Object, wanted: str) -> list[str]:
    """Return the container names that `wanted` selects: all for `*`, and the default container if `wanted` is empty."""
    if wanted == ALL:
        spec = pod["spec"]
        kinds = ("initContainers", "containers", "ephemeralContainers")
        return [str(each["name"]) for kind in kinds for each in spec.get(kind) or ()]
    return [wanted or default_container(pod)]


def select_pods_with_logs(pods: Sequence[Object], options: LogOptions) -> list[Object]:
    """Return the pods that have the requested logs and are not being deleted.

    If there are none, return all pods, so that the server reports the reason.
    """
    return [pod for pod in pods if _has_logs(pod, options)] or list(pods)


def _has_logs(pod: Object, options: LogOptions) -> bool:
    """Return whether the pod has the requested logs and is not being deleted.

    Follows the kubelet (kubernetes, pkg/kubelet/kubelet_pods.go, `validateContainerLogStatus`).
    """
    kinds = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
    statuses = [each for kind in kinds for each in (pod.get("status") or {}).get(kind) or ()]
    found = {each["name"] for each in statuses if (each.get("lastState") or {}).get("terminated")}
    if not options.previous:
        found |= {each["name"] for each in statuses if (each.get("state") or {}).keys() - {"waiting"}}
    return found.issuperset(containers(pod, options.container)) and not pod["metadata"].get("deletionTimestamp")


class LineSplitter:
    """Splits the chunks of one log into lines."""

    def __init__(self, source: Source) -> None:
        self._source, self._rest = source, b""

    def take(self, data: bytes) -> Iterator[LogLine]:
        """Add a chunk, and yield the lines that are now complete."""
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in lines:
            yield self._made(line)
        while len(self._rest) > MAX_LINE_BYTES:
            yield self._made(self._rest[:MAX_LINE_BYTES])
            self._rest = self._rest[MAX_LINE_BYTES:]

    def end(self) -> Iterator[LogLine]:
        """Yield the data that remains after the last line break."""
        if self._rest:
            yield self._made(self._rest)
            self._rest = b""

    def _made(self, raw: bytes) -> LogLine:
        return LogLine(self._source.pod, self._source.container, raw)
