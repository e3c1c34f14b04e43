"""Sends streamed requests to `/chat/completions`. No `temperature` is sent, because reasoning models reject it."""

from __future__ import annotations

import asyncio
import json
import re
import time
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from contextvars import copy_context
from typing import Any

import httpx2

from sloth.assistant.model.assemble_streamed_reply import Message, Reply
from sloth.assistant.model.choose_llm_and_shared_data import Model
from sloth.assistant.model.classify_llm_server_errors import build_server_error, is_transient_error
from sloth.errors import ConnectError, UsageError
from sloth.net.no_proxy import bypasses_proxy
from sloth.net.tls_trust import create_tls_context

ATTEMPTS = 3
_LONGEST_WAIT = 30  # seconds; a person is waiting
_LONGEST_ANSWER = 900  # seconds
_MAX_RESPONSE_BYTES = 16 << 20  # bytes of an answer with its framing
_ANSWER_LIMIT = re.compile(r"supports at most (\d{1,9}) completion tokens")  # OpenAI's and Azure's older models


class ModelClient:
    """A client for one model. The client remembers which request fields the server rejects."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._limit_field, self._asks_usage = "max_tokens", True
        self._most_tokens = 1 << 30
        # Only refusals mask a short key: in the result of a tool, that would confirm a member's guess.
        self._key_context = copy_context()

    async def complete(
        self, messages: Sequence[Message], tools: Sequence[Message], most_tokens: int, reply: Reply
    ) -> AsyncGenerator[str, None]:
        """Stream the model's response into `reply`, and yield each new piece of text. Raises SlothError or ContextOverflow."""
        model = self._model
        request = {"model": model.name, "messages": messages, "tools": tools, "stream": True}
        try:
            async with (
                self._connect() as http,
                aclosing(await self._send_with_retries(http, request, most_tokens)) as response,
                aclosing(self._read(response, reply)) as pieces,
            ):
                async for piece in pieces:
                    yield piece
        except httpx2.TimeoutException as error:
            summary = f"the model timed out after {model.timeout:g} s"
            hint = "ask again, or raise `timeout` in spec.assistant.model"
            if isinstance(error, httpx2.ConnectTimeout):
                summary, hint = "the connection to the model's server timed out", "check its address, and your network"
            raise ConnectError("assistant/model-timeout", summary, where=model.url, hint=hint) from None
        except httpx2.HTTPError as error:
            reason = str(error) if isinstance(error, httpx2.ConnectError) else type(error).__name__  # others may quote a header
            summary, hint = "the connection to the model's server failed", "check that it runs, and its address"
            raise ConnectError("assistant/model-failed", summary, detail=reason, where=model.url, hint=hint) from None

    def _connect(self) -> httpx2.AsyncClient:
        model = self._model
        key = self._key_context.run(model.key.reveal) if model.key else ""
        if not (key.isascii() and key.isprintable()):
            summary = "the model's key has characters that a header cannot have"
            raise UsageError("assistant/model-settings", summary, hint="copy the key again")
        tls = create_tls_context()
        return httpx2.AsyncClient(
            verify=tls,
            headers={"Authorization": f"Bearer {key}"} if key else {},
            timeout=httpx2.Timeout(model.timeout, connect=min(10, model.timeout)),
            # With a transport there is no proxy.
            transport=httpx2.AsyncHTTPTransport(verify=tls) if bypasses_proxy(model.url) else None,
        )

    async def _send_with_retries(self, http: httpx2.AsyncClient, request: dict[str, Any], most_tokens: int) -> httpx2.Response:
        attempt = 1
        while True:
            usage = {"stream_options": {"include_usage": True}} if self._asks_usage else {}
            body = json.dumps({**request, **usage, self._limit_field: min(most_tokens, self._most_tokens)})
            url, headers = f"{self._model.url}/chat/completions", {"Content-Type": "application/json"}
            response = await http.send(http.build_request("POST", url, content=body, headers=headers), stream=True)
            if response.status_code == 200:
                return response
            async with aclosing(response):
                status, text = response.status_code, await _read_body(response)
            if status in (400, 422) and self._drop_refused_field(text):
                continue
            wait = _choose_retry_delay(response, attempt)
            if attempt == ATTEMPTS or wait > _LONGEST_WAIT or not is_transient_error(status, text):
                raise self._key_context.run(build_server_error, self._model.url, status, text)
            await asyncio.sleep(wait)
            attempt += 1

    def _drop_refused_field(self, refusal: str) -> bool:
        """Adapt the request to the field that the server rejected, and return whether a retry can help.

        OpenAI's reasoning models accept only `max_completion_tokens`, and Ollama only `max_tokens`.
        """
        if self._limit_field == "max_tokens" and "max_completion_tokens" in refusal and "context length" not in refusal:
            self._limit_field = "max_completion_tokens"
        elif (limit := _ANSWER_LIMIT.search(refusal)) and int(limit[1]) < self._most_tokens:
            self._most_tokens = int(limit[1])
        elif self._asks_usage and "stream_options" in refusal:
            self._asks_usage = False
        else:
            return False
        return True

    async def _read(self, response: httpx2.Response, reply: Reply) -> AsyncGenerator[str, None]:
        began, size = time.monotonic(), 0
        async with aclosing(_read_chunks(response)) as chunks:
            async for text in chunks:
                if text == "[DONE]":
                    return
                size += len(text)
                if size > _MAX_RESPONSE_BYTES or time.monotonic() - began > _LONGEST_ANSWER:
                    raise self._build_response_error("the model's response does not end")
                if piece := self._add_chunk(reply, text):
                    yield piece
        if not reply.finish:
            raise self._build_response_error("the model's response broke off")

    def _add_chunk(self, reply: Reply, text: str) -> str:
        try:
            chunk = json.loads(text)
            if chunk.get("error"):
                raise self._key_context.run(build_server_error, self._model.url, 200, text)
            return reply.add(chunk)
        except (ValueError, TypeError, AttributeError, LookupError, RecursionError):
            raise self._build_response_error("the response is not from OpenAI's chat API") from None

    def _build_response_error(self, summary: str) -> ConnectError:
        hint = "ask again; check the address, which for most servers ends with /v1"
        return ConnectError("assistant/model-failed", summary, where=self._model.url, hint=hint)


async def _read_chunks(response: httpx2.Response) -> AsyncGenerator[str, None]:
    """Yield the JSON chunks of a response. A gateway may respond in one piece although a stream was requested."""
    if "text/event-stream" not in response.headers.get("content-type", ""):
        yield await _read_body(response)
        return
    async for event in httpx2.EventSource(response):
        if event.data.strip():
            yield event.data.strip()


async def _read_body(response: httpx2.Response) -> str:
    body = bytearray()
    async for part in response.aiter_bytes():
        body += part
        if len(body) > _MAX_RESPONSE_BYTES:
            break
    return body.decode(errors="replace")


def _choose_retry_delay(response: httpx2.Response, attempt: int) -> float:
    try:
        return max(0.0, float(response.headers["retry-after"]))
    except (KeyError, ValueError):
        return 2.0 ** (attempt - 1)
