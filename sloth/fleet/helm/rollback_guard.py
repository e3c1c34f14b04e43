"""Ensures that the real `helm rollback` follows its plan, because Helm reads everything again and deletes by name alone."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from http import HTTPStatus

from msgspec.structs import replace

from sloth.errors import SlothError
from sloth.fleet.changes.draft import Step, build_stale_plan_error
from sloth.fleet.helm.read_releases import StoredRevision, decode_revision, read_history
from sloth.kube import AsyncClient
from sloth.kube.dry_run import as_dry_run
from sloth.kube.resource import format_object_title
from sloth.kube.wire import JSON, Answer, Request, document, dumps, loads, ok


class Guard:
    """Checks and sends Helm's write requests. Errors are kept in `failures`, because Helm 3 ignores failed deletions."""

    def __init__(self, client: AsyncClient, current: StoredRevision, target: StoredRevision, steps: Sequence[Step]) -> None:
        self.failures: list[SlothError] = []
        self.has_begun = False
        self._client = client
        self._current = current
        self._target = target
        self._deletable = {step.entry.uid for step in steps if step.action == "delete"}

    async def write(self, request: Request) -> Answer:
        """Send one of Helm's write requests, unless the request deviates from the plan. Raises SlothError."""
        try:
            if not self.has_begun:
                await self._check_new_revision(request)
                self.has_begun = True
                return await self._client.send(request)
            if request.method == "DELETE":
                return await self._delete_if_planned(request)
        except SlothError as error:
            self.failures.append(error)
            raise
        answer = await self._client.send(request)
        if answer.status == HTTPStatus.CREATED:  # Helm may delete a hook after its run
            self._deletable.add(loads(answer.body)["metadata"].get("uid", ""))
        return answer

    async def _check_new_revision(self, request: Request) -> None:
        """Compare Helm's first write, the new revision, with the plan. A dry run converts the request's protobuf to JSON."""
        trial = as_dry_run(replace(request, headers={**request.headers, "Accept": JSON}))
        new = await asyncio.to_thread(decode_revision, document(await self._client.send(trial), trial))
        release, planned = self._current.summary, self._target.document
        newest = (await read_history(self._client, release.namespace, release.name))[0]
        if (
            newest.version != self._current.version
            or new.summary.revision != release.revision + 1
            or new.document.manifest != planned.manifest
            or (new.document.hooks or []) != (planned.hooks or [])
        ):
            raise build_stale_plan_error(
                [f"Helm has read other revisions of {release.namespace}/{release.name} than the plan shows"]
            )

    async def _delete_if_planned(self, request: Request) -> Answer:
        reading = Request("GET", request.path, headers={"Accept": JSON})
        found = await self._client.send(reading)
        if found.status == HTTPStatus.NOT_FOUND:
            return found
        live = document(found, reading)
        uid = live["metadata"].get("uid", "")
        if uid not in self._deletable:
            raise build_stale_plan_error(
                [f"{format_object_title(live)} stays: the plan did not show the deletion of this object"]
            )
        options = {**loads(request.body or b"{}"), "preconditions": {"uid": uid}}
        answer = await self._client.send(replace(request, body=dumps(options)))
        return answer if answer.status == HTTPStatus.NOT_FOUND else ok(answer, request)
