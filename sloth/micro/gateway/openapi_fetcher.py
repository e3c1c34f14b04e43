"""Fetches the OpenAPI documents of Services in the background, with limits on time and size."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import aiohttp
import msgspec

from sloth.micro.gateway.config_publisher import replace_file

MAX_BYTES = 4 * 2**20
_TIMEOUT_SECONDS, _RETRY_SECONDS, _REFRESH_SECONDS = 5, 2, 30
_MAX_CONCURRENT_FETCHES, _MAX_DEPTH = 8, 100
Source = tuple[str, Sequence[tuple[str, int]]]  # the document's path, and the endpoints that have it


async def fetch_document(host: str, port: int, path: str) -> dict[str, Any]:
    """Download and parse an OpenAPI document. Raises ValueError with the reason."""
    url = f"http://{f'[{host}]' if ':' in host else host}:{port}{path}"
    headers, content = {"accept": "application/json", "accept-encoding": "identity"}, bytearray()
    try:
        async with (
            aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(_TIMEOUT_SECONDS), auto_decompress=False) as session,
            session.get(url, headers=headers, allow_redirects=False) as response,
        ):
            if response.status != 200:
                raise ValueError(f"{path} responded with {response.status}")
            async for chunk in response.content.iter_any():
                content += chunk
                if len(content) > MAX_BYTES:
                    raise ValueError(f"{path} is larger than {MAX_BYTES // 2**20} MiB")
        return _check_nesting_depth(msgspec.json.decode(content.removeprefix(b"\xef\xbb\xbf"), type=dict[str, Any]), path)
    except TimeoutError as error:
        raise ValueError(f"{path} timed out after {_TIMEOUT_SECONDS} s") from error
    except aiohttp.ClientError as error:
        raise ValueError(f"{path} could not be fetched: {type(error).__name__}") from error
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(f"{path} is not a JSON object") from error


def _check_nesting_depth(document: dict[str, Any], path: str) -> dict[str, Any]:
    """Reject a deeply nested document, because comparing it could exhaust the stack and end the pilot process."""
    level: list[Any] = [document]
    for _ in range(_MAX_DEPTH):
        children = (child for each in level for child in (each.values() if isinstance(each, dict) else each))
        level = [child for child in children if isinstance(child, (dict, list))]
    if level:
        raise ValueError(f"{path} is nested more than {_MAX_DEPTH} levels deep")
    return document


class DocumentFetcher:
    """Keeps the Services' OpenAPI documents up to date.

    `documents` maps each Service to its last document, or to the reason why none arrived. `file` saves them for the next pilot
    process.
    """

    def __init__(self, file: Path, changed: Callable[[], None]) -> None:
        self.documents: dict[str, dict[str, Any] | str] = {}
        self._file, self._changed = file, changed
        self._tasks: dict[str, tuple[Source, asyncio.Task[None]]] = {}
        self._slots = asyncio.Semaphore(_MAX_CONCURRENT_FETCHES)
        with suppress(OSError, msgspec.DecodeError):
            self.documents = msgspec.json.decode(file.read_bytes())

    def follow(self, sources: Mapping[str, Source]) -> None:
        """Fetch from `sources` from now on. A source whose path or endpoints have changed is fetched at once."""
        for key, (source, task) in list(self._tasks.items()):
            if sources.get(key) != source:
                task.cancel()
                del self._tasks[key]
        self.documents = {key: document for key, document in self.documents.items() if key in sources}
        for key in sources.keys() - self._tasks.keys():
            self._tasks[key] = sources[key], asyncio.create_task(self._poll_document(key, *sources[key]))

    async def aclose(self) -> None:
        """End all fetches."""
        tasks = [task for _, task in self._tasks.values()]
        self.follow({})
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _poll_document(self, key: str, path: str, endpoints: Sequence[tuple[str, int]]) -> None:
        if not endpoints:
            self._store_result(key, "the Service has no ready endpoint")
        pause = _RETRY_SECONDS
        while endpoints:
            try:
                async with self._slots:
                    self._store_result(key, await fetch_document(*random.choice(endpoints), path))  # noqa: S311  not for secrets
                pause = _REFRESH_SECONDS
            except ValueError as error:
                self._store_result(key, str(error))
            await asyncio.sleep(pause)
            pause = min(pause * 2, _REFRESH_SECONDS)

    def _store_result(self, key: str, result: dict[str, Any] | str) -> None:
        before = self.documents.get(key)
        if result != before and not (isinstance(result, str) and isinstance(before, dict)):
            self.documents[key] = result
            with suppress(OSError):
                replace_file(self._file, msgspec.json.encode(self.documents))
            self._changed()
