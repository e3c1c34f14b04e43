"""Serves a single value of a Secret, so that revealing one value does not send the other values to the browser."""

from __future__ import annotations

from typing import Annotated

from fastapi import APIRouter, Path, Query
from pydantic import BaseModel

from sloth.web.failures import Refusal
from sloth.web.objects.resolve_requested_object import Namespace, find_target
from sloth.web.route_dependencies import ClientDep

router = APIRouter(prefix="/clusters/{cluster}/secrets", tags=["objects"])


class SecretValue(BaseModel):
    """The value of one key of a Secret."""

    base64: str


@router.get("/{name}/value")
async def get_secret_value(
    client: ClientDep,
    name: Annotated[str, Path(max_length=253)],
    key: Annotated[str, Query(max_length=253)],
    namespace: Namespace = "",
) -> SecretValue:
    """Return the value of one key of a Secret."""
    target = await find_target(client, "secrets", name, namespace)
    data = (await target.read()).get("data") or {}
    if key not in data:
        raise Refusal(404, "kube/not-found", f"Secret {name}: key {key!r} not found", hint="open the Secret again")
    return SecretValue(base64=data[key] or "")
