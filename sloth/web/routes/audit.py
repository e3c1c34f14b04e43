"""sloth's audit log, for one cluster."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from itertools import islice
from pathlib import Path
from typing import Annotated, Any

from fastapi import APIRouter, Depends, FastAPI, Query, Request
from pydantic import BaseModel, Field, ValidationError

from sloth.files.atomic_write import explain_read_errors
from sloth.files.data_and_cache_directories import data_dir
from sloth.kube.audit.reading import is_about, is_by, name_action, read_newest, verify
from sloth.web import permissions
from sloth.web.route_dependencies import CallerDep, ClientDep, ClusterDep, Page, PagingDep, ServerDep


@asynccontextmanager
async def _provide_audit_lock(app: FastAPI) -> AsyncIterator[dict[str, asyncio.Lock]]:
    # Verifying a long log holds one of the threads that every new client needs.
    yield {"audit_reading": asyncio.Lock()}


router = APIRouter(tags=["audit"], lifespan=_provide_audit_lock)
_Text = Annotated[str, Query(max_length=512)]


class AuditResult(BaseModel):
    """The result of a request. `word` is the HTTP status, or the code of an error."""

    ok: bool
    word: str


class AuditEntry(BaseModel):
    """A request that could change something. `result` is null if the request is still running or was interrupted."""

    seq: int
    at: datetime
    by: str
    verb: str
    kind: str = ""
    namespace: str = ""
    name: str = ""
    subresource: str = ""
    path: str = ""
    dry_run: bool = False
    plan: str = Field(default="", description="The digest of the plan to which the request belongs.")
    title: str = Field(default="", description="The title of the approved plan, or of the run.")
    probe: bool = Field(default=False, description="True if sloth itself connected to a pod, only to read something.")
    result: AuditResult | None = None
    action: str = Field(description="The verb and the subresource, as the page shows them.")
    place: str = Field(description="The namespace and the name, as the page shows them: `shop/catalog`.")
    outcome: str = Field(description="The result, as the page shows it: `Failed (409)`.")


class AuditPage(Page[AuditEntry]):
    """A page of the audit log, newest first."""

    own_only: bool = Field(description="True if you lack the permission `list audit`, and see only your own entries.")
    intact: bool = Field(description="Whether the whole log, for all clusters, is unmodified.")
    finding: str = Field(description="Describes the first modified line.")


@dataclass(frozen=True)
class AuditFilter:
    """Filters audit entries. `search` finds words in every column of the page except the time; other texts must match exactly."""

    search: _Text = ""
    by: _Text = ""
    verb: _Text = ""
    kind: Annotated[str, Query(max_length=512, description="The resource name, as in RBAC rules: `deployments.apps`.")] = ""
    namespace: _Text = ""
    name: _Text = ""
    since: Annotated[datetime | None, Query(description="An RFC 3339 time. A time without a zone is in UTC.")] = None
    failed: Annotated[bool, Query(description="Return only failed requests.")] = False
    dry_runs: Annotated[bool, Query(description="Include dry runs.")] = False
    probes: Annotated[bool, Query(description="Include sloth's own checks.")] = False

    def matches(self, entry: AuditEntry) -> bool:
        fields = ("by", "verb", "kind", "namespace", "name")
        shown = (entry.by, entry.action, entry.kind, entry.path, entry.place, entry.outcome, entry.plan, entry.title)
        words = " ".join(shown).casefold()
        since = self.since and self.since.replace(tzinfo=self.since.tzinfo or UTC)
        return (
            all(getattr(self, field) in ("", getattr(entry, field)) for field in fields)
            and all(word in words for word in self.search.casefold().split())
            and (since is None or entry.at.timestamp() >= since.timestamp())
            and (not self.failed or bool(entry.result and not entry.result.ok))
            and (self.dry_runs or not entry.dry_run)
            and (self.probes or not entry.probe)
        )


@router.get("/clusters/{cluster}/audit")
async def list_audit_entries(
    server: ServerDep,
    caller: CallerDep,
    cluster: ClusterDep,
    *,
    request: Request,
    client: ClientDep,
    paging: PagingDep,
    wanted: Annotated[AuditFilter, Depends()],
) -> AuditPage:
    """List the changes that were made to a cluster through this server, or by sloth commands on the server's machine."""
    paging.cut(())  # checks the token, which is the number of a line here: new entries do not shift the pages
    own_only = not await permissions.is_allowed(caller, client, "list", "audit")
    folder, connection = data_dir(server.clusters.options.state_dir) / "audit", client.connection

    def is_visible(entry: dict[str, Any]) -> bool:
        return is_about(entry, cluster.name, connection) and not (own_only and not is_by(entry, caller.name))

    def find_newest() -> list[tuple[int, AuditEntry]]:
        older = (call for call in read_newest(folder) if not paging.token or call.line < int(paging.token))
        parsed = ((call.line, _parse_audit_entry(call.entry)) for call in older if is_visible(call.entry))
        return list(islice(((line, entry) for line, entry in parsed if entry and wanted.matches(entry)), paging.limit + 1))

    async with request.state.audit_reading:
        newest, finding = await asyncio.to_thread(find_newest), await asyncio.to_thread(_find_log_tampering, folder)
    items = [entry for _, entry in newest[: paging.limit]]
    token = str(newest[len(items) - 1][0]) if len(newest) > len(items) else ""
    return AuditPage(items=items, token=token, own_only=own_only, intact=not finding, finding=finding)


def _parse_audit_entry(entry: dict[str, Any]) -> AuditEntry | None:
    """Parse an audit entry. Return None for a line that somebody has edited, which `finding` reports."""
    action = f"{name_action(entry)} {entry.get('subresource') or ''}".strip()
    object_name = "/".join(str(entry[part]) for part in ("namespace", "name") if entry.get(part))
    try:
        parsed = AuditEntry.model_validate({**entry, "action": action, "place": object_name, "outcome": ""})
    except ValidationError:
        return None
    parsed.outcome = _format_outcome(parsed)
    return parsed


def _format_outcome(entry: AuditEntry) -> str:
    if not entry.result:
        return "No result"
    if entry.result.ok:
        return "Dry run" if entry.dry_run else "Done"
    return f"{'Dry run failed' if entry.dry_run else 'Failed'} ({entry.result.word})"


def _find_log_tampering(folder: Path) -> str:
    with explain_read_errors(folder):
        states = {path.name: path.stat() for path in folder.glob("*")}
    return _verify_log_cached(folder, frozenset((name, each.st_size, each.st_ctime_ns) for name, each in states.items()))


@lru_cache(maxsize=1)
def _verify_log_cached(folder: Path, states: object) -> str:
    """Describe the first modified line of the log, if any. Every line is hashed, so the result is cached until a file changes."""
    finding = verify(folder).finding
    return f"{finding.file}, line {finding.line}: {finding.why}" if finding else ""
