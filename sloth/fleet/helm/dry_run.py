"""Converts the writes of `helm rollback` to dry runs and records their effects. Helm's own dry run validates no object."""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus

from sloth.errors import SlothError
from sloth.fleet.changes.draft import Step, can_dry_run_deletion
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.kube import AsyncClient
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.dry_run import as_dry_run
from sloth.kube.request import parse_request_subject
from sloth.kube.selectors_patches_and_pages import PATCHES
from sloth.kube.wire import APPLY_PATCH, JSON, Answer, Object, Request, document, dumps, loads
from sloth.model.redaction import redact_field

MANAGER = "helm"


class Rehearsal:
    """Collects the steps of a Helm rollback in a dry run. `record` is the name of the new revision's Secret."""

    def __init__(self, client: AsyncClient, record: str) -> None:
        self.steps: list[Step] = []
        self.refused: list[tuple[Request, Answer]] = []
        self.failures: list[SlothError] = []
        self.moves_owners = False  # then the next dry run of that object has seen other owners than the real write would
        self._client = client
        self._record = record
        self._begun = False

    @property
    def has_conflicts(self) -> bool:
        """Whether other managers own fields that Helm applies."""
        return any(
            answer.status == HTTPStatus.CONFLICT and request.headers.get("Content-Type") == APPLY_PATCH
            for request, answer in self.refused
        )

    async def write(self, request: Request) -> Answer:
        """Respond to one of Helm's writes as the cluster would, without changing anything.

        Failures are recorded, because Helm 3 ignores failed deletions. Raises SlothError.
        """
        subject = parse_request_subject(request)
        # Helm first creates the revision's Secret, and replaces nothing but such Secrets.
        is_record = subject.kind == "secrets" and (not self._begun or request.method == "PUT")
        self._begun = True
        if is_record and request.method == "PUT" and subject.name == self._record:
            return _echo_request_body(request, request.headers["Content-Type"])
        if request.headers.get("Content-Type") == PATCHES["json"]:
            self.moves_owners = True
        try:
            return await (self._send_dry_run(request) if is_record else self._dry_run_object(request))
        except SlothError as error:
            self.failures.append(error)
            raise

    async def _send_dry_run(self, request: Request) -> Answer:
        answer = await self._client.send(as_dry_run(request))
        if answer.status >= HTTPStatus.BAD_REQUEST:
            self.refused.append((request, answer))
        return answer

    async def _dry_run_object(self, request: Request) -> Answer:
        namespace = parse_request_subject(request).namespace
        if any((step.action, step.entry.kind, step.entry.name) == ("create", "Namespace", namespace) for step in self.steps):
            given = loads(request.body)
            note = "The cluster has not checked it: its namespace is part of this plan."
            self.steps.append(Step("create", build_inventory_entry(given), None, given, note=note))
            return _echo_request_body(request, JSON)
        live = None if request.method == "POST" else await self._read(request.path)
        if request.method == "DELETE" and live and not await can_dry_run_deletion(self._client, live):
            answer = Answer(HTTPStatus.OK, dumps(live), {"content-type": JSON})
        else:
            answer = await self._send_dry_run(request)
        if answer.status < HTTPStatus.BAD_REQUEST:
            self.steps.append(_make_step(request, live, loads(answer.body)))
        return answer

    async def _read(self, path: str) -> Object | None:
        request = Request("GET", path, headers={"Accept": JSON})
        answer = await self._client.send(request)
        return None if answer.status == HTTPStatus.NOT_FOUND else document(answer, request)


def _echo_request_body(request: Request, media_type: str) -> Answer:
    return Answer(HTTPStatus.OK, request.body, {"content-type": media_type})


def _make_step(request: Request, live: Object | None, result: Object) -> Step:
    if live is None:
        return Step("create", build_inventory_entry(result), None, result)
    if request.method == "DELETE":
        return Step("delete", build_inventory_entry(live, live), live)
    fields = [
        replace(each, before=redact_field(each.path, each.before), after=redact_field(each.path, each.after))
        for each in list_field_changes(live, result, live=live, manager=MANAGER)
    ]
    return Step("change" if fields else "same", build_inventory_entry(live, live), live, result, fields)
