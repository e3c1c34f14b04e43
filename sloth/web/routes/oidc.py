"""Defines the login redirect and the callback for OpenID Connect."""

from __future__ import annotations

import asyncio
import json
import re
import secrets
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated
from urllib.parse import quote

from fastapi import APIRouter, Depends, FastAPI, Query, Request
from fastapi.responses import RedirectResponse

from sloth.errors import SlothError
from sloth.web.failures import Refusal
from sloth.web.route_dependencies import ServerDep
from sloth.web.routes.session import limit_login_attempts, set_session_cookie
from sloth.web.shared_server_state import Server

if TYPE_CHECKING:
    from sloth.web.login.oidc_client import Provider

CALLBACK = "/api/oidc/callback"
_LOGIN_TIMEOUT = 900  # seconds for a log-in at the provider
_OWN_PAGE = re.compile(r"/(?![/\\]|api/(?!docs)|[^?]*(?:\.|%2[eE]){2})[!-~]{0,1500}")  # `..` could leave the base path
Text = Annotated[str, Query(max_length=8192)]


@asynccontextmanager
async def _provide_provider_limit(app: FastAPI) -> AsyncIterator[dict[str, asyncio.Semaphore]]:
    yield {"provider_turns": asyncio.Semaphore(8)}


async def _limit_provider_calls(request: Request) -> AsyncIterator[None]:
    """Limit concurrent requests to the provider.

    A provider that hangs must not occupy all of Starlette's 40 threads, which also identify every caller.
    """
    async with request.state.provider_turns:
        yield


# The routes are plain functions, so that FastAPI runs them in threads: the provider's client blocks.
public = APIRouter(
    tags=["session"], lifespan=_provide_provider_limit, dependencies=[Depends(_limit_provider_calls, scope="function")]
)


@public.get("/oidc/start", status_code=303, response_class=RedirectResponse)
def start_oidc(server: ServerDep, request: Request, target: Text = "/") -> RedirectResponse:
    """Redirect the browser to the identity provider. After the login, the browser returns to the page `target`."""
    provider = _get_provider(server)
    try:
        limit_login_attempts(request)
        origin = f"{'https' if server.is_secure else 'http'}://{request.headers['host'].lower()}"
        address, attempt = provider.start(origin + server.base_path + CALLBACK, target if _OWN_PAGE.fullmatch(target) else "/")
        sealed = server.logins.keys.seal(asdict(attempt))
    except SlothError as failure:
        return _redirect_with_error(failure, server)
    response = RedirectResponse(address, 303)
    # Lax, because the browser comes back from another site.
    response.set_cookie(
        f"{server.cookie}-attempt", sealed, _LOGIN_TIMEOUT, **server.cookie_attributes, httponly=True, samesite="lax"
    )
    return response


@public.get("/oidc/callback", status_code=303, response_class=RedirectResponse)
def finish_oidc(
    server: ServerDep, request: Request, *, state: Text = "", code: Text = "", error: Text = "", error_description: Text = ""
) -> RedirectResponse:
    """Complete an OpenID Connect login. Register this path as the redirect URI at the identity provider."""
    provider = _get_provider(server)
    from sloth.web.login.oidc_client import LoginAttempt

    try:
        limit_login_attempts(request)
        kept = server.logins.keys.unseal(request.cookies.get(f"{server.cookie}-attempt", "")) or {}
        is_fresh = time.time() < kept.get("started", 0) + _LOGIN_TIMEOUT
        if not is_fresh or not secrets.compare_digest(kept["state"].encode(), state.encode(errors="replace")):
            raise provider.explain("this browser did not start it, started another one, or took too long")
        if error or not code:
            raise provider.explain(f"{error} {error_description}".strip() or "it gave no code")
        cookie = server.logins.log_in_grant(provider.finish(LoginAttempt(**kept), code))
    except SlothError as failure:
        return _redirect_with_error(failure, server)
    response = RedirectResponse(server.base_path + kept["target"], 303)
    response.delete_cookie(f"{server.cookie}-attempt", **server.cookie_attributes, httponly=True)
    set_session_cookie(response, server, cookie)
    return response


def _get_provider(server: Server) -> Provider:
    if server.logins.provider is None:
        raise Refusal(404, "web/oidc", "this server has no provider for log-ins", hint=f"open {server.url}")
    return server.logins.provider


def _redirect_with_error(failure: SlothError, server: Server) -> RedirectResponse:
    """Redirect to the login page with the error in a cookie. In the URL, anybody could write advice in sloth's name."""
    response = RedirectResponse(f"{server.base_path}/", 303)
    response.set_cookie("sloth-failure", quote(json.dumps(failure.as_dict()), safe=""), 60, **server.cookie_attributes)
    return response
