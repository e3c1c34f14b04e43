"""Finds and describes the separate resources that were added at a cloud outside sloth, which a stack refresh does not show."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from ipaddress import ip_address

from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cloud_drift import (
    ADDED,
    NOT_COMPARED,
    AddedEntry,
    AddedRule,
    Addition,
    CloudReader,
    DriftRules,
    LiveResource,
    LiveStack,
)
from sloth.pulumi.translate_progress_events import Change, Report


@dataclass
class ExternalAdditions:
    """The firewall rules and other resources that were added at a cloud outside sloth."""

    rules: list[AddedRule] = field(default_factory=list)  # `up` deletes these
    kept: list[Addition] = field(default_factory=list)
    unread: str = ""  # why the search is incomplete

    @classmethod
    def from_entries(cls, entries: Mapping[str, Sequence[AddedEntry]]) -> ExternalAdditions:
        """Create a result that contains the added list entries of existing resources."""
        return cls(kept=[entry for found in entries.values() for entry in found])

    @property
    def drift(self) -> list[Addition]:
        """The additions that `up` keeps although they contradict the spec."""
        return [item for item in self.kept if item.is_drift]

    @contextmanager
    def tolerate_lookup_errors(self) -> Iterator[None]:
        """Record a LookupError in `unread` instead of raising it, so that `up` can still repair other resources."""
        try:
            yield
        except LookupError as error:
            self.unread = self.unread or str(error)

    def changes(self) -> list[Change]:
        """Return the additions as changes for a plan."""
        changes = [Change(token=rule.token, name=rule.name, action="delete", causes=(ADDED,)) for rule in self.rules]
        changes += [Change(token=item.kind, name=item.name, action="keep", causes=(ADDED,)) for item in self.drift]
        if self.unread:
            changes.append(Change(token="Added", name="resources", action="keep", causes=(NOT_COMPARED,)))  # noqa: S106
        return changes

    def warnings(self) -> list[str]:
        """Return a warning for each contradicting addition that `up` keeps, and for an incomplete search."""
        texts = [f"{item.kind} {item.name} was {ADDED}, and stays; remove it there unless it is needed" for item in self.drift]
        if self.unread:
            texts.append(f"cannot tell what was {ADDED}: {self.unread}")
        return texts


def get_live_resources(report: Report) -> dict[str, LiveResource]:
    """Return the resources that a refresh has found at the cloud, by logical name."""
    return {
        reading.name: LiveResource(token=reading.token, id=reading.id, properties=reading.live)
        for reading in report.readings.values()
        if reading.live
    }


def find_added_entries(rules: DriftRules, resources: Mapping[str, LiveResource]) -> dict[str, list[AddedEntry]]:
    """Find the entries that were added outside sloth to the list properties of these resources, by logical name."""
    if rules.entries is None:
        return {}
    return {name: entries for name, resource in resources.items() if (entries := list(rules.entries(resource)))}


def find_added_attachments(rules: DriftRules, report: Report) -> list[Addition]:
    """Find the resources that were attached outside sloth.

    A resource that is about to be created counts as sloth's own, because an interrupted run may have attached it.
    """
    if rules.attached is None:
        return []
    creations = [change for change in report.changes.values() if change.action == "create"]
    planned = [LiveResource(token=change.token, id="", properties=change.inputs) for change in creations]
    return list(rules.attached([*get_live_resources(report).values(), *planned]))


def find_external_additions(rules: DriftRules, live: LiveStack, reader: CloudReader, *, has_network: bool) -> ExternalAdditions:
    """Find the entries, rules and resources that were added outside sloth to the resources of one stack."""
    added = ExternalAdditions.from_entries(find_added_entries(rules, live.resources))
    for find in (rules.added_rules if has_network else None, rules.additions):
        with added.tolerate_lookup_errors():
            for item in find(live, reader) if find else ():
                if isinstance(item, AddedRule):
                    added.rules.append(item)
                else:
                    added.kept.append(item)
    return added


def find_added_dns_records(rules: DriftRules, plan: NamePlan, reader: CloudReader) -> ExternalAdditions:
    """Find the unplanned addresses of a published DNS name.

    These records may be older than the cluster's ownership mark, so the mark does not prove who owns them.
    """
    added = ExternalAdditions()
    if rules.addresses:
        with added.tolerate_lookup_errors():
            others = set(map(_normalize_address, rules.addresses(plan, reader))) - set(map(_normalize_address, plan.targets))
            added.kept = [Addition("record", f"{plan.host} -> {address}") for address in sorted(others)]
    return added


def _normalize_address(address: str) -> str:
    try:
        return str(ip_address(address))
    except ValueError:
        return address
