"""Finds the public address of this machine, for `auto` in `spec.access`.

Queries two well-known HTTPS services in parallel. One response is enough. If both services respond, the responses must agree,
because a wrong address would open a cluster to another host.
"""

from __future__ import annotations

import threading
from collections.abc import Sequence
from functools import cache
from ipaddress import ip_address

from sloth.errors import ConfigError
from sloth.net.http_client import Rules, read_url

SERVICES = ("https://checkip.amazonaws.com", "https://api.ipify.org")
TIMEOUT = 3.0  # seconds for one service
_MAX_RESPONSE_BYTES = 64  # bytes of an answer


@cache
def public_address() -> str:
    """Return this machine's public address as a single-address CIDR, determined once per run. Raises ConfigError."""
    return ask(SERVICES)


forget = public_address.cache_clear


def ask(services: Sequence[str]) -> str:
    """Query the services for this machine's public address. Raises ConfigError if none responds or if they disagree."""
    answers: dict[str, str] = {}
    failures: dict[str, str] = {}

    def one(url: str) -> None:
        try:
            answers[url] = _fetch_address(url)
        except (OSError, ValueError) as error:
            failures[url] = str(error)

    threads = [threading.Thread(target=one, args=(url,), daemon=True) for url in services]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(2 * TIMEOUT)
    said = dict(answers)
    # Machines at clouds have IPv4 addresses; a service that was reached over IPv6 does not contradict one over IPv4.
    found = {text for text in said.values() if ":" not in text} or set(said.values())
    if len(found) == 1:
        return found.pop()
    lines = [*(f"{url}: {said[url]}" for url in services if url in said)]
    lines += [f"{url}: {failures.get(url, 'no response in time')}" for url in services if url not in said]
    raise ConfigError(
        "access/auto",
        "cannot determine this machine's public address: the services that report it disagree"
        if said
        else "cannot determine this machine's public address: no service responded",
        where="spec.access",
        detail="\n".join(lines),
        hint='replace `auto` with CIDRs: spec.access {ssh: ["198.51.100.7/32"], api: ["198.51.100.7/32"]}',
    )


def _fetch_address(url: str) -> str:
    answer = read_url(url, Rules(timeout=TIMEOUT, redirects=3), limit=_MAX_RESPONSE_BYTES)
    address = ip_address(answer.decode("ascii", "replace").strip())
    if not address.is_global:
        raise ValueError(f"{address} is not a public address")
    return f"{address}/{address.max_prefixlen}"
