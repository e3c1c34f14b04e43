"""Asks the user on a terminal instead of demanding a flag that overrides a refusal (docs/reference/consent.md).

A check that can simply continue calls `ask_waiver`, and a yes lifts only that refusal. If the flag affects the whole run, the
refusal carries a `waiver`, and `run_with_waivers` restarts the command. Checks against corruption do neither.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sloth.errors import SlothError
from sloth.model import shared_cli_flag_names
from sloth.model.common_command_options import Options, Outcome
from sloth.model.secret import mask
from sloth.model.user_interaction import AcceptingUser

if TYPE_CHECKING:
    from sloth.model.overridable_refusal import Waiver

_WITHOUT_QUESTIONS = (shared_cli_flag_names.YES[0], shared_cli_flag_names.DRY_RUN[0], "--unattended")


def can_waive(options: Options, flag: str) -> bool:
    """Return whether a person would be asked in the place of this flag."""
    return flag in options.askable_flags and not isinstance(options.user, AcceptingUser)


def ask_waiver(options: Options, waiver: Waiver) -> bool:
    """Ask whether the user accepts the waiver. Return False if no user can be asked."""
    if not can_waive(options, waiver.flag):
        return False
    text = mask(waiver.text).rstrip()
    if waiver.name:
        return options.user.ask_text(f"{text}\nType {waiver.name} to accept this loss:") == waiver.name
    return options.user.ask(text)


def run_with_waivers(
    work: Callable[..., Outcome], options: Options, values: Mapping[str, Any], parameters: Mapping[str, str]
) -> Outcome:
    """Return `work(options, **values)`, and repeat the call with each flag that the user grants.

    `parameters` maps flags to the keys of `values`.
    """
    given = {flag for flag, name in parameters.items() if values.get(name) is True}
    if given.isdisjoint(_WITHOUT_QUESTIONS) and _is_interactive(options):
        options = replace(options, askable_flags=frozenset(parameters) - given)
    while True:
        try:
            return work(options, **values)
        except SlothError as error:
            waiver = error.waiver
            if waiver is None or not ask_waiver(options, waiver):
                raise
        values = {**values, parameters[waiver.flag]: True}
        shown = options.shown_losses if waiver.shown_losses is None else waiver.shown_losses
        options = replace(options, askable_flags=options.askable_flags - {waiver.flag}, shown_losses=shown)
        options.user.remember_yes(waiver.covers)


def _is_interactive(options: Options) -> bool:
    is_for_program = "json" in (options.output, options.log_format) or options.shown_losses is not None
    return not is_for_program and options.user.is_terminal_only
