"""Masks secrets in texts for a model. Programs write Secrets into logs and events, so texts are searched for the values."""

from __future__ import annotations

import time

from sloth.kube import EVERYWHERE, ApiError, AsyncClient
from sloth.model.redaction import NO_RELEASES, SecretValues

_CACHE_SECONDS = 10  # seconds


class SecretMask:
    """Masks the values of the Secrets that one user may read."""

    def __init__(self, client: AsyncClient) -> None:
        self._client, self.is_partial = client, False
        self._values = SecretValues()
        self._read: dict[str, float] = {}

    async def refresh(self, *namespaces: str) -> None:
        """Load all Secrets, or without that permission the Secrets of `namespaces` and of the user's own namespace.

        Raises SlothError.
        """
        self.is_partial = not await self._load_secrets(EVERYWHERE)
        if self.is_partial:
            for namespace in filter(None, {*namespaces, self._client.namespace}):
                await self._load_secrets(namespace)

    def hide(self, text: str) -> str:
        return self._values.redact(text)

    async def _load_secrets(self, namespace: str) -> bool:
        if time.monotonic() - self._read.get(namespace, -_CACHE_SECONDS) < _CACHE_SECONDS:
            return True
        try:
            async for secret in self._client.each("secrets", namespace, fields=NO_RELEASES):
                self._values.add(secret.get("data") or {})
        except ApiError as error:
            if error.status != 403:
                raise
            return False
        self._read[namespace] = time.monotonic()
        return True
