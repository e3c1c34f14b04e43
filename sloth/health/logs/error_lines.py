"""Finds the error lines of a log, and groups those that differ only in times, numbers and ids."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from sloth.health.logs.access_log import is_failed_request

_LONGEST = 2000  # characters of a line that are searched
_SHUTDOWN_LINES = 15
_LEVELS = "trace|debug|info|notice|warn|warning|err|error|severe|crit|critical|alert|emerg|emergency|fatal|panic|dpanic"
_FIELD = (
    rf"""(?i:(?:\b(?:level|lvl|severity|level_?name|severity_?text)|"@l|"log_?level)["']?\s?[=:]\s?["']?({_LEVELS})\b)"""
    r'|"level": ?([56]0)(?=,.*"time")|"s":"([EF])"'  # pino and Bunyan; MongoDB
)
_LEVEL_FIELD = re.compile(_FIELD)
_STRUCTURED = re.compile(r"\{|\w+=")  # JSON and logfmt
_LEVEL = re.compile(
    rf"{_FIELD}|(?i:\[(?:\w*:)? ?({_LEVELS}) *\])"  # nginx, Apache, structlog
    rf"|\b({_LEVELS.upper()}|ERRO|EROR|FATA|FTL)\b"  # most libraries; logrus, log15, zerolog
    r"|^([IWEF])\d{4} |^(fail|crit): |^<([0-3])>"  # klog; .NET; systemd
    r"|\[([EF])(?:\] | \d{4})|Z (E)! "  # Gitea and Tornado; Telegraf
)
_INFO_LEVELS = {"trace", "debug", "info", "notice", "i"}
_WARNING = {"warn", "warning", "w"}
# Also matches the program's own calls. The formats of servers are in access_log.py.
_SERVER_ERROR = re.compile(
    r"""HTTP/[\d.]+"? 5\d\d\b|(?:status|(?:status|response|http)_?code|\bHTTP|\breturned)["']?[=: ] ?["']?5\d\d\b"""
    r'|\b(?:GET|HEAD|POST|PUT|PATCH|DELETE) +"?/\S* (?:-> |- |responded )?5\d\d\b(?! ?ms)'
    r"|\d(?:/[-+]?\d+){4} 5\d\d ",  # HAProxy, in a format without the request
    re.IGNORECASE,
)
_REFUSED_REQUEST = re.compile(r"""(?:HTTP/[\d.]+"? |\bstatus"?[=:] ?|\b(?:GET|POST|PUT) /\S* )4(?:0[134]|13|29)\b(?! ?ms)""")
_FAILURE = re.compile(
    r"(?<![/\w.-])(?:error|fatal|panic(?:ked)?|exception|fail(?:ed|ure|s)|refused|denied|forbidden|unauthori[sz]ed|unreachable"
    r"|unavailable|timed out|exhausted|exceeded|cannot|can't|could ?n[o']t|unable to|no such|no space left|no route to|deadlock"
    r"|segmentation fault|out of memory|too many|bad address|has expired|read-only file system|not permitted|invalid|undefined"
    r"|is not set|not defined|must be set|is required|missing|rejected|authentication required|(?<!method )not allowed"
    r"|(?:connection|connect|i/o|read|request) timeout(?![=:] ?\d)"
    r"|timeout (?:after|while|connecting|waiting)|connection reset|not known)(?![\w/-])|: not found|^Killed$"
    r"|(?-i:[a-z](?:Error|Exception)\b|\b(?:OSError|IOError|ECONN[A-Z]+|ENOTFOUND|ETIMEDOUT|EACCES|NXDOMAIN"
    r"|WRONGPASS|NOAUTH|NOPERM|MISCONF|WRONGTYPE|CLUSTERDOWN|MASTERDOWN|NOREPLICAS|CROSSSLOT)\b)",
    re.IGNORECASE,
)
_NO_FAILURE = re.compile(
    r"""(?<!\S)(?:0|no|without) (?:error|fail|missing)\w*"""
    r"""|\b(?:error|fail|missing|rejected)\w*["']?[=:] ?(?:0(?![.\d])|null|<?nil|none|false|"")""",
    re.IGNORECASE,
)
_STACK_FRAME = re.compile(r'\s+(?:at |File "|raise |throw |\.\.\. \d+ more)|Traceback \(most recent|During handling of the above')
_CALL_SITE = re.compile(r"\s+(?:at|from) \S.*:(?:line )?\d+")  # Java, JavaScript, .NET, Ruby
_NO_PROGRESS = re.compile(
    r"^\s|retrying|try(?:ing)? again|giv(?:e|ing) up|gave up|kube-probe|degraded"
    r"|waiting(?! for (?:\w+ )?(?:connection|request|job|message|task|work))",
    re.IGNORECASE,
)
_WORD = re.compile(r"\w+")


@dataclass(frozen=True)
class ErrorGroup:
    """A group of `count` similar error lines, of which `line` is the newest."""

    line: str
    count: int


def is_error(line: str) -> bool:
    """Whether a line reports a failure. The line's log level takes precedence over its wording."""
    line = line[:_LONGEST]
    if is_stack_frame(line):
        return False
    if _SERVER_ERROR.search(line) or is_failed_request(line):
        return True
    level = _read_level(line)
    if level and level not in _WARNING:
        return level not in _INFO_LEVELS
    return bool(_FAILURE.search(_NO_FAILURE.sub("", line)))


def has_error_level(line: str) -> bool:
    return _read_level(line[:_LONGEST]) not in {"", *_INFO_LEVELS, *_WARNING}


def is_progress_line(line: str) -> bool:
    """Tell whether a line is neither part of a stack trace, nor a probe, a wait or a retry."""
    return not is_stack_frame(line) and not _NO_PROGRESS.search(line[:_LONGEST])


def is_warning(line: str) -> bool:
    """Return whether a line has the level warning, or reports a refused request."""
    return has_warning_level(line) or is_refused_request(line)


def has_warning_level(line: str) -> bool:
    return _read_level(line[:_LONGEST]) in _WARNING


def is_refused_request(line: str) -> bool:
    return bool(_REFUSED_REQUEST.search(line[:_LONGEST]))


def has_resumed_work(later: Sequence[str]) -> bool:
    """Whether the lines after an error show ordinary work: more than a shutdown takes, or some and then another error."""
    calm = [at for at, line in enumerate(later) if _read_level(line[:_LONGEST]) in _INFO_LEVELS]
    return len(calm) > _SHUTDOWN_LINES or (bool(calm) and any(map(is_error, later[calm[0] :])))


def ends_in_error(log: Sequence[str]) -> bool:
    """Whether a log has an error after which the program did no more ordinary work."""
    errors = [at for at, line in enumerate(log) if is_error(line)]
    return bool(errors) and not has_resumed_work(log[errors[-1] + 1 :])


def is_stack_frame(line: str) -> bool:
    return bool(_STACK_FRAME.match(line))


def find_exceptions(log: Sequence[str]) -> set[str]:
    """Find the lines that name the exception of a stack trace, whatever their wording.

    Python writes the exception after the trace, and other languages write the exception before the trace.
    """
    found = set()
    head = ""
    for line in log:
        if not line[:1].isspace():
            if head.endswith("Traceback (most recent call last):"):
                found.add(line)
            head = line
        elif head and _CALL_SITE.match(line[:_LONGEST]):
            found.add(head)
    return {line for line in found if not _read_level(line[:_LONGEST]) and "Warning" not in line}


def group_errors(log: Sequence[str], wanted: Callable[[str], object] = is_error) -> list[ErrorGroup]:
    """Group similar lines that match `wanted`. The most frequent group comes first; on a tie, the newest."""
    alike: dict[str, list[str]] = {}
    for line in filter(wanted, reversed(log)):
        alike.setdefault(normalize_line(line), []).append(line)
    return sorted((ErrorGroup(lines[0], len(lines)) for lines in alike.values()), key=lambda group: -group.count)


def normalize_line(line: str) -> str:
    """Return the line without its times, numbers and ids."""
    return " ".join(word for word in _WORD.findall(line[:_LONGEST]) if not any(map(str.isdigit, word)))


def _read_level(line: str) -> str:
    field = _LEVEL_FIELD.search(line) if _STRUCTURED.match(line) else None  # the message may stand before it
    found = field or _LEVEL.search(line)
    return "".join(found.groups("")).lower() if found else ""
