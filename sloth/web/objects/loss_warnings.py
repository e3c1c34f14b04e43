"""Warns callers about the data or objects that a request would destroy, if the request has no plan to review."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from fastapi import Response

from sloth.kube import AsyncClient
from sloth.kube.losses import Loss
from sloth.web.objects.resolve_requested_object import add_warning

_MAX_WARNING_BYTES = 2000  # nginx by default answers 502 if all headers together exceed 4 KiB


@contextmanager
def warn_of_losses(client: AsyncClient, response: Response) -> Iterator[AsyncClient]:
    """Yield a client that reports each destructive change as a `Warning` header of the response."""
    losses: list[Loss] = []
    watched = client.part_of(client.plan)
    watched.on_loss = losses.append
    yield watched
    for text in _fit_in_headers(list(dict.fromkeys(losses))):  # a request may have been repeated
        add_warning(response, text)


def _fit_in_headers(losses: Sequence[Loss]) -> list[str]:
    """Return as many warnings as fit in the headers of a response, and a count of the remaining warnings."""
    texts: list[str] = []
    size = 0
    for loss in losses:
        size += len(f'warning: 299 - "{loss.text}"'.encode())
        if texts and size > _MAX_WARNING_BYTES:
            return [*texts, f"further losses: {len(losses) - len(texts)}"]
        texts.append(loss.text)
    return texts
