"""Finds out when the old pods have handled the events in their memory."""

from __future__ import annotations

import json
import urllib.request
from collections import Counter
from collections.abc import Mapping

from sloth.micro.brokers.in_memory_message_queue import IN_MEMORY_METRIC
from sloth.micro.brokers.nats_common import PREFIX
from sloth.micro.mover.intercept_old_nats_events import CLIENT_NAME
from sloth.micro.route_types_and_checks import METRICS_PATH

_HANDLED = "sloth_events_handled_total{"


def fetch_http_page(host: str, port: int, path: str) -> str:
    """Return the body of an HTTP GET request that bypasses any proxy. Raises OSError or HTTPException."""
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}{path}", timeout=10) as response:
        return str(response.read().decode())


def count_backlogs(server: str, monitor_port: int, metrics_port: int) -> dict[str, int]:
    """Return the number of events in each pod's memory, by the pod's address. Raises OSError or HTTPException."""
    sent = Counter[str]()
    for client in json.loads(fetch_http_page(server, monitor_port, "/connz?limit=100000"))["connections"]:
        if client.get("name") == CLIENT_NAME:
            continue
        details = json.loads(fetch_http_page(server, monitor_port, f"/connz?subs=detail&cid={client['cid']}"))["connections"]
        for subscription in [each for detail in details for each in detail.get("subscriptions_list_detail", ())]:
            if subscription["subject"].startswith(PREFIX) and subscription.get("qgroup"):
                sent[client["ip"]] += subscription["msgs"]
    return {address: _count_unhandled_events(address, metrics_port, count) for address, count in sent.items()}


def _count_unhandled_events(address: str, port: int, sent: int) -> int:
    """Count the events in a pod's memory.

    The pod's own metric, which older versions lack, is preferred because `sent` omits the events that other replicas have handed
    over.
    """
    lines = fetch_http_page(address, port, METRICS_PATH).splitlines()
    for line in lines:
        if line.startswith(f"{IN_MEMORY_METRIC} "):
            return int(float(line.split()[-1]))
    return sent - sum(int(float(line.split()[-1])) for line in lines if line.startswith(_HANDLED))


class Backlogs:
    """Tracks each pod's count of unhandled events.

    The count is too low for an older pod that connected twice, so a pod is idle only once its count has also stopped falling.
    """

    def __init__(self, quiet_seconds: float) -> None:
        self._quiet_seconds = quiet_seconds
        self._lowest: dict[str, int] = {}
        self._fell_at: dict[str, float] = {}

    def list_busy_pods(self, counts: Mapping[str, int], now: float) -> list[str]:
        """Return the addresses of the pods that may still hold events."""
        for address, count in counts.items():
            if address not in self._lowest or count < self._lowest[address]:
                self._lowest[address] = count
                self._fell_at[address] = now
        return [address for address, count in counts.items() if count > 0 or now - self._fell_at[address] < self._quiet_seconds]
