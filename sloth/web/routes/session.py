"""Logging in and out."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Annotated, Any

from fastapi import APIRouter, FastAPI, Request, Response
from limits import parse
from pydantic import BaseModel, Field
from starlette.concurrency import run_in_threadpool

from sloth import __version__
from sloth.web.failures import Refusal
from sloth.web.login.identify_caller import SESSION_LIFETIME
from sloth.web.login.users import LONGEST_PASSWORD
from sloth.web.route_dependencies import CallerDep, ServerDep, limit_rate
from sloth.web.shared_server_state import Server

ATTEMPTS_OF_ADDRESS, ATTEMPTS_OF_NAME = "60/minute", "10/5 minutes"
_DEVICE_LIFETIME = 365 * 86400  # seconds
Text = Annotated[str, Field(max_length=LONGEST_PASSWORD)]


@asynccontextmanager
async def _lifespan(app: FastAPI) -> AsyncIterator[dict[str, Any]]:
    yield {"password_checks": asyncio.Semaphore(2)}  # each takes 64 MiB


public, router = APIRouter(tags=["session"], lifespan=_lifespan), APIRouter(tags=["session"])


class Credentials(BaseModel):
    """Login credentials: the `ticket` from the URL that `sloth ui` printed, or `name` and `password` in team mode."""

    ticket: Text = ""
    name: Text = ""
    password: Text = ""


class Methods(BaseModel):
    """The server's login methods. `provider` is the OpenID Connect issuer, if configured."""

    team: bool
    password: bool
    provider: str


class Me(BaseModel):
    """The caller and this server. `notice` describes any problem with the login."""

    name: str
    owner: bool
    demo: bool
    version: str
    notice: str


@public.get("/healthz")
async def check_liveness() -> dict[str, bool]:
    """Report that the server is running, for probes and load balancers. This route accepts any host name."""
    return {"ok": True}


@public.get("/session")
async def list_login_methods(server: ServerDep) -> Methods:
    """List the available login methods."""
    logins = server.logins
    has_users = bool(logins.team and await run_in_threadpool(logins.users.list))
    return Methods(team=bool(logins.team), password=has_users, provider=logins.provider.spec.issuer if logins.provider else "")


@public.post("/session", status_code=204)
async def log_in(credentials: Credentials, server: ServerDep, request: Request, response: Response) -> None:
    """Exchange credentials for a session cookie."""
    limit_login_attempts(request)
    if server.logins.team:
        await _log_in_user(credentials, server, request, response)
    elif cookie := await run_in_threadpool(server.logins.redeem_ticket, credentials.ticket):
        set_session_cookie(response, server, cookie)
    else:
        raise Refusal(401, "web/not-logged-in", "this address has been used already, or has expired", hint="sloth ui")


@public.delete("/session", status_code=204)
async def log_out(server: ServerDep, request: Request, response: Response) -> None:
    """Revoke this request's session or token, and close its streams. Works even if the identity provider is down."""
    await run_in_threadpool(server.logins.log_out, request)
    response.delete_cookie(server.cookie, **server.cookie_attributes, httponly=True, samesite="strict")


@router.get("/me")
async def get_me(server: ServerDep, caller: CallerDep) -> Me:
    """Return your identity."""
    return Me(name=caller.name, owner=caller.actor.is_owner, demo=server.demo, version=__version__, notice=caller.notice)


def limit_login_attempts(request: Request) -> None:
    """Count a login attempt from the client's address. Raises Refusal (429) if the rate limit is exceeded."""
    limit_rate(request, ATTEMPTS_OF_ADDRESS, "log-ins from", request.client.host if request.client else "")


def set_session_cookie(response: Response, server: Server, value: str) -> None:
    lifetime = SESSION_LIFETIME if server.logins.team else None
    response.set_cookie(server.cookie, value, lifetime, **server.cookie_attributes, httponly=True, samesite="strict")


async def _log_in_user(credentials: Credentials, server: Server, request: Request, response: Response) -> None:
    """Check a password and set the cookies. Attempts from browsers that the user has used before have a separate rate limit."""
    name = credentials.name.strip().lower()
    device_cookie = f"{server.cookie}-device"
    device = {"device_of": name}
    is_known = await run_in_threadpool(server.logins.keys.unseal, request.cookies.get(device_cookie, "")) == device
    counter = "known browsers of" if is_known else "log-ins as"
    limit_rate(request, ATTEMPTS_OF_NAME, counter, name)
    async with request.state.password_checks:
        user = await run_in_threadpool(server.logins.users.verify, name, credentials.password)
    if user is None:
        hint = "try again, or ask an administrator for a new password"
        raise Refusal(401, "web/wrong-password", "the name or the password is wrong", hint=hint)
    request.app.state.limiter.clear(parse(ATTEMPTS_OF_NAME), counter, name)
    set_session_cookie(response, server, await run_in_threadpool(server.logins.log_in_user, user))
    sealed = server.logins.keys.seal(device)
    response.set_cookie(device_cookie, sealed, _DEVICE_LIFETIME, **server.cookie_attributes, httponly=True, samesite="strict")
