"""Decides which differences between a stack and its cloud are restored, and which stay. Pure functions.

A property differs either because the program asks for something new, or because somebody changed it at the cloud: drift.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from sloth.pulumi.events import Change, Reading, Report, contains_secret

TAGS = ("tags", "labels")
DERIVED_TAGS = frozenset({"tagsAll", "allTags", "effectiveLabels", "pulumiLabels"})  # plugins compute these from TAGS
_PROTECTIONS = ("deleteProtection", "deletionProtection", "enableDeletionProtection")
_ALL_TAGS = DERIVED_TAGS | frozenset(TAGS)


@dataclass(frozen=True, kw_only=True)
class Policy:
    """What may be done about drift in one stack."""

    protected: Collection[str]  # logical names of servers and data volumes
    restored: Collection[str]  # those of their properties that are restored
    fluid: Collection[str]  # tokens of resources that may be replaced
    taken: Collection[str] = ()  # logical names of volumes that somebody has taken for another use
    resent: Collection[str] = ()  # as in DriftRules


@dataclass
class Tolerated:
    """Differences that stay, by logical name."""

    ignored: dict[str, set[str]] = field(default_factory=dict)  # properties that the program must ignore
    reported: dict[str, set[str]] = field(default_factory=dict)  # those of them that the user is told about
    tags: dict[str, dict[str, Any]] = field(default_factory=dict)  # property -> tags of others, for resources that change

    def covers(self, change: Change) -> bool:
        """Whether nothing remains of a change."""
        properties = changed_properties(change)
        return bool(properties) and properties <= self.ignored.get(change.name, set())


@dataclass
class StateUpdate:
    """What the state must learn before the engine can restore anything."""

    refresh: list[str] = field(default_factory=list)  # URNs that the engine reads again
    patch: dict[str, dict[str, Any]] = field(default_factory=dict)  # URN -> single properties with the cloud's values


def changed_properties(change: Change) -> set[str]:
    """Return the top-level properties that differ."""
    return _roots((*change.causes, *change.diffs))


def drifted_properties(change: Change, reading: Reading) -> set[str]:
    """Return the properties that differ although the program declares what it declared before."""
    return {key for key in changed_properties(change) if reading.declared.get(key) == reading.stored.get(key)}


def find_tolerated(report: Report, policy: Policy) -> Tolerated:
    """Find the drift that is not restored: tags of others, and whatever could restart or replace something."""
    tolerated = Tolerated()
    for urn, change in report.changes.items():
        reading = report.readings.get(urn)
        if reading is None or change.action not in ("update", "replace"):
            continue
        drifted = drifted_properties(change, reading)
        declared = _declared(reading)  # the spec has no opinion on the others, such as a server's backups
        ignored = _unsafe(change, drifted, declared, policy)
        if ignored & declared:
            tolerated.reported[change.name] = ignored & declared
        ignored |= added_protections(reading)
        if foreign := foreign_tags(reading):
            remaining = changed_properties(change) - ignored
            if remaining <= (drifted & _ALL_TAGS) and not _lacks_tags(reading):
                ignored |= remaining
            else:
                tolerated.tags[change.name] = foreign
        if ignored:
            tolerated.ignored[change.name] = ignored
    return tolerated


def added_protections(reading: Reading) -> set[str]:
    """Return the protections against deletion that somebody has switched on, and on which the program has no opinion."""
    return {key for key in _PROTECTIONS if (reading.live or {}).get(key) is True} - _declared(reading)


def _declared(reading: Reading) -> set[str]:
    """Return the properties that the program sets. Plugins list the defaults that they have filled in."""
    return set(reading.declared) - set(reading.declared.get("__defaults") or ())


def _unsafe(change: Change, drifted: set[str], declared: set[str], policy: Policy) -> set[str]:
    if change.name in policy.taken:
        return changed_properties(change)
    unsafe: set[str] = set()
    if change.action == "replace" and change.token not in policy.fluid:
        unsafe |= drifted & _roots(change.causes)
    if change.name in policy.protected:
        unsafe |= drifted - _ALL_TAGS - declared.intersection(policy.restored)
    return unsafe


def plan_state_update(report: Report, policy: Policy, tolerated: Tolerated) -> StateUpdate:
    """Choose how the state learns of each resource that is deleted or about to change.

    A refresh stores all that the cloud returns. That would put user-data into the state, and make tolerated drift look like
    something that the program once declared. Such resources get single properties instead.
    """
    update = StateUpdate()
    for urn, reading in report.readings.items():
        change = report.changes.get(urn)
        is_partial = reading.name in policy.protected or reading.name in tolerated.ignored
        if reading.live is None:
            update.refresh.append(urn)
        elif change is None:
            # The spec has followed a change at the cloud: without a refresh the engine would make it a second time.
            if reading.stale and reading.declared != reading.stored and not is_partial:
                update.refresh.append(urn)
        elif change.action == "delete" or not reading.stale:
            continue
        elif not is_partial:
            update.refresh.append(urn)
        elif values := _live_values(change, reading.live, policy):
            update.patch[urn] = values
    for urn, reading in report.readings.items():
        if values := _resent_values(reading, policy):
            update.patch.setdefault(urn, {}).update(values)
    return update


def _resent_values(reading: Reading, policy: Policy) -> dict[str, Any]:
    if not (reading.live and reading.stale and reading.name in policy.protected):
        return {}
    return {key: value for key, value in reading.live.items() if key in policy.resent and not contains_secret(value)}


def _live_values(change: Change, live: Mapping[str, Any], policy: Policy) -> dict[str, Any]:
    keys = changed_properties(change)
    if keys & _ALL_TAGS:
        keys |= DERIVED_TAGS & set(live)
    if change.name in policy.protected:
        keys &= _ALL_TAGS | set(policy.restored)
    return {key: live.get(key) for key in sorted(keys) if not contains_secret(live.get(key))}


def without_tags(tags: Any, others: Collection[str]) -> Any:
    """Remove tags from a mapping or a list of tags."""
    if isinstance(tags, Mapping):
        return {key: value for key, value in tags.items() if key not in others}
    return [tag for tag in tags or () if tag not in others]


def foreign_tags(reading: Reading) -> dict[str, Any]:
    """Return the tags that the program neither declares nor declared before, by property."""
    foreign = {}
    for key in TAGS:
        live = (reading.live or {}).get(key)
        own = ["__defaults", *(reading.stored.get(key) or ()), *(reading.declared.get(key) or ())]
        added = without_tags(live, own)
        if added and not contains_secret(live):
            foreign[key] = added
    return foreign


def _lacks_tags(reading: Reading) -> bool:
    live = reading.live or {}
    return any(tag not in _tag_items(live.get(key)) for key in TAGS for tag in _tag_items(reading.declared.get(key)))


def _tag_items(tags: Any) -> list[Any]:
    if isinstance(tags, Mapping):
        return [item for item in tags.items() if item[0] != "__defaults"]  # the plugins' own bookkeeping
    return list(tags or ())


def _roots(paths: Collection[str]) -> set[str]:
    return {re.split(r"[.\[]", path)[0] for path in paths}
