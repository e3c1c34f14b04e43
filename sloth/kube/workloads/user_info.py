"""Parses and formats the identity of a user, as reported by the API server."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from sloth.errors import CredentialsError
from sloth.kube.wire import Object


@dataclass(frozen=True, slots=True)
class User:
    """A user's identity, as reported by the API server. `audiences` lists the requested audiences that the token is valid for."""

    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    extra: tuple[tuple[str, tuple[str, ...]], ...] = ()
    audiences: tuple[str, ...] = ()


def parse_user_info(info: Object, audiences: Sequence[str] = ()) -> User:
    """Parse the user in the response to an authentication review."""
    extra = tuple((key, tuple(values or ())) for key, values in sorted((info.get("extra") or {}).items()))
    groups = tuple(info.get("groups") or ())
    return User(str(info.get("username", "")), groups, str(info.get("uid") or ""), extra, tuple(audiences))


def parse_token_review(status: Object) -> User:
    """Return the user to whom a reviewed token belongs. Raises CredentialsError if the server does not accept the token."""
    if not status.get("authenticated"):
        raise CredentialsError(
            "kube/token-refused",
            "the cluster does not accept this token",
            detail=str(status.get("error") or "it is unknown, expired, or for other audiences"),
            hint="kubernetes.io/docs/reference/access-authn-authz/authentication",
        )
    return parse_user_info(status.get("user") or {}, status.get("audiences") or ())


def format_user_rows(user: User) -> list[list[str]]:
    """Format a user as the rows of a two-column table."""
    found = [["user", user.name], *([["uid", user.uid]] if user.uid else [])]
    found += [["groups", ", ".join(user.groups)]] if user.groups else []
    found += [[f"extra {key}", ", ".join(values)] for key, values in user.extra]
    return [*found, *([["audiences", ", ".join(user.audiences)]] if user.audiences else [])]
