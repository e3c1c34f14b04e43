"""Manages the deploy journal: the ConfigMap `NAME-deploys` with an application's lock, deploy history and last failure.

The journal belongs to no revision, so a rollback does not revert the journal. A ConfigMap serves as the lock because every role
that can deploy may write ConfigMaps, but not always Leases.
"""

from __future__ import annotations

import secrets
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from contextvars import ContextVar
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import msgspec

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.applications.application import Application
from sloth.errors import SlothError, StateError
from sloth.files.msgspec_thread_safety import prepare
from sloth.kube.retry import count_outage_seconds, retry_through_outages
from sloth.model.exclude_from_audit_log import exclude_from_audit_log
from sloth.model.progress_event_types import Activity
from sloth.model.saved_cluster_state import FailedDeploy
from sloth.model.write_after_interrupt import allow_after_interrupt

if TYPE_CHECKING:
    from sloth.kube import Client

JOURNAL_LABEL = "sloth.dev/deploys-of"
LOCK_SECONDS = 30.0  # a lock that is not renewed for this long belongs to a process that has died
_RENEWALS = 6  # within that time
_HELD: ContextVar[str] = ContextVar("held_application_lock", default="")
_WRITTEN: dict[str, Object] = {}  # the journal as the holder of each token has written it last


@dataclass(frozen=True, kw_only=True)
class Journal:
    """The content of the ConfigMap."""

    holder: str = ""  # a random token of the process that holds the lock
    renewals: int = 0  # waiting processes watch this number, so that no two clocks are compared
    unfinished: str = ""  # the image of a switch that has begun and has not ended
    deploys: tuple[dict[str, str], ...] = ()  # the markers of the last complete deploys with their authors, oldest first
    written_image: str = ""  # the spec's image at the last of those deploys
    finished_at: int = 0  # Unix seconds by the API server's clock
    failure: FailedDeploy | None = None
    replaced_secrets: tuple[str, ...] = ()  # keyed digests of former values
    previous_log: tuple[str, ...] = ()
    failed_log: tuple[str, ...] = ()


def get_journal_name(name: str) -> str:
    return f"{name}-deploys"


def parse_journal(item: Object | None) -> Journal:
    """Parse the journal from its ConfigMap. Return an empty journal if the ConfigMap is missing or damaged."""
    try:
        return msgspec.json.decode(((item or {}).get("data") or {}).get("journal", ""), type=prepare(Journal))
    except msgspec.MsgspecError:
        return Journal()


def read_journal(app: Application, client: Client) -> Journal:
    """Read the application's journal from the cluster. Raises ApiError."""
    return parse_journal(_find_object(app, client, "configmaps", get_journal_name(app.name)))


def update_journal(app: Application, client: Client, change: Callable[[Journal], Journal] = lambda journal: journal) -> None:
    """Change the journal. Raises StateError if this process held the lock and has lost it, and ApiError.

    After a lost response, `change` is applied to its own result, so it must be idempotent.
    """
    _update_with_retry(app, client, change, _HELD.get())


def _update_with_retry(app: Application, client: Client, change: Callable[[Journal], Journal], token: str) -> Journal:
    from sloth.kube import ApiError

    while True:
        # A write needs no read first, because the API server refuses the write if the journal has changed since.
        known = _WRITTEN.pop(token, None)
        is_write = known and change(parse_journal(known)) != parse_journal(known)
        item = known if is_write else _find_object(app, client, "configmaps", get_journal_name(app.name))
        before = parse_journal(item)
        if token and before.holder != token:
            raise StateError("state/lock-lost", f"another deploy has taken over {app.name}", hint="sloth app")
        after = change(before)
        if after == before:
            _WRITTEN.update({token: item} if token and item else {})
            return after
        data = {"journal": msgspec.json.encode(after).decode()}
        try:
            with exclude_from_audit_log():
                item = client.replace({**item, "data": data}) if item else client.create(_render_config_map(app, client, data))
        except ApiError as error:
            if error.status != 409 and not (is_write and error.status == 404):
                raise
        else:
            _WRITTEN.update({after.holder: item} if after.holder else {})
            return after


def _find_object(app: Application, client: Client, kind: str, name: str) -> Object | None:
    return client.look_up([(client.resource(kind), app.namespace, name)])[0]


def _render_config_map(app: Application, client: Client, data: dict[str, str]) -> Object:
    meta: Object = {"name": get_journal_name(app.name), "namespace": app.namespace, "labels": {JOURNAL_LABEL: app.name}}
    if web := _find_object(app, client, "deployments", app.name):  # Kubernetes then deletes the journal with the application
        meta["ownerReferences"] = [
            {"apiVersion": "apps/v1", "kind": "Deployment", "name": app.name, "uid": web["metadata"]["uid"]}
        ]
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}


@contextmanager
def lock_application(app: Application, client: Client, say: Say) -> Iterator[None]:
    """Hold the application's lock, after waiting for any other deploy. Meanwhile, requests are retried during an API outage.

    Raises StateError, ApiError.

    A database and a new application have no lock, because only commands with the cluster's lock can change them.
    """
    with retry_through_outages(say, app.namespace):
        has_lock = app.image and _find_object(app, client, "deployments", app.name)
        with _hold_lock(app, client, say) if has_lock else nullcontext():
            yield


@contextmanager
def _hold_lock(app: Application, client: Client, say: Say) -> Iterator[None]:
    token, ended = secrets.token_hex(8), threading.Event()

    def renew() -> None:
        with allow_after_interrupt():
            while not ended.wait(LOCK_SECONDS / _RENEWALS):
                with suppress(SlothError):  # the deploy notices a lost lock before its next step
                    _update_with_retry(app, client, lambda journal: replace(journal, renewals=journal.renewals + 1), token)

    _acquire_lock(app, client, token, say)
    held = _HELD.set(token)
    renewing = threading.Thread(target=renew, name="application lock", daemon=True)
    renewing.start()
    try:
        yield
    finally:
        ended.set()
        _HELD.reset(held)
        renewing.join()
        # The lock expires anyway, so its release does not delay an error or Ctrl-C.
        with (
            allow_after_interrupt(),
            suppress(SlothError),
            retry_through_outages(say, app.namespace, seconds=0 if sys.exception() else LOCK_SECONDS),
        ):
            _update_with_retry(app, client, lambda journal: replace(journal, holder=""), token)


def _acquire_lock(app: Application, client: Client, token: str, say: Say) -> None:
    def read_timer() -> float:
        return time.monotonic() - count_outage_seconds()  # the holder cannot renew the lock during an outage

    start = changed = read_timer()
    seen = ("", 0)

    def take(journal: Journal) -> Journal:
        is_abandoned = (journal.holder, journal.renewals) == seen and read_timer() - changed > LOCK_SECONDS
        return replace(journal, holder=token) if is_abandoned or not journal.holder else journal

    while (journal := _update_with_retry(app, client, take, "")).holder != token:
        if not seen[0]:
            say(Activity(f"waiting for another deploy of {app.name}"))
        elif (journal.holder, journal.renewals) != seen and read_timer() - start > app.step_seconds:
            raise StateError("state/locked", f"{app.name} is locked by another deploy", hint="sloth app")
        if (journal.holder, journal.renewals) != seen:
            seen, changed = (journal.holder, journal.renewals), read_timer()
        time.sleep(0.5)
