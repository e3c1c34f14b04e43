"""Converts steps to a shell script, and parses the script's output into results.

`render_batch` returns the script. A transport sends the script to a root shell (`sh -s`) on stdin, so that nothing appears in
process arguments. `parse_batch_output` reads the results from the shell's output. The script has three fixed parts:

- `batch.sh` runs the steps in their own session, enforces timeouts, and sends all output at the end.
- `progress.sh` decides whether a step is making progress and should get more time.
- `steps.sh` defines a function for each type of step.
"""

from __future__ import annotations

import base64
import hashlib
import math
import re
import secrets
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from importlib.resources import files
from itertools import groupby
from pathlib import PurePosixPath
from shlex import quote

from sloth.model.node_step_types import FLUSH, Ask, Do, Put, Result, Step, Upload, Wait
from sloth.model.secret import Secret
from sloth.model.timeout_factor import EXTENSION, get_timeout_factor, stretched
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.node_setup.proxy_and_certificates import APT_PROXY

# How many bytes are kept from the end of each output stream of a step. The labels of 1,000 nodes can take several MiB.
MAX_OUTPUT_BYTES = 8 << 20
_DIAGNOSIS = 30.0  # the time limit in seconds for the diagnostic command that runs after a timeout
_LOCK_WAIT = 300.0  # how many seconds a batch may wait for an earlier batch
_FLUSH_WAIT = 300.0  # how many more seconds the last step gets while the batch's changes are written to disk
_WINDOW = 10.0  # seconds over which progress is measured
_BUSY = 0.5  # the CPU usage, in cores, at which a step counts as making progress
_CGROUP, _LOADAVG = "/sys/fs/cgroup", "/proc/loadavg"
_HEAD = re.compile(rb"sloth-batch ([0-9a-f]{32}) \d+\n")
_HEARTBEAT = re.compile(rb"[0-9a-f]{32} b (\d+)\n\Z")
_KUBELET_UNITS = "kubelet k3s k3s-agent rke2-server rke2-agent"
_MAX_RESTARTS = 10  # a step that depends on the kubelet fails after this many kubelet restarts
_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*\Z")


class TruncatedOutput(ValueError):
    """Raised when the shell's output is incomplete. `results` contains the complete results, and `begun` counts started steps."""

    def __init__(self, results: list[Result], begun: int) -> None:
        super().__init__(f"output cut off after {len(results)} results; {begun} steps had started")
        self.results = results
        self.begun = begun


def render_batch(steps: Sequence[Step], *, lock: str = "") -> bytes:
    """Convert steps to a single POSIX shell script. Raises ValueError for a step that a script cannot express, such as `Upload`.

    With `lock`, a host runs only one batch with that lock name at a time. A batch waits up to 300 seconds for an earlier batch
    whose connection was lost.
    """
    tick = _choose_tick_interval(steps)
    values = {
        "MARK": secrets.token_hex(16),
        "COUNT": str(len(steps)),
        "TICK": f"{tick:g}",
        "TICK_MS": str(round(tick * 1000)),
        "LIMIT": str(MAX_OUTPUT_BYTES),
        "LOCK": _short_hash(lock) if lock else "",
        "LOCK_WAIT": f"{stretched(_LOCK_WAIT):g}",
        "FLUSH": FLUSH,
        "FLUSH_TICKS": str(math.ceil(stretched(_FLUSH_WAIT) / tick)),
        "FACTOR": str(math.ceil(get_timeout_factor())),
        "EXTENSION": str(EXTENSION),
        "WINDOW": str(math.ceil(_WINDOW / tick)),
        "BUSY": str(math.ceil(_WINDOW * _BUSY * 100)),
        "CGROUP": _CGROUP,
        "LOADAVG": _LOADAVG,
        "APT_PROXY": APT_PROXY,
        "KUBELET_STEPS": " ".join(str(number) for number, step in enumerate(steps, start=1) if _needs_kubelet(step)),
        "KUBELET_UNITS": _KUBELET_UNITS,
        "MAX_RESTARTS": str(_MAX_RESTARTS),
    }
    before, after = (
        _fill_placeholders(part, values)
        for part in (_read_script_part("progress.sh") + _read_script_part("batch.sh")).split("@STEPS@\n")
    )
    body = [_fill_placeholders(_read_script_part("steps.sh"), values), *_render_steps(steps, tick), "_s_over\n"]
    return before.encode() + "\n".join(body).encode("utf-8", "surrogateescape") + after.encode()


def get_step_timeout(step: Step) -> float:
    """Return the step's time limit, scaled by the timeout factor but before any extension for progress."""
    return step.timeout if isinstance(step, Do) and step.exact else stretched(step.timeout)


def compute_hang_timeout(steps: Sequence[Step], *, locked: bool) -> float:
    """Return the number of seconds without output after which a batch has certainly hung."""
    diagnoses = sum(_DIAGNOSIS for step in steps if isinstance(step, (Do, Wait)) and step.diagnose)
    return sum(map(get_step_timeout, steps)) + stretched(diagnoses + (_LOCK_WAIT if locked else 0.0))


def build_upload_check(step: Upload) -> Ask:
    """Build a read-only step that succeeds if the uploaded file already exists with the right content and mode."""
    shape = f"{0o100000 | step.mode:x}"
    path = quote(step.path)
    run = (
        f'test "$(stat -c %f -- {path} 2>/dev/null)" = {shape} && '
        f"printf %s {quote(_format_checksum_line(step.sha256, step.path))} | sha256sum -c --status --strict - 2>/dev/null"
    )
    if step.download and step.download.ref:  # an archive packed by the node has the same image but different bytes
        index = f"tar -xOf {path} --occurrence=1 index.json 2>/dev/null | tr -d '\\n'"
        name = f'"{step.download.ref}"'
        run = f"{index} | grep -F {quote(step.download.digest)} | grep -qF {quote(name)}"
    if step.have:
        run = f"{{ {step.have}; }} || {{ {run}; }}"
    return Ask(title=step.title, run=run, check=False, timeout=step.timeout)


def build_put_check(step: Put) -> Ask:
    """Build a read-only step that succeeds if the file has the right content, mode and owner, and its `then` command has run."""
    path = quote(step.path)
    run = (
        f"case \"$(stat -c '%f %U:%G %u:%g' -- {path} 2>/dev/null)\" in {_build_stat_pattern(step)}) ;; *) false ;; esac && "
        f"printf %s {quote(_format_checksum_line(_hash_content(step), step.path))} | sha256sum -c --status --strict - 2>/dev/null"
    )
    if step.then:
        run = f"test ! -e {quote(_get_then_marker_path(step))} && {run}"
    return Ask(title=step.title, run=run, check=False, timeout=step.timeout)


def parse_batch_output(steps: Sequence[Step], stdout: bytes) -> list[Result]:
    """Parse the shell's output into a `Result` for each started step, with any failed step last.

    Raises TruncatedOutput if the output is incomplete.
    """
    head = _HEAD.search(stdout)
    if head is None:
        raise TruncatedOutput([], 0)
    mark = head[1]
    rest = stdout[head.end() :]
    begun, starved = 0, ""
    outcomes: list[Result] = []
    while not rest.startswith(mark + b" d\n"):
        noise = rest.find(mark)  # skip output from programs that the login left running
        if noise > 0:
            rest = rest[noise:]
            continue
        line, newline, rest = rest.partition(b"\n")
        words = line.split(b" ")
        if not newline or words[0] != mark:
            raise TruncatedOutput([], begun)
        if words[1] == b"b":
            begun = int(words[2])
        elif words[1] == b"s":
            starved = _decode_output(b" ".join(words[2:]))
        else:
            outcomes.append(Result(exit=int(words[3]), changed=words[4] == b"1", seconds=_compute_duration(words[5:])))
    streams = rest[len(mark) + 3 :].split(b"\n" + mark + b"\n")
    whole = mark + b" end\n" in streams.pop()
    pairs = zip(outcomes, streams[0::2], streams[1::2], strict=False)
    results = [
        replace(outcome, out=_decode_output(out), err=_decode_output(err), is_cut=len(out) >= MAX_OUTPUT_BYTES)
        for outcome, out, err in pairs
    ]
    if not whole or len(results) < len(outcomes) or _has_missing_results(steps, results):
        raise TruncatedOutput(results, max(begun, len(outcomes)))
    return [replace(result, starved=starved) for result in results]


def find_running_step(steps: Sequence[Step], output: bytes) -> Step | None:
    """Return the step that the node is running, if `output` ends with one of the heartbeat lines that batch.sh prints."""
    beat = _HEARTBEAT.search(output[-64:])
    return steps[int(beat[1]) - 1] if beat and 0 < int(beat[1]) <= len(steps) else None


def has_failed(step: Step, result: Result) -> bool:
    """Return whether this result ends the batch. Every failure does, except for an `Ask` step with `check=False`."""
    return not result.ok and not (isinstance(step, Ask) and not step.check)


def _needs_kubelet(step: Step) -> bool:
    """Return whether a step waits for Kubernetes on its node. Only such steps run the `kube-why` script after a timeout."""
    return isinstance(step, (Do, Wait)) and WHY in step.diagnose


def _has_missing_results(steps: Sequence[Step], results: Sequence[Result]) -> bool:
    ended = bool(results) and has_failed(steps[len(results) - 1], results[-1])
    return len(results) < len(steps) and not ended


def _compute_duration(uptimes: Sequence[bytes]) -> float:
    """Compute a step's duration from its start and end uptimes. A step that was killed has no duration and returns 0."""
    return max(0.0, float(uptimes[1]) - float(uptimes[0])) if len(uptimes) == 2 else 0.0


def _decode_output(stream: bytes) -> str:
    return stream.decode("utf-8", "replace").rstrip("\n")


def _short_hash(text: str) -> str:
    return hashlib.sha256(text.encode("utf-8", "surrogateescape")).hexdigest()[:16]


@cache
def _read_script_part(name: str) -> str:
    """Read a fixed part of the script and strip its comments, because the text is sent with every batch."""
    lines = [line.strip() for line in files(__package__).joinpath(name).read_text(encoding="utf-8").splitlines()]
    return "".join(f"{line}\n" for line in lines if line and not line.startswith("#"))


def _fill_placeholders(text: str, values: dict[str, str]) -> str:
    for name, value in values.items():
        text = text.replace(f"@{name}@", value)
    return text


def _choose_tick_interval(steps: Sequence[Step]) -> float:
    """Return the number of seconds between timeout checks. The interval is shorter if a step has a short timeout."""
    return max(0.1, min([1.0, *(step.timeout / 4 for step in steps)]))


def _render_steps(steps: Sequence[Step], tick: float) -> Iterator[str]:
    numbered = list(enumerate(steps, start=1))
    for is_put, group in groupby(numbered, key=lambda item: isinstance(item[1], Put)):
        members = list(group)
        if is_put:
            yield from _render_put_steps([(number, step) for number, step in members if isinstance(step, Put)], tick)
        else:
            yield from (line for number, step in members for line in _render_command_step(number, step, tick))


def _render_call(function: str, *words: object) -> str:
    texts = [str(word) for word in words]
    if any("\0" in text for text in texts):
        raise ValueError("a shell text cannot contain a NUL byte")
    return " ".join([function, *map(quote, texts)])


def _get_ticks_and_limit(step: Step, tick: float) -> tuple[int, str]:
    return math.ceil(get_step_timeout(step) / tick), f"{get_step_timeout(step):g}"


def _render_command_step(number: int, step: Step, tick: float) -> Iterator[str]:
    ticks, limit = _get_ticks_and_limit(step, tick)
    match step:
        case Ask():
            yield _render_call("_s_ask", number, ticks, "ask" if step.check else "may", limit, step.run)
        case Do():
            run = f"{{ {step.run}\n}} && {step.tidy}" if step.tidy else step.run
            yield _render_call(
                "_s_do", number, ticks, "exact" if step.exact else "do", limit, run, step.unless, _render_exports(step)
            )
        case Wait():
            yield _render_call("_s_wait", number, ticks, limit, f"{step.every:g}", step.until)
        case _:
            raise ValueError(f"{step.title}: a transport streams this step itself")
    if isinstance(step, (Do, Wait)) and step.diagnose:
        yield _render_call("_s_diagnose", number, math.ceil(stretched(_DIAGNOSIS) / tick), step.diagnose)


def _render_exports(step: Do) -> str:
    bad = [name for name in step.env if not _NAME.match(name)]
    if bad:
        raise ValueError(f"{step.title}: not a valid name of an environment variable: {bad[0]!r}")
    proxy = ["_s_use_proxy"] if step.downloads or step.exact else []  # the user's own commands may download too
    return "\n".join([*proxy, *(f"export {name}={quote(value.reveal())}" for name, value in step.env.items())])


def _render_put_steps(members: Sequence[tuple[int, Put]], tick: float) -> Iterator[str]:
    """Render consecutive `Put` steps with a shared check, which needs two processes in total instead of two per file."""
    if len(members) > 1:
        sums = "\n".join(_format_checksum_line(_hash_content(step), step.path) for _, step in members)
        modes = "'\n'".join(_build_stat_pattern(step) for _, step in members)
        first, step = members[0]
        longest = max((step for _, step in members), key=lambda step: step.timeout)
        yield _render_call(
            "_s_same", first, *_get_ticks_and_limit(longest, tick), sums, modes, *(step.path for _, step in members)
        )
    else:
        yield "_s_same=''"
    for number, step in members:
        yield _render_put_step(number, step, tick)


def _render_put_step(number: int, step: Put, tick: float) -> str:
    if not step.path.startswith("/") or step.path.endswith("/"):
        raise ValueError(f"{step.title}: not an absolute file path")
    content = _get_content_bytes(step)
    binary = b"\0" in content
    text = base64.b64encode(content).decode() if binary else content.decode("utf-8", "surrogateescape")
    return _render_call(
        "_s_put",
        number,
        *_get_ticks_and_limit(step, tick),
        _format_checksum_line(hashlib.sha256(content).hexdigest(), step.path),
        _build_stat_pattern(step),
        step.path,
        f"{step.mode:04o}",
        step.owner,
        "base64" if binary else "text",
        text,
        PurePosixPath(_get_then_marker_path(step)).name if step.then else "",
        step.then,
    )


def _get_then_marker_path(step: Put) -> str:
    """Return the path of the marker file which shows that a `Put` step has written its file but not yet run `then`."""
    return f"{step.path.rpartition('/')[0]}/.sloth-then-{_short_hash(step.path)}"


def _get_content_bytes(step: Put) -> bytes:
    content = step.content.reveal() if isinstance(step.content, Secret) else step.content
    return content.encode() if isinstance(content, str) else content


def _hash_content(step: Put) -> str:
    return hashlib.sha256(_get_content_bytes(step)).hexdigest()


def _format_checksum_line(sha256: str, path: str) -> str:
    """Format a line for `sha256sum -c`. The format escapes and flags paths that contain a backslash or a line break."""
    escaped = path.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
    return f"{'' if escaped == path else chr(92)}{sha256}  {escaped}"


def _build_stat_pattern(step: Put) -> str:
    """Return a shell pattern that matches the output of `stat -c "%f %U:%G %u:%g"` if the mode and owner are correct."""
    user, _, group = step.owner.partition(":")
    names = [quote(part) if part and not part.isdigit() else "*" for part in (user, group)]
    numbers = [part if part.isdigit() else "*" for part in (user, group)]
    return f"{0o100000 | step.mode:x}' '{names[0]}:{names[1]}' '{numbers[0]}:{numbers[1]}"
