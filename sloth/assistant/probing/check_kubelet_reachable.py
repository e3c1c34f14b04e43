"""Tests the connection from the API server to a kubelet, which logs, shells and port forwards use."""

from __future__ import annotations

import json
import re

from sloth.assistant.probing.outcome import Outcome, build_probe_error
from sloth.errors import ConnectError
from sloth.kube import EVERYWHERE, AsyncClient
from sloth.kube.selectors_patches_and_pages import Select
from sloth.kube.wire import Request
from sloth.kube.workloads.typed_view_base import Map, part

_TIMEOUT = 8
# Errors of Go's net and crypto/tls, of Konnectivity, and of the kubelet's authorizer.
KUBELET_CONNECTION_ERROR = re.compile(
    r"(?:dial|read|write) tcp|error dialing backend|x509:|tls:|TLS handshake|No agent available|resource=nodes, subresource"
)


async def probe_kubelet(client: AsyncClient, node: Map) -> Outcome:
    """Test whether the API server reaches the node's kubelet.

    Request one byte of a pod's log, or /healthz if the node has no pod. Raises SlothError.
    """
    name = node["metadata"]["name"]
    port = part(part(part(node, "status"), "daemonEndpoints"), "kubeletEndpoint").get("Port") or 10250
    kubelet = f"the kubelet of {name} on port {port}"
    request = await _build_request(client, name)
    impatient = client.with_timeout(_TIMEOUT)
    try:
        answer = await impatient.send(request)
    except ConnectError:
        await impatient.get("nodes", name)  # raises if the API server itself is the one that does not answer
        return Outcome(False, f"the API server's request to {kubelet} timed out after {_TIMEOUT} s")
    if answer.status == 200:
        return Outcome(True, f"the API server reaches {kubelet}")
    said = _read_error_message(answer.body)
    if KUBELET_CONNECTION_ERROR.search(said):
        return Outcome(False, f"the API server cannot reach {kubelet}", said)
    raise build_probe_error(f"the API server responded to the request for {kubelet} with status {answer.status}")


async def _build_request(client: AsyncClient, node: str) -> Request:
    """Build the request that tests the kubelet. A log is preferred, because far fewer users have the `nodes/proxy` permission."""
    what = f"reach the kubelet of {node}"
    page = await client.page("pods", EVERYWHERE, select=Select("", f"spec.nodeName={node},status.phase=Running"), limit=1)
    for pod in page.items:
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}/log"
        return Request("GET", path, (("container", pod["spec"]["containers"][0]["name"]), ("limitBytes", "1")), what=what)
    return Request("GET", f"/api/v1/nodes/{node}/proxy/healthz", what=what)


def _read_error_message(body: bytes) -> str:
    try:
        return str(json.loads(body)["message"])
    except (ValueError, KeyError, TypeError):
        return body.decode(errors="replace")
