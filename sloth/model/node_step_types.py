"""Defines the steps that run on a node. Scripts yield steps; only the runner executes them.

A step's shell text is POSIX `sh`, run as root with `LC_ALL=C` and without `set -e` (so write `a && b`). A list of steps is one
SSH round trip: they run in order and stop at the first failure. Their changes are on disk when the results arrive (see `FLUSH`).

Write time limits for an ordinary machine. The engine multiplies `timeout` by the user's factor (`sloth.model.timeout_factor`),
extends it while the step makes progress, and stretches the limits that the text itself gives to `curl`, `kubectl` and `etcdctl`.
Other limits, and scripts that run in a shell of their own, multiply by `${SLOTH_TIMEOUT_FACTOR:-1}`, an integer.
"""

from __future__ import annotations

from collections.abc import Generator, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import TypeAlias, TypeVar, cast

from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.secret import Secret

T = TypeVar("T")
NO_ENV: Mapping[str, Secret] = MappingProxyType({})
# Waits until the file systems with a node's programs and settings are on disk. A plain `sync` would also wait for the volumes of
# pods, whose server may be gone.
FLUSH = (
    "sync -f $(ls -d /etc /usr/local /opt /var/lib /var/lib/sloth /var/lib/kubelet /var/lib/etcd /var/lib/rancher/*/agent"
    " /var/lib/rancher/*/server /var/lib/rancher/*/server/db/etcd 2>/dev/null)"
)


@dataclass(frozen=True, kw_only=True, slots=True)
class Retry:
    """How often a step is retried. Retries are always declared, with a reason."""

    attempts: int = 1
    delay: float = 1.0  # seconds between attempts
    reason: str = ""


ONCE = Retry()


@dataclass(frozen=True, kw_only=True, slots=True)
class Ask:
    """A step that reads something on a node and changes nothing. A dry run executes it on existing nodes.

    `run` begins with a reading verb (`sloth.testing.plugin_contract_checks.READING_VERBS`). `expected` is the assumed output
    for a node that does not exist yet. With `check` false, a non-zero exit is an answer, not a failure.
    """

    title: str
    run: str
    expected: str = ""
    check: bool = True
    secret: bool = False  # the output is secret: masked in logs, learnt by the masker
    timeout: float = 60.0  # seconds
    retry: Retry = ONCE


@dataclass(frozen=True, kw_only=True, slots=True)
class Feed(Ask):
    """A step that sends input to a program that an earlier `Do` has left running: `run` gets `data` as its input.

    Yield it alone. It has none of a batch's overhead, so it suits long transfers. `timeout` counts only silence.
    """

    data: bytes = field(default=b"", repr=False)


@dataclass(frozen=True, kw_only=True, slots=True)
class Do:
    """Change something. If the shell condition `unless` succeeds on the node, nothing runs and nothing changes.

    `env` is passed as environment variables over stdin, never in arguments. `hint` goes into the error, and after a
    timeout so does the output of `diagnose`.
    """

    title: str
    run: str
    unless: str = ""
    env: Mapping[str, Secret] = field(default_factory=lambda: NO_ENV)
    expected: str = ""
    secret: bool = False
    timeout: float = 300.0  # seconds
    retry: Retry = ONCE
    hint: str = ""
    diagnose: str = ""
    exact: bool = False  # text and timeout are the user's own: no limit is stretched
    installs: str = ""  # path of the program that it puts in place
    tidy: str = ""  # shell text that frees space after `run` has succeeded; no part of a stamp
    is_placeholder: bool = False  # it installs an artifact that was not fetched, so only a dry run accepts it
    downloads: bool = False  # it may use the proxy of the host's login, which other steps do not get


@dataclass(frozen=True, kw_only=True, slots=True)
class Put:
    """Write a file with exactly this content, mode and owner, atomically. Unchanged files are not touched.

    `then` is a shell command that runs only if the file changed, for example a service restart.
    """

    path: str
    content: str | bytes | Secret
    mode: int = 0o644
    owner: str = "root:root"
    then: str = ""
    timeout: float = 60.0  # seconds
    retry: Retry = ONCE

    @property
    def title(self) -> str:
        return f"write {self.path}"


@dataclass(frozen=True, kw_only=True, slots=True)
class Upload:
    """Copy a local file with the given SHA-256 to the node, if it differs there.

    With `download`, the node first tries to get that artifact from upstream, and `source` need not exist.
    """

    path: str
    source: str  # path on this machine
    sha256: str
    have: str = ""  # shell condition: if it succeeds, the node has no need of the file
    mode: int = 0o755
    timeout: float = 600.0  # seconds
    retry: Retry = ONCE
    download: Artifact | None = None

    @property
    def is_placeholder(self) -> bool:
        return not self.sha256

    @property
    def title(self) -> str:
        return f"{'download or upload' if self.download else 'upload'} {self.path}"


@dataclass(frozen=True, kw_only=True, slots=True)
class Wait:
    """Poll the shell condition `until` on the node itself (one round trip) until it succeeds.

    After `timeout`, the output of `diagnose` becomes the error's evidence.
    """

    title: str
    until: str
    timeout: float = 120.0  # seconds
    every: float = 1.0  # seconds
    diagnose: str = ""
    hint: str = ""
    expected: str = ""

    @property
    def retry(self) -> Retry:
        """The retry policy: a Wait is never retried, because it already polls."""
        return ONCE


Step: TypeAlias = Ask | Do | Put | Upload | Wait


@dataclass(frozen=True, kw_only=True, slots=True)
class Result:
    """The result of one step. A `predicted` result is a dry run's guess."""

    exit: int = 0
    out: str = ""  # stdout, without the trailing newline
    err: str = ""  # stderr, without the trailing newline
    changed: bool = False
    predicted: bool = False
    seconds: float = field(default=0.0, compare=False)  # how long it took; 0 if unknown
    starved: str = field(default="", compare=False)  # evidence, if the machine had far more work than processors
    is_cut: bool = field(default=False, compare=False)  # `out` is only the end of a longer output
    through: str = field(default="", compare=False)  # the node through which the session runs, if it needs the mesh

    @property
    def ok(self) -> bool:
        """Whether the command succeeded."""
        return self.exit == 0


# What a script on one node is: it yields a step (and receives its Result) or a list of steps (and receives the list of Results).
Script: TypeAlias = Generator[Step | list[Step], "Result | list[Result]", T]


def run_step(step: Step) -> Script[Result]:
    """Yield one step and return its result. Unlike that of a plain `yield`, the result has a type."""
    return cast(Result, (yield step))


def run_steps(steps: list[Step]) -> Script[list[Result]]:
    """Yield several steps, which run in one round trip, and return their typed results."""
    return cast(list[Result], (yield steps))


def script_from_steps(steps: Step | list[Step]) -> Script[None]:
    """Return a script that runs these steps, if there are any, in one round trip."""
    if steps:
        yield steps
