"""Reads the requests that a server has answered from its log, in the usual formats."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

_LONGEST = 4000  # characters of a line that are searched
_METHOD = r"\b(?P<method>GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)"
_PATH = r'(?P<path>/[^\s"]*)'
_HOST = r'https?://[^/\s"]+'
_STATUS = r"(?P<status>[1-5]\d\d)(?![\w.]| [µmn]s\b)"
# A whole URL mostly tells of the program's own call, so it is read only where the format is a server's.
_FORMATS = tuple(
    map(
        re.compile,
        (
            # Common and combined, Envoy, uvicorn, Django, morgan, Serilog
            rf'{_METHOD} +"?{_PATH}(?: HTTP/[\d.]+)?"? +(?:(?:[-=]>|-|→|responded) )?[(\[]?{_STATUS}',
            rf'\d(?:/[-+]?\d+){{4}} {_STATUS} [^"]*"{_METHOD} (?:{_HOST})?{_PATH}',  # HAProxy
            rf'\| *{_STATUS} *\|[^|]*\|[^|]*\| *{_METHOD}[ |]+"?{_PATH}',  # Gin, Fiber
            rf'"{_METHOD} {_HOST}{_PATH} HTTP/[\d.]+" from \S+ - {_STATUS}',  # chi
            rf"Request finished HTTP/\S+ {_METHOD} {_HOST}{_PATH} (?:\S+ \S+ )?- {_STATUS}",  # ASP.NET Core
            rf"{_METHOD} {_PATH} => generated [^(]*\(HTTP/[\d.]+ {_STATUS}",  # uWSGI
            rf"(?:^|\] |access:| \[){_STATUS}(?:\]:)? {_METHOD} {_PATH}",  # Tornado, PHP
        ),
    )
)
# Rails, Spring and Phoenix log the path and the status on two lines.
_START = re.compile(rf'{_METHOD} "?{_PATH}')
_END = re.compile(rf"\b(?:Completed|Sent) {_STATUS} (?:[A-Z]|in \d)")
_VALUE = r"""["']?[=:] ?["']?"""
_STATUS_FIELD = re.compile(
    rf"\b(?:(?:http_?|response_?|downstream)?status(?:_?code)?|(?:response_?|http_?)?code){_VALUE}{_STATUS}", re.IGNORECASE
)
_PATH_FIELD = re.compile(
    rf"""\b(?:(?:request_?|http_?)?(?:path|uri|url)|route|target|endpoint){_VALUE}(/[^\s"',]*)""", re.IGNORECASE
)
_METHOD_FIELD = re.compile(rf"(?i:method){_VALUE}{_METHOD}")
_RESPONSE_FIELD = re.compile(r'"res": ?\{')  # pino
_ID_FIELD = re.compile(r'"reqId": ?("[^"]*"|\d+)')  # Fastify's two lines
_CADDY_ERROR = '"http.log.error'  # repeats the request of the access line after it
_MONITOR = re.compile(r"kube-probe/|HealthCheck|GoogleHC/|Envoy/HC|Prometheus/")
_MONITORED = re.compile(r"/_*(?:health(?:z|y|[-_]?check)?|readyz?|readiness|livez|liveness|ping|metrics)(?:/(?:live)?)?$")
_ASKED_BY_ROBOTS = re.compile(r"/(?:favicon|robots\.txt|apple-touch-icon|sitemap|wp-|\.)")
_UNSUPPORTED = (501, 505)  # a method or a version of HTTP, as scanners send them


@dataclass(frozen=True)
class Request:
    """One request in an access log. `position` is the index of its line. `method` and `path` may be empty."""

    status: int
    method: str
    path: str
    position: int = 0
    is_probe: bool = False

    @property
    def is_served(self) -> bool:
        return self.status < 400

    @property
    def is_failed(self) -> bool:
        return self.status >= 500 and self.status not in _UNSUPPORTED

    @property
    def is_refused(self) -> bool:
        return not self.is_served and not self.is_failed

    @property
    def route(self) -> tuple[str, ...]:
        """Return the method and the path's segments, with `*` in place of each segment that looks like an ID."""
        return self.method, *("*" if re.search(r"\d", segment) else segment for segment in self.path.split("/"))


def is_crawler_path(path: str) -> bool:
    return bool(_ASKED_BY_ROBOTS.match(path))


def is_failed_request(line: str) -> bool:
    request = _parse_request_line(line) if re.search(r"\b5\d\d\b", line) else None
    return request is not None and request.is_failed


def read_requests(log: Sequence[str], probe_paths: Collection[str] = ()) -> list[Request]:
    """Return the answered requests, oldest first."""
    # Users may ask for a probe's path too. Without the user agent, only the front page is taken as theirs.
    probed = set() if any("kube-probe/" in line for line in log) else set(probe_paths) - {"/"}
    started: dict[str, tuple[str, str]] = {}
    requests: dict[object, Request] = {}
    for position, whole in enumerate(log):
        line = whole[:_LONGEST].replace('\\"', '"').replace("\\/", "/")
        key = found[1] if (found := _ID_FIELD.search(line)) else ""
        request = _parse_request_line(line)
        if request is None:
            if (target := _parse_method_and_path(line))[1]:
                started[key] = target
            continue
        method, path = (request.method, request.path) if request.path else started.pop(key, (request.method, ""))
        path = path.partition("?")[0]
        is_probe = bool(path in probed or _MONITORED.search(path) or _MONITOR.search(line))
        requests.setdefault(key or position, replace(request, method=method, path=path, position=position, is_probe=is_probe))
    return list(requests.values())


def _parse_request_line(line: str) -> Request | None:
    if not re.search(r"\b[1-5]\d\d\b", line) or _CADDY_ERROR in line:
        return None
    # The leftmost match counts, because clients choose the referrer and user agent at a line's end.
    if matches := [found for pattern in _FORMATS if (found := pattern.search(line))]:
        first = min(matches, key=lambda found: found.start())
        return Request(int(first["status"]), first["method"], first["path"])
    if field := _STATUS_FIELD.search(line):
        method, path = _parse_method_and_path(line)
        if path or _RESPONSE_FIELD.search(line) or (method and "://" not in line):
            return Request(int(field["status"]), method, path)
    end = _END.search(line)
    return Request(int(end["status"]), "", "") if end else None


def _parse_method_and_path(line: str) -> tuple[str, str]:
    """Return the method and the path that a line names."""
    if start := _START.search(line):
        return start["method"], start["path"]
    method = _METHOD_FIELD.search(line)
    path = _PATH_FIELD.search(line)
    return method["method"] if method else "", path[1] if path else ""
