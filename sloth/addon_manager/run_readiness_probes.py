"""Runs an addon's readiness probes (`ready` in `addon.yaml`), which must pass in addition to its workloads being ready."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from sloth.errors import KubernetesError

if TYPE_CHECKING:
    from sloth.kube import Client


def run_probe(probe: Mapping[str, Any], client: Client) -> str:
    """Run a probe once. Return why the probe failed, or "" if it passed."""
    from sloth.kube import ApiError

    try:
        if "dryRun" in probe:
            client.create(probe["dryRun"], dry_run=True)
        else:
            _request_service(str(probe["get"]), client)
    except ApiError as error:
        # An object of that name passed the webhooks, too.
        return "" if error.code == "kube/exists" else f"{error.summary}\n{error.detail}".strip()
    except KubernetesError as error:
        return error.summary
    return ""


def _request_service(address: str, client: Client) -> None:
    """Request `NAMESPACE/SERVICE:PORT/PATH` through the API server. Raises ApiError."""
    from sloth.kube.wire import Request, ok

    namespace, service, path = address.split("/", 2)
    request = Request("GET", f"/api/v1/namespaces/{namespace}/services/{service}/proxy/{path}")
    ok(client.send(request), request)
