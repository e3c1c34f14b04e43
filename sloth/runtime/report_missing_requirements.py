"""Lets `up` and `plan` report all missing requirements of this computer at once, and offer to fetch them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from sloth import registry
from sloth.add_options_to_hints import add_selection_options
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import SlothError
from sloth.model.maintenance_settings import get_local_node_name
from sloth.runtime.confirmation import can_ask
from sloth.runtime.create_provider_adapter import MISSING_REQUIREMENT_CODES
from sloth.runtime.find_version_lock_file import LOCK, lock_path
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.machines_from_state import has_recorded_machines
from sloth.runtime.resolve_spec_secrets import read_references
from sloth.runtime.run_context_protocol import OpenRun

if TYPE_CHECKING:
    from sloth.runtime.check_local_requirements import Requirement

_ALSO = "also missing:"


def ensure_cloud_requirements(context: OpenRun) -> None:
    """Offer to fetch what the run's clouds need, then raise the error of the first requirement that is still missing."""
    clouds = _list_needed_clouds(context) if _is_applying_spec(context) else []
    missing = _list_missing(context, clouds)
    if any(each.fetch for each in missing) and can_ask(context.options) and context.options.user.is_terminal_only:
        _offer_fetch(context, missing)
        missing = _list_missing(context, clouds)
    if missing and missing[0].error:
        read_references(context.loaded, context.command)  # scripts know a missing secret by its exit code
        raise missing[0].error


def append_missing_requirements(error: SlothError, context: OpenRun) -> None:
    """If `error` reports one missing requirement, add all other missing requirements to its detail."""
    is_about_missing = error.code.startswith(
        (*MISSING_REQUIREMENT_CODES, "dns/not-installed", "state/no-obstore", "state/no-boto3")
    )
    if not is_about_missing or not _is_applying_spec(context) or _ALSO in error.detail:
        return
    from sloth.runtime.check_local_requirements import FIX_COMMAND, check_spec_requirements

    missing = _list_missing(context, _list_clouds(context))
    if not any(each.error and each.error.summary == error.summary for each in missing):
        missing = _list_missing(context, _list_needed_clouds(context))
    missing += check_spec_requirements(context.loaded, missing)
    lines: dict[str, str] = {}
    for each in missing:
        if each.error and each.error.summary == error.summary and each.fetch:
            error.hint = FIX_COMMAND
    for each in missing:
        if each.error and each.error.summary != error.summary:
            hint = FIX_COMMAND if each.fetch else each.error.hint
            advice = "" if hint == error.hint else f": {add_selection_options(hint, context.options)}"
            lines.setdefault(each.error.summary, f"- {each.error.summary}{advice}")
    if lines:
        error.detail = "\n".join([error.detail, _ALSO, *lines.values()]).strip()


def _is_applying_spec(context: OpenRun) -> bool:
    return context.command.lifecycle == "creates" and not get_local_node_name()


def _list_clouds(context: OpenRun) -> list[Cloud]:
    names = dict.fromkeys(pool.provider for pool in context.loaded.spec.pools)
    return [plugin for plugin in map(registry.provider, names) if isinstance(plugin, Cloud)]


def _list_needed_clouds(context: OpenRun) -> list[Cloud]:
    """List the clouds that have no recorded machines.

    For other clouds the record suffices, as for a colleague without a token.
    """
    return [cloud for cloud in _list_clouds(context) if not has_recorded_machines(context.record, cloud.name)]


def _list_missing(context: OpenRun, clouds: Sequence[Cloud]) -> list[Requirement]:
    if not clouds:
        return []
    from sloth.runtime.check_local_requirements import check_logins, check_programs

    loaded = context.loaded
    locks = [path for path in (data_root(context.options) / LOCK, lock_path(loaded)) if path]
    return [each for each in (*check_programs(clouds, locks, loaded.spec.network), *check_logins(clouds, loaded)) if each.error]


def _offer_fetch(context: OpenRun, of_clouds: Sequence[Requirement]) -> None:
    from sloth.runtime.check_local_requirements import check_spec_requirements

    user = context.options.user
    missing = [*of_clouds, *check_spec_requirements(context.loaded, of_clouds)]
    lines = ["This computer lacks what the cluster needs. sloth can:"]
    lines += [f"+ {each.fix}: {each.command}" if each.command else f"+ {each.fix}" for each in missing if each.fetch]
    if left := dict.fromkeys(f"- {each.error.summary}" for each in missing if each.error and not each.fetch):
        lines += ["Left for you:", *left]
    if user.ask("\n".join([*lines, "Fetch now?"])):
        for each in missing:
            if each.fetch:
                user.notify(f"fetching the {each.title}")
                each.fetch(user.notify)
