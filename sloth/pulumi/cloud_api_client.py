"""Implements `CloudApi`, which sends requests to a cloud's API with the settings of the cloud's Pulumi plugin."""

from __future__ import annotations

import os
from collections.abc import Mapping

from sloth.model.direct_cloud_api_protocol import ApiAnswer
from sloth.net.http_client import Rules, open_url, read_body

MAX_ANSWER = 8 << 20  # bytes
_RULES = Rules(timeout=60.0, accept_errors=True)


class PluginApi:
    """A cloud API client that reads its settings from this process's environment. Failures raise LookupError."""

    def variable(self, name: str) -> str:
        """Return the value of an environment variable of the plugin, or "" if the variable is not set."""
        return os.environ.get(name, "").strip()

    def endpoint(self, default: str, *variables: str) -> str:
        """Return the URL of the API that the plugin uses."""
        for name in variables:
            if url := self.variable(name):
                return url.rstrip("/")
        if self.variable("PULUMI_DEBUG_PROVIDERS"):  # somebody else has started the plugin, with settings of their own
            raise LookupError(f"the API of an attached plugin is unknown: set {variables[0]}")
        return default

    def send(self, method: str, url: str, headers: Mapping[str, str], body: bytes | None = None) -> ApiAnswer:
        """Send one request, without retries."""
        try:
            with open_url(url, _RULES, headers, body, method) as response:
                content = read_body(response, MAX_ANSWER)
        except (OSError, ValueError) as error:
            raise LookupError(f"{method} {url}: {error}") from None
        return ApiAnswer(status=response.status_code, body=content, retry_after=response.headers.get("Retry-After", ""))
