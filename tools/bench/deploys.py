"""Compares `sloth app deploy` with `kubectl set image` and `kubectl rollout status` on the same Deployment."""

from __future__ import annotations

import os
import statistics
import time

from tests.realistic_lab.pipeline_site import IMAGE, PIPELINE, publish_site

_ROUNDS = 3


def run() -> dict[str, object]:
    """Deploy new tags in turns, and report the medians."""
    tags = [str(number) for number in range(1, 2 * _ROUNDS + 2)]
    times: dict[str, list[float]] = {"sloth": [], "kubectl": []}
    with publish_site(tags) as site:
        for plain, ours in zip(tags[1::2], tags[2::2], strict=True):
            started = time.monotonic()
            site.lab.kubectl("set", "image", "deployment/shop", f"app={IMAGE}:{plain}", "--namespace=shop")
            site.lab.kubectl("rollout", "status", "deployment/shop", "--namespace=shop")
            times["kubectl"].append(time.monotonic() - started)
            started = time.monotonic()
            site.laptop.type(f"{PIPELINE} deploy --kubeconfig ../ci.kubeconfig {IMAGE}:{ours}")
            times["sloth"].append(time.monotonic() - started)
        load = os.getloadavg()[1]
    return {"deploys": {**{way: statistics.median(each) for way, each in times.items()}, "load": load}}
