"""Defines the types of a feed, which is a source of live data for the web UI."""

from __future__ import annotations

import re
from collections.abc import AsyncGenerator, Callable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Any, TypeVar

import msgspec
from starlette.datastructures import State

from sloth.files.msgspec_thread_safety import prepare
from sloth.kube import AsyncClient
from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import build_validation_error
from sloth.web.shared_server_state import Server

T = TypeVar("T")


@dataclass(frozen=True)
class FeedRequest:
    """A request to open a feed, with the caller and the message. `state` holds the objects that the routers' lifespans keep."""

    server: Server
    caller: Caller
    state: State
    message: Mapping[str, Any]

    def parse(self, shape: type[T]) -> T:
        """Return the message as a msgspec Struct. Raises Refusal."""
        try:
            return msgspec.convert(self.message, prepare(shape))
        except msgspec.ValidationError as error:
            field = re.search(r"`\$\.(\w+)", str(error))
            raise build_validation_error([f"`{field[1]}` is not valid" if field else str(error)]) from None

    def open_client(self, cluster: str) -> AbstractAsyncContextManager[AsyncClient]:
        return self.server.clusters.open(cluster, self.caller.actor)


Frames = AsyncGenerator[Mapping[str, Any], None]
# A feed is resumed only when the browser has drawn its last frame, so it can make the next of the latest state.
Feed = Callable[[FeedRequest], Frames]
