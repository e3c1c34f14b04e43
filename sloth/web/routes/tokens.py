"""Routes for API tokens, and for login URLs for more of the owner's browsers. FastAPI runs these plain functions in threads."""

from __future__ import annotations

from fastapi import APIRouter
from pydantic import BaseModel, Field

from sloth.web.caller_and_session_types import Caller
from sloth.web.failures import Refusal
from sloth.web.login.api_tokens import DEFAULT_LIFETIME, LONGEST_LABEL, LONGEST_LIFETIME, NewToken, Token
from sloth.web.route_dependencies import CallerDep, Page, PagingDep, ServerDep

router = APIRouter(tags=["session"])


class TokenRequest(BaseModel):
    """A request for a token, with a label and a lifetime in seconds."""

    label: str = Field(min_length=1, max_length=LONGEST_LABEL)
    seconds: int = Field(DEFAULT_LIFETIME, ge=1, le=LONGEST_LIFETIME)


class Ticket(BaseModel):
    """A URL that logs in one browser."""

    address: str


@router.get("/tokens")
def list_tokens(server: ServerDep, caller: CallerDep, paging: PagingDep) -> Page[Token]:
    """List your tokens."""
    return paging.cut(server.logins.tokens.list(caller.session.name))


@router.post("/tokens", status_code=201)
def create_token(wanted: TokenRequest, server: ServerDep, caller: CallerDep) -> NewToken:
    """Create a token that acts as you. This route cannot be called with a token."""
    _reject_token_session(caller)
    return server.logins.tokens.create(caller.session, wanted.label, wanted.seconds, by=caller.name)


@router.delete("/tokens/{token}", status_code=204)
def revoke_token(token: str, server: ServerDep, caller: CallerDep) -> None:
    """Revoke one of your tokens by `id`, and close the token's streams."""
    if not server.logins.revoke_token(token, caller.session.name):
        raise Refusal(404, "web/token-not-found", "token not found", hint="GET /api/tokens lists yours")


@router.post("/tickets", status_code=201)
def create_ticket(server: ServerDep, caller: CallerDep) -> Ticket:
    """Create a login URL for another of the owner's browsers. This route cannot be called with a token."""
    _reject_token_session(caller)
    if not caller.actor.is_owner:
        raise Refusal(403, "web/forbidden", "team mode has no tickets", hint=f"log in at {server.url}")
    return Ticket(address=f"{server.url}/#ticket={server.logins.issue_ticket()}")


def _reject_token_session(caller: Caller) -> None:
    """Reject a caller that uses a token. Otherwise a token could create logins that outlive its expiry and revocation."""
    if caller.session.kind == "token":
        raise Refusal(403, "web/forbidden", "a token cannot create other log-ins", hint="log in with a browser")
