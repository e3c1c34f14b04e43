"""Limits the size of an upload without a Content-Length, which the gateway streams through and so cannot count."""

from __future__ import annotations

from sloth.micro.asgi_types_and_helpers import AsgiApp, Message, Receive, Scope, Send, respond_fault
from sloth.micro.faults import Fault


async def limit_upload(app: AsgiApp, limit: int, scope: Scope, receive: Receive, send: Send) -> None:
    """Run `app`, and respond with 413 once the request body exceeds `limit`. The app then sees a client disconnect."""
    size, has_answered = 0, False

    async def count() -> Message:
        nonlocal size
        if size <= limit:
            message = await receive()
            size += len(message.get("body", b""))
            if size <= limit:
                return message
        return {"type": "http.disconnect"}

    async def answer(message: Message) -> None:
        nonlocal has_answered
        if has_answered or size <= limit:
            has_answered = True
            await send(message)

    try:
        await app(scope, count, answer)
    except Exception:
        if has_answered or size <= limit:
            raise
    if size > limit and not has_answered:
        await respond_fault(scope, send, Fault(413, "the body is larger than this route allows"))
