"""Adds details and hints from a run's context to the errors that end the run."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from sloth.add_options_to_hints import add_cluster_option, has_plain_up, replace_plain_up
from sloth.backup.state_entries import has_backups, is_unchecked_import
from sloth.clouds.resolve_firewall_sources import add_firewall_hint
from sloth.errors import ManyErrors, SlothError, flat
from sloth.model.command_preconditions import CHANGING_NODES
from sloth.model.lost_node_hints import REFRESH
from sloth.model.mask_guessable_secrets import has_guessable_secret
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.phases.machines.remove_first_advice import advise_removing_first
from sloth.phases.unfinished_operations import find_blocker
from sloth.runtime.allow_own_ip_in_firewall import explain_address_change, is_access_unconfirmed
from sloth.runtime.report_missing_requirements import append_missing_requirements
from sloth.runtime.run_context_protocol import OpenRun

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.terminal.plain_json_and_log_output import LogFile

_NOT_RUNNING = ("kubernetes/no-server", "kube/no-way", "usage/no-node", "usage/not-running")  # errors of a stopped cluster


_log = logging.getLogger(__name__)


@contextmanager
def enrich_errors_on_failure(context: OpenRun, log: LogFile | None) -> Iterator[None]:
    try:
        yield
    except (Exception, KeyboardInterrupt) as error:
        enrich_errors(error, context, log)
        raise


def enrich_errors(error: BaseException, context: OpenRun, log: LogFile | None) -> None:
    """Add details and hints from the run's context to the errors that end a run, and log unexpected exceptions."""
    if not isinstance(error, (SlothError, ManyErrors)):
        _log.error("%s ended with %s", context.adapters.verb, type(error).__name__, exc_info=error)
    for each in flat([error]):
        add_firewall_hint(each, context.record)
    explain_address_change(flat([error]), context.loaded.spec, context.record, is_unconfirmed=is_access_unconfirmed(context))
    for each in flat([error]):
        _enrich_error(each, context)
        if has_guessable_secret():  # the member gets no evidence
            _log.info("%s: %s\n%s", each.code, each.summary, each.detail)
    error.log_path = str(log.path) if log and not log.trouble else ""  # type: ignore[attr-defined]


def _enrich_error(error: SlothError, context: OpenRun) -> None:
    """Adjust one error's summary, detail and hint with information from the run's context."""
    if context.command.lifecycle == "creates":
        advise_removing_first(error, context.loaded.spec, context.record)
    if error.code in _NOT_RUNNING and context.is_switched_off():
        error.detail, error.hint = f"{context.record.cluster} is stopped", "sloth start"
    if error.code in (*_NOT_RUNNING, "usage/unknown-node", "backup/none") and _is_awaiting_first_up(error, context):
        error.summary, error.detail, error.hint = f"{context.record.cluster} is not created yet", "", "sloth up"
    if has_plain_up(error.hint):  # no advice while the gate would refuse it
        with suppress(SlothError):  # the state may be what has failed
            blocker = find_blocker(context.loaded.spec, context.adapters.state.load() or context.record, CHANGING_NODES)
            if blocker:
                error.hint = replace_plain_up(error.hint, blocker.error.hint)
    if error.code == "connect/host-key-mismatch" and (line := _locate_host_key(error.where, context.loaded)):
        error.detail += f"\nthe expected key is the `hostKey` at {line}"
    if context.command.lifecycle not in ("restores", "deletes"):  # the user has chosen these, and their hints continue them
        _advise_refresh(error, context.record)
    append_missing_requirements(error, context)
    error.hint = add_cluster_option(error.hint, context.record.cluster)


def _locate_host_key(node: str, loaded: Loaded) -> str:
    """Return file and line of a host's `hostKey`; "" if the spec's files have none."""
    for pool_index, pool in enumerate(loaded.spec.pools):
        for index, host in enumerate(pool.hosts):
            path = ("spec", "pools", pool_index, "hosts", index, "hostKey")
            if f"{pool.name}-{host.name}" == node and loaded.is_written(path):
                return str(loaded.origins[path])
    return ""


def _is_awaiting_first_up(error: SlothError, context: OpenRun) -> bool:
    """Whether the cluster is not created, and neither this run nor a backup is about to change that."""
    if context.record.is_created or context.command.is_preview or context.command.lifecycle == "restores":
        return False
    if error.code == "backup/none":
        return error.hint == "sloth backup create" and not error.detail  # else there are backups, of a lost cluster
    return not context.command.reconciles_cluster or error.code == "usage/unknown-node"


def _advise_refresh(error: SlothError, record: Record) -> None:
    """Suggest a state refresh after a failed login, because the node may just be newer than the record."""
    is_created = bool(record.node(error.where).host_keys)
    if error.code == "connect/host-key-mismatch" and error.hint != REFRESH and (is_created or is_unchecked_import(record)):
        error.detail = "\n".join([error.detail, error.hint, "the state may be older than the node"]).strip()
        error.hint = REFRESH
    if error.code == "connect/auth-refused" and is_created and has_backups(record):
        error.detail = f"{error.detail}\nif another computer has rotated the key, a later backup has it: {REFRESH}".strip()


def hide_failure(event: Event) -> Event:
    """Hide failures from views; the log contains them."""
    if event.ok or event.kind not in ("phase-finished", "script-finished"):
        return event
    return replace(event, kind="phase-skipped" if event.kind == "phase-finished" else event.kind, ok=True)
