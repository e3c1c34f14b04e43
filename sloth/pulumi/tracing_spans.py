"""Records a tracing span for each resource that Pulumi changes. A span has the type and name, but never a property."""

from __future__ import annotations

import time
from contextvars import copy_context
from typing import Any

from sloth import tracing
from sloth.pulumi.translate_progress_events import get_logical_name

_UNCHANGED = ("same", "read", "refresh")


class ResourceSpans:
    """Turns the events of `pulumi.automation` into spans, in the SDK's thread.

    Their parent is the span that was current when this object was created.
    """

    def __init__(self) -> None:
        self._context = copy_context()
        self._started: dict[tuple[str, str], float] = {}

    def take(self, event: Any) -> None:
        if event.resource_pre_event and not event.resource_pre_event.planning:
            self._started[_get_step_key(event.resource_pre_event.metadata)] = time.time()
        elif ended := event.res_outputs_event or event.res_op_failed_event:
            self._end(ended.metadata, "failed" if event.res_op_failed_event else "")

    def _end(self, meta: Any, error: str) -> None:
        action, urn = _get_step_key(meta)
        start = self._started.pop((action, urn), None)
        if start is not None and action not in _UNCHANGED and not meta.type.startswith("pulumi:"):
            name = f"{action} {meta.type.rpartition(':')[2]}"
            attributes = {"sloth.resource.type": meta.type, "sloth.resource.name": get_logical_name(urn)}
            self._context.copy().run(tracing.add_span, name, attributes, start, time.time(), error)


def _get_step_key(meta: Any) -> tuple[str, str]:
    return str(getattr(meta.op, "value", meta.op)), meta.urn
