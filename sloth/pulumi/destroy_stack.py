"""Destroys a stack in which some resources were already deleted, either by hand or by a run that was killed."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from sloth.errors import ConfigError, MachinesError
from sloth.pulumi.error_translation import classify_error_text
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.translate_progress_events import get_logical_name


def destroy_remaining(stack: PulumiStack, only: Collection[str] | None = None) -> None:
    """Delete all resources of the stack, or only the URNs in `only` and their dependents. Raises SlothError.

    Many plugins fail on a resource that is already deleted. Such resources are removed from Pulumi's state, and the deletion is
    retried.
    """
    forgotten: set[tuple[str, str]] = set()
    while True:
        try:
            if only is None:
                stack.destroy()
            elif urns := [resource["urn"] for resource in stack.resources() if resource["urn"] in only]:
                stack.destroy(urns)
            return
        except (ConfigError, MachinesError) as error:
            # Without a failed resource, the engine itself has ended.
            doubtful = error.code in ("cloud/not-found", "cloud/failed") and stack.failure.failed
            gone = _find_already_deleted(stack) - forgotten if doubtful else set()
            if not gone:
                raise
        stack.spare(gone)
        forgotten |= gone


def _find_already_deleted(stack: PulumiStack) -> set[tuple[str, str]]:
    """Return the type token and ID of each resource that the failed deletion or a refresh did not find.

    Both results are checked, because some plugins crash during the deletion and some during the refresh.
    """
    faults = {name: classify_error_text(text, stack.engine.faults) for name, text in stack.failure.failed.items()}
    names = {name for name, fault in faults.items() if fault and fault.kind == "not-found"}
    with suppress(ConfigError, MachinesError):
        readings = stack.preview(lambda: None, refresh=True).readings.values()
        names |= {reading.name for reading in readings if reading.live is None}
    return {(resource["type"], resource["id"]) for resource in stack.resources() if get_logical_name(resource["urn"]) in names}
