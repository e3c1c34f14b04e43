# Written by `make sync` from sloth/kube/_async/access.py: change that file.
"""Asks the API server who the current user is, and what the user may do. The API responds to these reviews at once.

Sources: kubernetes.io, "Authenticating" (API access to authentication information for a client; webhook token authentication);
API reference, authorization.k8s.io/v1.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth.kube.resource import EVERYWHERE, Resource
from sloth.kube.wire import JSON, Object, Request, dumps
from sloth.kube.workloads.parse_user_permissions import Rights, parse_permissions
from sloth.kube.workloads.user_info import User, parse_token_review, parse_user_info
from sloth.model.secret import Secret

if TYPE_CHECKING:
    from sloth.kube._sync.core import Core


def review(client: Core, group: str, kind: str, spec: Object, what: str) -> Object:
    """Create an authentication or authorization review, and return its status. Raises ApiError."""
    body = {"apiVersion": f"{group}.k8s.io/v1", "kind": kind, **({"spec": spec} if spec else {})}
    path = f"/apis/{group}.k8s.io/v1/{kind.lower()}s"
    found = client.ask(Request("POST", path, (), {"Content-Type": JSON}, dumps(body), what))
    status: Object = found.get("status") or {}
    return status


def who_am_i(client: Core) -> User:
    """The user that the server sees, with impersonation. Raises ApiError."""
    status = review(client, "authentication", "SelfSubjectReview", {}, "ask who I am")
    return parse_user_info(status.get("userInfo") or {})


def token_review(client: Core, token: Secret | str, audiences: Sequence[str] = ()) -> User:
    """The user that a token belongs to. Raises CredentialsError if the token is not valid, ApiError."""
    token = Secret(token) if isinstance(token, str) else token  # so that errors mask it
    spec = {"token": token.reveal(), **({"audiences": list(audiences)} if audiences else {})}
    return parse_token_review(review(client, "authentication", "TokenReview", spec, "review a token"))


def may(
    client: Core, verb: str, kind: str | Resource, namespace: str | None = None, *, name: str = "", subresource: str = ""
) -> bool:
    """Return whether this user may perform `verb` on `kind`, where `*` means every kind. Raises ApiError."""
    resource = Resource("", "v1", "*", "*", True) if kind == "*" else client.resource(kind)
    place = client.place(resource, namespace)
    about = {
        "verb": verb, "group": resource.group, "resource": resource.plural, "subresource": subresource, "name": name,
        "namespace": "" if place == EVERYWHERE else place,
    }  # fmt: skip
    spec = {"resourceAttributes": about}
    status = review(client, "authorization", "SelfSubjectAccessReview", spec, resource.words("may I", place))
    return status.get("allowed") is True


def can_i(
    client: Core, verb: str, what: str | Resource, namespace: str | None = None, *, name: str = "", subresource: str = ""
) -> bool:
    """Return whether this user may perform `verb` on a kind, or on a path such as `/metrics`. Raises ApiError."""
    if isinstance(what, Resource) or not what.startswith("/"):
        return may(client, verb, what, namespace, name=name, subresource=subresource)
    spec = {"nonResourceAttributes": {"verb": verb, "path": what}}
    status = review(client, "authorization", "SelfSubjectAccessReview", spec, f"may I {verb} {what}")
    return status.get("allowed") is True


def rights(client: Core, namespace: str) -> Rights:
    """Return all permissions of this user in a namespace. Raises ApiError."""
    what = f"ask what I may do in {namespace}"
    return parse_permissions(review(client, "authorization", "SelfSubjectRulesReview", {"namespace": namespace}, what))
