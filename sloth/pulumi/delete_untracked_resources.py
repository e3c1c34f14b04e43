"""Deletes resources that are in no stack. They are imported first, because Pulumi deletes only resources in its state."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping

from sloth.pulumi.stack import PulumiStack

ImportIds = Mapping[tuple[str, str], str]  # (token, logical name) -> id at the cloud


def import_and_destroy(
    stack: PulumiStack,
    batches: Iterable[ImportIds],
    take_over: Callable[[ImportIds], object],
    destroy: Callable[[], object],
) -> None:
    """Import each batch into a scratch stack and destroy it. The caller must have proven ownership. Raises SlothError."""
    stack.remove(force=True)  # what an interrupted run has imported needs new proof
    for batch in batches:
        take_over(batch)
        destroy()
    stack.remove()
