"""Implements `CloudReader`, which reads cloud resources that are in no stack."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode, urlsplit

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import ConfigError, CredentialsError, MachinesError
from sloth.model.secret import mask
from sloth.net.http_client import Rules, read_url
from sloth.net.tls_trust import create_private_tls_context
from sloth.pulumi.cloud_api_client import MAX_ANSWER, PluginApi
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.error_translation import is_missing_resource_error
from sloth.pulumi.plugins import version
from sloth.pulumi.stack import SCRATCH, PulumiStack
from sloth.pulumi.workspace import Engine

_METADATA_SERVICE = "169.254.169.254"  # of the machine that sloth runs on; it has no TLS


@dataclass(frozen=True)
class PulumiReader(PluginApi):
    """Reads resources from one cloud through Pulumi. Failures raise LookupError."""

    cloud: Cloud
    engine: Engine

    def read(self, token: str, ids: Sequence[str]) -> dict[str, Mapping[str, Any]]:
        """Return the properties of the given resources, by ID. Resources that do not exist are omitted."""
        if not ids:
            return {}
        try:
            return self._read_all(token, ids)
        except (ConfigError, CredentialsError, MachinesError) as error:
            # The detail is masked, and a part of an id may be among the secrets, such as Google's project.
            if not any(is_missing_resource_error(error.detail, ident) for ident in (*ids, *map(mask, ids))):
                raise LookupError(f"{error.summary}: {error.detail}") from None
        if len(ids) == 1:
            return {}
        # One missing resource fails the whole run.
        middle = len(ids) // 2
        return self.read(token, ids[:middle]) | self.read(token, ids[middle:])

    def ask(self, question: Callable[[], Any]) -> Any:
        """Run `question`, which calls provider functions, in a separate Pulumi run."""
        try:
            return query_cloud(self.engine, question)
        except (ConfigError, CredentialsError, MachinesError) as error:
            raise LookupError(f"{error.summary}: {error.detail}") from None

    def variable(self, name: str) -> str:
        """Return the value of an environment variable of the plugin, or "" if the variable is not set."""
        return self.engine.variables().get(name, os.environ.get(name, "")).strip()

    def get_json(self, url: str, headers: Mapping[str, str], ca_file: str | None = None) -> Any:
        """Send a GET request, and parse the JSON response."""
        return self._send(url, headers, None, ca_file)

    def post_form(self, url: str, form: Mapping[str, str]) -> Any:
        """Post a form, and parse the JSON response."""
        return self._send(url, {"Content-Type": "application/x-www-form-urlencoded"}, urlencode(form).encode(), None)

    def _send(self, url: str, headers: Mapping[str, str], body: bytes | None, ca_file: str | None) -> Any:
        try:
            context = create_private_tls_context(file=ca_file) if ca_file else None
            rules = Rules(context=context, plain_http=urlsplit(url).hostname == _METADATA_SERVICE)
            return json.loads(read_url(url, rules, headers, body, limit=MAX_ANSWER))
        except (OSError, ValueError) as error:
            raise LookupError(f"{url}: {error}") from None

    def _read_all(self, token: str, ids: Sequence[str]) -> dict[str, Mapping[str, Any]]:
        sdk = self.cloud.sdk

        def declare() -> None:
            import pulumi

            for index, ident in enumerate(ids):
                options = pulumi.ResourceOptions(id=ident, version=version(sdk), plugin_download_url=sdk.server or None)
                pulumi.CustomResource(token, str(index), {}, options)

        report = PulumiStack(self.engine.scratch(), SCRATCH).preview_from_scratch(declare)
        return {ids[int(reading.name)]: reading.live for reading in report.readings.values() if reading.live}
