"""Removes the gateway's identity headers from a request to an ASGI app, unless the request provably came from the gateway.

Other proxies forward these headers as the caller wrote them. An unverified request is still served, because a rollout or a DNS
failure must not take the app down.
"""

from __future__ import annotations

import logging
import math
import os
import re
import time

from sloth.micro.asgi_types_and_helpers import Scope
from sloth.micro.context import TIMEOUT_HEADER, Context
from sloth.micro.faults import Fault
from sloth.micro.route_types_and_checks import CLAIMS_HEADER, MAX_BODY_HEADER, PEERS_VARIABLE, PREFIX_VARIABLE, ROOT_HEADER
from sloth.micro.verify_gateway_address import GatewayPeers

_OWN_STARTS = (b"x-sloth", b"x_sloth")  # Django and WSGI read `_` as `-`
_LIMITS = frozenset((TIMEOUT_HEADER.encode(), MAX_BODY_HEADER.encode()))  # they only restrict the sender's own request
_WORD = re.compile(rb"[\w.-]+")
_WARNING_SECONDS = 60
log = logging.getLogger("sloth.micro")


class GatewayHeaders:
    """Removes `x-sloth-*` from the requests of other peers than the gateway."""

    def __init__(self) -> None:
        self._peers = GatewayPeers()
        self._own_root = (ROOT_HEADER.encode(), os.environ.get(PREFIX_VARIABLE, "").encode())
        self._warned_at = -math.inf
        self._require_token = None
        if os.environ.get("SLOTH_AUTH_JWKS"):
            from sloth.micro.tokens import require_token  # joserfc takes 0.1 s to import

            self._require_token = require_token

    async def drop_unverified_headers(self, scope: Scope) -> None:
        """Remove from `scope` the `x-sloth-*` headers that neither the gateway's address nor a valid token proves."""
        claimed = [(name, value) for name, value in scope["headers"] if name.startswith(_OWN_STARTS) and name not in _LIMITS]
        peer = (scope.get("client") or ("",))[0]
        if not claimed or await self._peers.include(peer):
            return
        unproven = set(claimed) - {self._own_root}
        claims = dict(claimed).get(CLAIMS_HEADER.encode())
        # A process that neither `deploy` nor `run` has started knows no gateway. It gets claims as from any other server.
        if claims and (not self._peers.text or await self._has_token_for(scope, claims)):
            unproven.remove((CLAIMS_HEADER.encode(), claims))
        scope["headers"] = [(name, value) for name, value in scope["headers"] if (name, value) not in unproven]
        if unproven and time.monotonic() - self._warned_at > _WARNING_SECONDS:
            self._warned_at = time.monotonic()
            known = self._peers.text or f"{PEERS_VARIABLE} is not set"
            log.warning("x-sloth-* headers from %s were dropped: it is no address of the gateway (%s)", peer, known)

    async def _has_token_for(self, scope: Scope, claims: bytes) -> bool:
        """Tell whether a header, a cookie or the query holds a valid token with exactly this payload."""
        text = b" ".join([scope.get("query_string", b""), *(value for _, value in scope["headers"])])
        payload = [claims.rstrip(b"=")]
        token = next((word for word in _WORD.findall(text) if word.split(b".")[1:-1] == payload), None)
        if not (token and self._require_token):
            return False
        try:
            await self._require_token(Context({"authorization": f"Bearer {token.decode()}"}, scope=scope))
        except Fault:
            return False
        return True
