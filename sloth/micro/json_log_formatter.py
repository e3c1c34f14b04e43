"""Formats logs as JSON, with one line for each log record even if the message has line breaks."""

from __future__ import annotations

import json
import logging
import os
from datetime import UTC, datetime

from sloth.micro.context import current
from sloth.micro.tracing import find_trace_ids

_STANDARD = {*vars(logging.makeLogRecord({})), "message", "asctime"}


class JsonFormatter(logging.Formatter):
    """A log formatter that writes JSON, including the request's trace ids and the fields given as `extra`."""

    def __init__(self, service: str) -> None:
        super().__init__()
        self._service = service

    def format(self, record: logging.LogRecord) -> str:
        """Return the log record as JSON. Non-ASCII characters are escaped, so that no text can control a terminal."""
        context = current()
        line = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "service": self._service,
            "logger": record.name,
            "message": record.getMessage(),
            "route": context.route,
            "request_id": context.headers.get("x-request-id"),
            **find_trace_ids(),
            "exception": self.formatException(record.exc_info) if record.exc_info else None,
        }
        line = {key: value for key, value in line.items() if value or key == "message"}
        line.update({key: value for key, value in vars(record).items() if key not in _STANDARD and key not in line})
        return json.dumps(line, default=str, skipkeys=True)


def start_logging(service: str) -> None:
    """Write all logs to standard error, from the level in SLOTH_LOG_LEVEL up."""
    handler = logging.StreamHandler()
    handler.setFormatter(JsonFormatter(service))
    level = logging.getLevelNamesMapping().get(os.environ.get("SLOTH_LOG_LEVEL", "").upper(), logging.INFO)
    logging.basicConfig(level=level, handlers=[handler], force=True)
    logging.captureWarnings(True)
