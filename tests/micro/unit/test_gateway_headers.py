"""Which `x-sloth-*` headers reach an ASGI app, and how a pod knows the gateway."""

import asyncio
import socket
from types import SimpleNamespace

import pytest

from sloth.micro import Context, Fault, verify_gateway_address
from sloth.micro.drop_unverified_headers import GatewayHeaders
from sloth.micro.gateway.jwt_keys_and_signing import create_key
from sloth.micro.route_access_guards import require_certificate
from sloth.micro.verify_gateway_address import FRESH_SECONDS, IDLE_SECONDS, PAUSE_SECONDS, STALE_SECONDS, GatewayPeers
from tests.micro.envoy import JWT, bearer

OLD, NEW, STRANGER = "192.0.2.1", "192.0.2.2", "192.0.2.9"
LIMITS = [("x-sloth-timeout-ms", "5"), ("x-sloth-max-body", "5")]
CLAIMED = [(name, "e30=") for name in ("x-sloth-client", "x-sloth-root", "x-sloth-claims", "x_sloth_claims", "x-sloth_claims")]


@pytest.fixture(autouse=True)
def dns(monkeypatch):
    """The cluster's DNS and the clock. `answer` is a list of addresses, an error's number, or None for silence."""
    dns = SimpleNamespace(answer=[OLD], asked=[], now=0, full_name="", pods={})

    async def look_up(_, name, *__, **___):
        dns.asked.append(name)
        if dns.answer is None:
            await asyncio.Event().wait()
        if isinstance(dns.answer, int):
            raise socket.gaierror(dns.answer, "failed")
        if name.endswith(".") and name not in dns.pods:
            raise socket.gaierror(socket.EAI_NONAME, "not found")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, dns.full_name, (each, 0)) for each in dns.pods.get(name, dns.answer)]

    monkeypatch.setattr(asyncio.BaseEventLoop, "getaddrinfo", look_up)
    monkeypatch.setattr(verify_gateway_address, "monotonic", lambda: dns.now)
    monkeypatch.setenv("SLOTH_GATEWAY_NAMESPACE", "edge")
    for name, value in JWT.items():
        monkeypatch.setenv(f"SLOTH_AUTH_{name.upper()}", value)
    return dns


def list_kept(peer, headers, query=""):
    scope = {"client": peer and (peer, 1), "headers": [(name.encode(), value.encode()) for name, value in headers]}
    scope["query_string"] = query.encode()
    asyncio.run(GatewayHeaders().drop_unverified_headers(scope))
    return [(name.decode(), value.decode()) for name, value in scope["headers"]]


@pytest.mark.parametrize(("peer", "kept"), [(OLD, CLAIMED), (f"::ffff:{OLD}", CLAIMED), (STRANGER, []), (None, [])])
def test_only_the_gateway_vouches_for_a_caller(peer, kept):
    assert list_kept(peer, LIMITS + CLAIMED) == LIMITS + kept


def test_a_list_replaces_the_name_and_without_either_no_address_is_believed(monkeypatch, dns):
    monkeypatch.setenv("SLOTH_GATEWAY_PEERS", "::1, 192.0.2.8/30")
    assert [list_kept(peer, CLAIMED) for peer in (OLD, STRANGER)] == [[], CLAIMED]
    monkeypatch.delenv("SLOTH_GATEWAY_PEERS")
    monkeypatch.delenv("SLOTH_GATEWAY_NAMESPACE")
    assert (list_kept("127.0.0.1", CLAIMED), dns.asked) == ([("x-sloth-claims", "e30=")], [])


@pytest.mark.parametrize("fault", [{}, {"key": create_key()}, {"seconds": -600}, {"audience": "other"}])
def test_a_valid_token_proves_its_own_claims_and_no_others(fault, monkeypatch):
    token = bearer(**fault)["authorization"].split()[1]
    claims, query = [("x-sloth-claims", token.split(".")[1])], f"a=1&access_token={token}"
    assert list_kept(STRANGER, CLAIMED + claims, query) == ([] if fault else claims)
    assert list_kept(STRANGER, CLAIMED, query) == list_kept(STRANGER, claims) == []
    monkeypatch.delenv("SLOTH_AUTH_JWKS")
    assert list_kept(STRANGER, claims, query) == []


def test_a_known_gateway_alone_forwards_a_certificate(monkeypatch, dns):
    def forward(peer):
        asyncio.run(require_certificate(Context({"x-forwarded-client-cert": "Hash=1"}, scope={"client": peer and (peer, 1)})))

    verify_gateway_address.get_shared_peers.cache_clear()
    monkeypatch.setenv("SLOTH_AUTH_TRUST_GATEWAY", "1")
    with monkeypatch.context() as unset:
        unset.delenv("SLOTH_GATEWAY_NAMESPACE")
        forward(STRANGER)
    forward(OLD)
    for peer in (STRANGER, None):
        with pytest.raises(Fault, match="certificate is required"):
            forward(peer)


def test_a_new_pod_counts_by_its_own_name_while_a_cache_has_the_old_list(dns):
    async def list_known():
        return [each for each in (STRANGER, NEW, OLD) if await peers.include(each)]

    peers, dns.full_name = GatewayPeers(), "sloth-gateway-pods.edge.svc.cluster.local"
    dns.pods = {f"192-0-2-2.{dns.full_name}.": [NEW]}
    assert asyncio.run(list_known()) == asyncio.run(list_known()) == [NEW, OLD]
    assert len(dns.asked) == 3
    dns.now, dns.pods = IDLE_SECONDS + 1, {}
    assert asyncio.run(list_known()) == [OLD]


def test_the_addresses_follow_a_rollout_and_outlast_only_a_short_failure_of_dns(dns, monkeypatch):
    async def list_known(seconds, answer):
        dns.now, dns.answer = dns.now + seconds + 0.1, answer
        return [each for each in (NEW, STRANGER, OLD) if await peers.include(each)]

    async def follow():
        assert (await list_known(0, [OLD]), dns.asked) == ([OLD], ["sloth-gateway-pods.edge.svc"])
        assert await list_known(PAUSE_SECONDS, [OLD, NEW]) == [NEW, OLD]
        assert await list_known(FRESH_SECONDS, [NEW]) == [NEW]
        assert await list_known(IDLE_SECONDS, socket.EAI_AGAIN) == [NEW]
        assert await list_known(STALE_SECONDS, socket.EAI_AGAIN) == []
        assert await list_known(IDLE_SECONDS, [NEW]) == [NEW]
        assert await list_known(IDLE_SECONDS, socket.EAI_NONAME) == []
        monkeypatch.setattr(verify_gateway_address, "WAIT_SECONDS", 0.001)
        assert await list_known(IDLE_SECONDS, None) == []

    peers = GatewayPeers()
    asyncio.run(follow())
