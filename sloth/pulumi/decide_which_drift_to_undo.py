"""Decides which differences between a stack and its cloud are undone, and which are kept. All functions are pure.

A property differs either because the program declares a new value, or because somebody changed the property at the cloud. The
second case is called drift.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.model.cloud_drift import Marks
from sloth.pulumi.property_ownership import DERIVED_TAGS, Kept, Path, PropertyDiff, examine_property, remove_kept_from_inputs
from sloth.pulumi.translate_progress_events import UNKNOWN, Change, Report, ResourceReading, contains_secret

TAGS = ("tags", "labels")
_ALL_TAGS = DERIVED_TAGS | frozenset(TAGS)
_IDENTITY = _ALL_TAGS | {"name", "label"}  # by which sloth finds its resources; no cloud restarts a server for them


@dataclass(frozen=True, kw_only=True)
class Policy:
    """The rules that decide which drift may be restored in one stack."""

    marks: Mapping[str, Marks] = field(default_factory=dict)  # by logical name
    protected: Collection[str] = ()  # logical names of servers and data volumes
    attaching: Collection[str] = ()  # properties by which they are attached, which needs no restart
    sealed: Collection[str] = ()  # their properties that the state must not learn
    fluid: Collection[str] | None = None  # tokens of resources that may be replaced; None: the caller judges replacements
    taken: Collection[str] = ()  # logical names of volumes that somebody has taken for another use
    resent: Collection[str] = ()  # as in DriftRules

    def get_marks(self, name: str) -> Marks:
        return self.marks.get(name, Marks())

    def may_restore(self, name: str, key: str) -> bool:
        """Return whether updating the property is known to be harmless. Any other update might restart a server."""
        marks = self.get_marks(name)
        is_harmless = key in {*_IDENTITY, *self.attaching, *_get_top_level_keys([*marks.needed, *marks.shared])}
        return name not in self.protected or (is_harmless and key not in self.sealed)


@dataclass
class ToleratedDrift:
    """The differences between a stack and its cloud that are not restored, by logical name."""

    ignored: dict[str, set[str]] = field(default_factory=dict)  # paths that the program must ignore
    reported: dict[str, set[str]] = field(default_factory=dict)  # those of them that are drift: sloth's, but not restored
    kept: dict[str, list[Kept]] = field(default_factory=dict)  # what is not sloth's

    def covers(self, change: Change) -> bool:
        """Return whether all the properties that `change` affects are ignored."""
        properties = changed_properties(change)
        return bool(properties) and properties <= self.ignored.get(change.name, set())

    def __bool__(self) -> bool:
        return bool(self.ignored or self.kept)


@dataclass
class StateUpdate:
    """The cloud values that must be written to Pulumi's state before Pulumi can restore any drift."""

    refresh: list[str] = field(default_factory=list)  # URNs that the engine reads again
    patch: dict[str, dict[str, Any]] = field(default_factory=dict)  # URN -> single properties with the cloud's values


def changed_properties(change: Change) -> set[str]:
    """Return the top-level properties that differ."""
    return _get_top_level_keys((*change.causes, *change.diffs))


def drifted_properties(change: Change, reading: ResourceReading) -> set[str]:
    """Return the properties that differ from the cloud although the program's declaration has not changed."""
    return {key for key in changed_properties(change) if reading.declared.get(key) == reading.stored.get(key)}


def find_tolerated_drift(report: Report, policy: Policy) -> ToleratedDrift:
    """Find the differences that are not undone: values that sloth does not own, and values that are unsafe to restore.

    Restoring a value is unsafe if that could restart or replace a resource.
    """
    tolerated = ToleratedDrift()
    for urn, change in report.changes.items():
        reading = report.readings.get(urn)
        if reading is None or change.action not in ("update", "replace"):
            continue
        findings = _examine_change(change, reading, policy)
        unsafe = _find_unsafe_to_restore(change, findings, policy)
        kept = _list_kept_values(change.name, findings, unsafe, policy)
        ignored = unsafe | {key for key, finding in findings.items() if finding.is_settled}
        if changed_properties(change) - ignored <= DERIVED_TAGS and ignored & _ALL_TAGS:
            ignored |= changed_properties(change)
        else:
            ignored -= _ALL_TAGS - unsafe  # beside another change, plugins compute their derived tags from what is declared
        paths = [item.path for item in kept if item.is_ignored and item.path[0] not in ignored]
        ignored |= {_format_property_path(path) for path in paths if _has_block(reading.stored, path[:-1])}
        if ignored:
            tolerated.ignored[change.name] = ignored
        if kept:
            tolerated.kept[change.name] = kept
        if reported := {key for key in unsafe if findings[key].is_declared}:
            tolerated.reported[change.name] = reported
        if change.name in policy.taken:
            tolerated.ignored[change.name] = changed_properties(change)
    return tolerated


def find_imported_additions(change: Change, reading: ResourceReading, marks: Mapping[str, Marks]) -> list[Kept]:
    """Find the values that were set outside sloth on an imported resource, whose import stored all its values as inputs."""
    findings = _examine_change(change, replace(reading, stored={}), Policy(marks=marks))
    return [item for finding in findings.values() for item in finding.kept]


def treat_import_diffs_as_drift(change: Change, reading: ResourceReading, policy: Policy, ordered: Collection[str]) -> list[Kept]:
    """Treat the differences of an imported server as drift, and return the values to correct in its stored inputs.

    An import stores the cloud's values as sloth's, so an owner's change looks like an edit of the spec, which may restart the
    server. Tags and the `ordered` paths remain edits.
    """
    findings = _examine_change(change, replace(reading, stored=reading.declared), policy)
    replacing = _get_top_level_keys(change.causes) if change.action == "replace" else set()  # the guard refuses these
    risky = [key for key in findings if not policy.may_restore(change.name, key) and key not in {*policy.sealed, *replacing}]
    drifted = [item for key in risky for item in findings[key].drifted if UNKNOWN not in json.dumps(item.own)]
    presumed = [item for item in drifted if not item.is_tag and ".".join(item.path) not in ordered]
    reading.stored = remove_kept_from_inputs(reading.stored, presumed)
    return presumed


def _examine_change(change: Change, reading: ResourceReading, policy: Policy) -> dict[str, PropertyDiff]:
    marks = policy.get_marks(change.name)
    keys = sorted(changed_properties(change) - DERIVED_TAGS)
    return {key: examine_property(reading, key, marks, exact=change.name not in policy.protected) for key in keys}


def _find_unsafe_to_restore(change: Change, findings: Mapping[str, PropertyDiff], policy: Policy) -> set[str]:
    """Find sloth's own properties that were changed at the cloud, and whose restoration could disrupt something."""
    is_replaced = change.action == "replace" and policy.fluid is not None and change.token not in policy.fluid
    replacing = _get_top_level_keys(change.causes) if is_replaced else set()
    differing = {key for key, finding in findings.items() if not finding.is_settled}
    if change.name in policy.taken:
        return differing
    drifted = {key for key in differing if not findings[key].is_edited}
    return {key for key in drifted if key in replacing or not policy.may_restore(change.name, key)}


def _list_kept_values(name: str, findings: Mapping[str, PropertyDiff], unsafe: Collection[str], policy: Policy) -> list[Kept]:
    kept = []
    for key, finding in findings.items():
        if key in unsafe:
            continue
        kept += finding.kept
        if not policy.may_restore(name, key):  # a new tag of a system disk must not shrink that disk
            kept += [item for item in finding.drifted if len(item.path) == 2]
    return kept


def plan_state_update(report: Report, policy: Policy, tolerated: ToleratedDrift) -> StateUpdate:
    """Choose between a refresh and a patch of Pulumi's state for each resource that is deleted or about to change.

    A refresh stores everything that the cloud returns. For some resources, a refresh would put user data into the state, or make
    preserved external values look as if the program had declared them. Only individual properties of such resources are patched.
    """
    update = StateUpdate()
    for urn, reading in report.readings.items():
        change = report.changes.get(urn)
        is_partial = any(reading.name in names for names in (policy.protected, tolerated.ignored, tolerated.kept))
        if reading.live is None:
            update.refresh.append(urn)
        elif not reading.stale or (change and change.action == "delete"):
            continue
        elif reading.name in policy.taken:
            continue  # only its difference from the state shows that it is somebody else's now
        elif is_partial:
            if values := _choose_live_values(change, reading, policy, tolerated):
                update.patch[urn] = values
        # The spec may have followed a change at the cloud: without a refresh the engine would make it a second time.
        elif change or reading.declared != reading.stored:
            update.refresh.append(urn)
    return update


def _choose_live_values(
    change: Change | None, reading: ResourceReading, policy: Policy, tolerated: ToleratedDrift
) -> dict[str, Any]:
    """Choose the cloud values to write to Pulumi's state for a resource that is not refreshed."""
    live = reading.live or {}
    changed = changed_properties(change) if change else set()
    keys = {key for key in changed if policy.may_restore(reading.name, key)}
    if change:  # some plugins send the whole resource with each update
        keys |= {item.path[0] for item in tolerated.kept.get(reading.name, ())}
    # Where the spec has followed the cloud. Entries of lists have computed parts, which are no valid inputs.
    edited = {key for key, value in reading.declared.items() if value != reading.stored.get(key) and not isinstance(value, list)}
    keys |= (edited & set(live)) - changed
    if keys & _ALL_TAGS:
        keys |= DERIVED_TAGS & set(live)
    if reading.name in policy.protected:
        keys |= set(policy.resent) & set(live)
    keys -= {*policy.sealed, *tolerated.reported.get(reading.name, ())}
    return {key: live.get(key) for key in sorted(keys) if not key.startswith("__") and not contains_secret(live.get(key))}


def _has_block(inputs: Any, path: Path) -> bool:
    """Return whether `inputs` contains a block at `path`.

    Pulumi fails on an ignored path whose block the old inputs lack (pulumi/pulumi, properties_path.go, reset).
    """
    return isinstance(inputs, Mapping) and (not path or _has_block(inputs.get(path[0]), path[1:]))


def _format_property_path(path: Path) -> str:
    return path[0] + "".join(f".{step}" if step.isalnum() else f"[{json.dumps(step)}]" for step in path[1:])


def _get_top_level_keys(paths: Collection[str]) -> set[str]:
    return {re.split(r"[.\[]", path)[0] for path in paths}
