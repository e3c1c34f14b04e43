"""Recognizes well-known errors in the lines of a log."""

from __future__ import annotations

import re

_LONGEST = 2000  # characters of a line that are searched
_VARIABLE = r"(?-i:\b[A-Z][A-Z0-9]*_[A-Z0-9_]+\b)"
_UNSET = "not set|unset|required|missing|not defined|undefined|must be set|is empty|not specified"
# The first match counts, so a narrow sign stands before a broad one that has the same words.
_KNOWN_ERRORS = (
    ("image-architecture", r"exec format error", "is built for another architecture than its node's, or its script lacks `#!`",
     "Build the image for this architecture too, or select nodes by kubernetes.io/arch."),
    ("command-not-found", r"^exec \S+: no such file or directory", "has a command whose interpreter or loader is not found",
     "Check the script's first line and line ends, or the program's C library."),
    ("too-many-watches", r"inotify.*no space left|number of file watchers reached", "runs out of inotify watches",
     "Raise fs.inotify.max_user_watches on its node, or watch fewer files."),
    ("no-space", r"no space left on device", "finds no space left on a disk", "Free or enlarge its volume."),
    ("port-in-use", r"address (?:already )?in use", "cannot listen: its port is in use",
     "The containers of a pod share their ports; with hostNetwork, also the node's."),
    ("heap-exhausted", r"OutOfMemoryError|heap out of memory", "runs out of heap",
     "Raise the heap's size, and its memory limit."),
    ("request-denied", r"permission denied (?:for (?:table|relation|schema|database|sequence)|to create (?:database|extension))"
     r"|not authorized (?:on|to perform)|command denied to user|\bNOPERM\b|code = PermissionDenied",
     "lacks a right on a server that it calls", "Check the permissions of its user on that server."),
    ("login-refused", r"authentication failed|access denied for user|WRONGPASS|NOAUTH|permission denied \(publickey",
     "is refused at a login", "Check the credentials that it is given."),
    ("permission-denied", r"permission denied|operation not permitted", "is denied a file or a port",
     "Check runAsUser, and fsGroup for its volumes."),
    ("missing-setting", rf"{_VARIABLE}.{{0,40}}(?:{_UNSET})|(?:missing|required|undefined|KeyError).{{0,40}}{_VARIABLE}"
     rf"|env(?:ironment)? var.{{0,60}}(?:{_UNSET})|(?:missing|undefined).{{0,20}}env(?:ironment)? var|unbound variable"
     r"|resolve placeholder",
     "lacks an environment variable", "Add the variable that its log names to `env`."),
    ("tls-expired", r"certificate ?(?:has |is )?expired|expired certificate|CERT_HAS_EXPIRED|PKIX.*validity check failed",
     "meets a certificate that has expired or is not yet valid", "Renew it, or check the clock."),
    ("tls-refused", r"x509:|certificate.verify.failed|PKIX path|self.signed certificate", "does not trust a certificate",
     "Check the certificate's names, and the CAs that the program is given."),
    ("connections-exhausted", r"pool.{0,30}(?:exhaust|is full|limit|not available)|too many (?:clients|connections)"
     r"|connection slots", "runs out of connections", "Look for a leak, and compare its pool with the server's limit."),
    ("too-many-files", r"too many open files", "runs out of file descriptors", "Look for a leak, or raise the limit."),
    ("rate-limited", r"too many requests|rate.?limit(?:ed| exceeded)", "is held back by a rate limit", ""),
)  # fmt: skip
# PostgreSQL's and MySQL's own logs have the words that their clients print, after a prefix of the server.
_REFUSES_CLIENT = re.compile(
    r"[A-Z]{3} \[\d+\] (?:\S+@\S+ )?FATAL: +\w+ authentication failed|\d \[(?:Note|Warning)\] (?:\[\S+\] )*Access denied for user"
)
_TELEMETRY = re.compile(
    r"jaeger|zipkin|(?<![a-z])(?:otel|otlp|tracing|traces|spans)(?![a-z])|telemetry|statsd|sentry", re.IGNORECASE
)
_UNANSWERED = re.compile(
    r"connection refused|\b(?:ECONNREFUSED|ETIMEDOUT)\b|timed out|i/o timeout|no route to host|unreachable|waiting for"
    r"|(?:n't|not|failed to|unable to) (?:connect|reach)|deadline exceeded|ConnectTimeout",
    re.IGNORECASE,
)


def is_refused_login(line: str) -> bool:
    """Tell whether a database says that it has refused a client."""
    return bool(_REFUSES_CLIENT.search(line[:_LONGEST]))


def identify_known_error(line: str) -> tuple[str, str, str] | None:
    """Return the code, description and advice for a well-known error in the line, or None."""
    if is_refused_login(line):
        return None
    known = (
        (code, words, advice) for code, sign, words, advice in _KNOWN_ERRORS if re.search(sign, line[:_LONGEST], re.IGNORECASE)
    )
    return next(known, None)


def is_connection_failure(line: str) -> bool:
    """Whether a line says that a call got no answer."""
    return bool(_UNANSWERED.search(line))


def is_telemetry(text: str) -> bool:
    """Return whether a text is about traces or metrics, which a program does not need in order to work."""
    return bool(_TELEMETRY.search(text))
