"""Simulates how the demo's nodes and Pod Security admission respond to a security scan.

sloth's real scan rules evaluate the responses.
"""

from __future__ import annotations

import json
import re
from dataclasses import asdict
from importlib.resources import files

from sloth.demo.kubernetes_object_store import Cluster
from sloth.demo.shop_manifests import MACHINES
from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.testing.fake_kube_request_handlers import Reply

_JSON = {"Content-Type": "application/json"}


def scan_machines() -> bytes:
    """Return a simulated `NodeScan` as JSON. The nodes have safe defaults, except for one kubelet with an open read-only port."""
    from sloth.security.evaluate_cis_controls import evaluate_nodes
    from sloth.security.finding_types import NodeScan
    from sloth.security.node_probe import parse_probe_output

    text = files(__package__).joinpath("node_answer.txt").read_text(encoding="utf-8")
    texts = {"worker-2": text.replace("running kubelet\n", "running kubelet\nflag kubelet read-only-port 10255\n")}
    answers = {each.name: (parse_probe_output(texts.get(each.name, text)), each.role == "control-plane") for each in MACHINES}
    return json.dumps(asdict(NodeScan(evaluate_nodes(answers, CisLayout(pki="", admin=()), "standard")))).encode()


def simulate_pod_security(cluster: Cluster, method: str, path: str, body: bytes) -> Reply | None:
    """Respond to a dry run that sets a namespace's Pod Security level. No pod of the demo has a `securityContext`."""
    namespace = re.fullmatch(r"/api/v1/namespaces/([^/]+)", path)
    level = re.search(rb'"pod-security.kubernetes.io/enforce": ?"([^"]*)"', body)
    if method != "PATCH" or not namespace or not level or level[1] in (b"privileged", b"baseline"):
        return None
    if level[1] != b"restricted":
        status = {
            "kind": "Status",
            "code": 422,
            "reason": "Invalid",
            "message": "must be one of privileged, baseline, restricted",
        }
        return Reply(422, json.dumps(status).encode(), _JSON)
    with cluster.lock:
        pods = sorted(each["metadata"]["name"] for each in cluster.find("Pod") if each["metadata"]["namespace"] == namespace[1])
    others = f" (and {len(pods) - 1} other pod{'s' * (len(pods) > 2)})" if pods[1:] else ""
    warning = {"Warning": f'299 - "{pods[0]}{others}: runAsNonRoot != true, seccompProfile"'} if pods else {}
    described = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace[1]}}
    return Reply(200, json.dumps(described).encode(), _JSON | warning)
