"""Starts one new attempt for each certificate that cert-manager failed to issue before this run of `up`."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from sloth.applications.diagnose_and_retry_certificates import restart_issuance, triggers_issuance
from sloth.applications.render_site_ingress import CERT_MANAGER, await_certificate
from sloth.cluster.change.result import Result
from sloth.errors import SlothError
from sloth.health.app_observation_types import Observation
from sloth.kube.threads import together
from sloth.runtime.observe_applications import query_api
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.kube import Client


def retry_certificates(context: RunContext, result: Result, observed: Mapping[str, Observation]) -> list[str]:
    """Retry failed certificate issuance, and wait for the retries or for a changed issuer. Return the affected sites' names."""
    changes = {addon["name"]: addon["objects"] for addon in result.data.get("addons", ())}
    has_new_issuer = any(each["kind"] == "ClusterIssuer" for each in changes.get(CERT_MANAGER, ()))
    names = [
        name
        for name, seen in observed.items()
        if seen.site and seen.site.issuance and (seen.site.issuance.has_failed or has_new_issuer)
        if not triggers_issuance(changes.get(name, ()))
    ]

    def retry(name: str, client: Client) -> None:
        ingress = client.get("ingresses", name, observed[name].namespace)
        if restart_issuance(ingress, client):
            context.options.user.notify(f"{name}: started a new attempt to get its certificate")
        await_certificate(ingress, client)

    def retry_all(client: Client) -> None:
        together([partial(retry, name, client) for name in names])

    if names and isinstance(error := query_api(context, result.cluster, "Wait for certificates", retry_all), SlothError):
        context.options.user.warn(f"no new attempt to get a certificate was started: {error.summary}")
    return names
