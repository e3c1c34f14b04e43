"""Parses a container's log with the kubelet's timestamps."""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import datetime
from typing import NamedTuple

from sloth.kube.workloads.times import measure_age, when
from sloth.model.redaction import redact

LOST_LOG = "unable to retrieve container logs"  # for a container that was removed, the kubelet answers 200 with this text
_COLOURS = re.compile(r"\x1b\[[0-9;]*[A-Za-z]")


class DatedLine(NamedTuple):
    """A line of a log. `age` is in seconds, and None if the kubelet gave no time."""

    text: str
    age: float | None


def parse_log(stamped: Iterable[str], now: datetime) -> list[DatedLine]:
    """Split the kubelet's timestamps off the lines, and redact the secrets in the text."""
    lines = []
    for coloured in stamped:
        line = _COLOURS.sub("", coloured).rstrip()
        stamp, _, rest = line.partition(" ")
        lines.append(DatedLine(rest, measure_age(stamp, now)) if "T" in stamp and when(stamp) else DatedLine(line, None))
    texts = redact("\n".join(line.text for line in lines)).split("\n")  # one line of a key does not look like one
    # A redacted key may have fewer lines. Counted from the end, no line seems older than it is.
    ages = ([None] * len(texts) + [line.age for line in lines])[-len(texts) :]
    return [line for line in map(DatedLine, texts, ages) if line.text and not line.text.startswith(LOST_LOG)]
