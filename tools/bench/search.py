"""The search of `sloth ui` among 50,000 objects, over HTTP, for every beginning of some texts."""

from __future__ import annotations

import os
import statistics
import time
from urllib.parse import parse_qsl, urljoin, urlsplit

import httpx2
import msgspec

from sloth.testing.fake_kube_request_handlers import Reply
from sloth.testing.kube import FakeKube
from tools.bench.ui import read_cpu, start_ui

COUNTS = {"pods": 30_000, "replicasets": 8_000, "configmaps": 4_000, "secrets": 4_000, "deployments": 2_000, "services": 2_000}
TEXTS = ("checkout-worker-1204", "team-17/catalog", "deploy payment", "e r t", "nothing")
_APPS = ("checkout-worker", "catalog", "payment-gateway", "argocd-applicationset-controller")


class _NamesKube(FakeKube):
    """Serves pages of generated names."""

    def answer(self, method: str, target: str, headers: dict[str, str], body: bytes) -> Reply:
        count = COUNTS.get(urlsplit(target).path.rpartition("/")[2])
        if count is None:
            return super().answer(method, target, headers, body)
        query = dict(parse_qsl(urlsplit(target).query))
        start = int(query.get("continue", 0))
        end = min(count, start + int(query["limit"]))
        names = [{"name": f"{_APPS[at % 4]}-{at}-79dbb49c5d", "namespace": f"team-{at % 199}"} for at in range(start, end)]
        page = {"metadata": {"continue": str(end) if end < count else ""}, "items": [{"metadata": each} for each in names]}
        return Reply(200, msgspec.json.encode(page), {"Content-Type": "application/json"})


def run(sloth: str) -> dict[str, object]:
    """`sloth` is the program of an installation with the extra `web`."""
    with _NamesKube() as kube, start_ui(sloth, kube) as (pid, address), httpx2.Client(trust_env=False, timeout=60) as http:
        http.post(urljoin(address, "/api/session"), json={"ticket": address.partition("#ticket=")[2]}).raise_for_status()
        search = urljoin(address, "/api/clusters/bench/search")
        start = time.monotonic()
        while http.get(search).json()["loading"]:
            time.sleep(0.05)
        reading = time.monotonic() - start
        last = http.get(search, params={"text": str(COUNTS["pods"] - 1)}).json()
        assert len(last["objects"]) == 1 and not last["unread"], last
        typed = [text[: at + 1] for text in TEXTS for at in range(len(text))]
        before = read_cpu(pid)
        times = [http.get(search, params={"text": text}).raise_for_status().elapsed.total_seconds() for text in typed]
        cpu = (read_cpu(pid) - before) / len(typed)
    machine = {"cpu": cpu, "load": os.getloadavg()[0]}
    return {"search-50000": {"reading": reading, "median": statistics.median(times), "slowest": max(times), **machine}}
