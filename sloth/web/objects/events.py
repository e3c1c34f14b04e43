"""The events of one object."""

from __future__ import annotations

from sloth.kube import AsyncClient
from sloth.kube.wire import Object
from sloth.web.objects.find_owned_pods import escape_field_selector


async def list_events(client: AsyncClient, item: Object) -> list[Object]:
    """List the object's events, newest first, without the events of an earlier object of the same name. Raises ApiError."""
    meta = item["metadata"]
    uid = "" if item["kind"] == "Node" else meta.get("uid", "")  # a kubelet gives the node's name as its uid
    kind = f"{item['apiVersion']}/{item['kind']}"
    return (await client.events(meta.get("namespace"), kind=kind, name=escape_field_selector(meta["name"]), uid=uid))[::-1]
