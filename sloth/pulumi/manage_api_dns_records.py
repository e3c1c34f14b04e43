"""Manages the API's DNS name at a cloud, in a small separate stack that is created, changed and deleted with the cluster.

Records without the cluster's marker (`sloth.model.api_dns_record_types`) belong to somebody else and are never changed.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, replace

from sloth.contracts.cloud_plugin_base import Cloud
from sloth.errors import MachinesError
from sloth.model.api_dns_record_types import PARTS, Listed, NamePlan
from sloth.model.cloud_plugin_types import CLUSTER_TAG
from sloth.model.progress_event_types import Event
from sloth.pulumi import success_marker
from sloth.pulumi.build_stack_program import Adjustments, Ids, build_import_program, build_program_from_function
from sloth.pulumi.cloud_queries import query_cloud
from sloth.pulumi.compare_self_refreshing_stack import compare_refreshed_stack
from sloth.pulumi.delete_untracked_resources import import_and_destroy
from sloth.pulumi.destroy_stack import destroy_remaining
from sloth.pulumi.external_change_notices import report_newly_kept
from sloth.pulumi.find_externally_added_resources import ExternalAdditions
from sloth.pulumi.preserve_external_values import preserve_kept_values
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.success_marker import Note
from sloth.pulumi.translate_progress_events import Report
from sloth.pulumi.workspace import Engine


@dataclass(frozen=True, kw_only=True)
class ApiDnsRecords:
    """The DNS name of one cluster's API at one cloud."""

    cloud: Cloud
    engine: Engine

    @property
    def stack(self) -> PulumiStack:
        """The Pulumi stack that holds the DNS records."""
        return PulumiStack(self.engine, get_dns_stack_name(self.cloud.name), refreshes=True)

    def publish(self, wanted: NamePlan, before: NamePlan | None) -> bool:
        """Publish the DNS name, and return whether anything changed. `before` is the recorded name. Raises SlothError."""
        if not wanted.targets:
            raise MachinesError(
                "cloud/name-without-address",
                f"no address for {wanted.host} yet",
                where="spec.network.dns",
                hint="sloth up",
            )
        note = success_marker.read_success_marker(self.engine.work, self.stack.name)
        if note is not None and note.digest == _digest(wanted, self.cloud) and not self.differs(wanted, remember=True):
            return False
        success_marker.clear_success_marker(self.engine.work, self.stack.name)
        if before is not None and self._was_handed_over(before):
            if (before.host, before.zone) == (wanted.host, wanted.zone):
                raise self._build_name_taken_error(wanted, self._list_existing_records(wanted))
            self._abandon_records(before)
        elif before is not None and before.alias != wanted.alias:  # an address and another name cannot be at one name
            destroy_remaining(self.stack)
        changed = self._change(wanted, before)
        success_marker.write_success_marker(self.engine.work, self.stack.name, Note(digest=_digest(wanted, self.cloud)))
        return changed

    def differs(self, wanted: NamePlan, *, remember: bool = False) -> bool:
        """Return whether the DNS zone differs from the plan, without writing any state.

        With `remember`, kept external settings are not reported again. Raises SlothError.
        """
        report, others, listed = self._compare(wanted)
        report_newly_kept(self.stack, self.cloud.name, others.kept, ExternalAdditions(), remember=remember)
        return bool(report.changes) or any(record.part not in report.kept for record in listed)

    def _compare(self, wanted: NamePlan) -> tuple[Report, Adjustments, list[Listed]]:
        """Preview against the cloud, and list the records at the host name and the marker name in the same Pulumi run."""
        listed: list[Listed] = []

        def run() -> None:
            if self.cloud.lists_names():
                listed[:] = _select_relevant_records(wanted, self.cloud.listed(wanted))
            self.cloud.records(wanted)

        report, others = compare_refreshed_stack(self.stack, run, self.cloud.drift_rules())
        return report, others, listed

    def withdraw(self, known: NamePlan) -> None:
        """Delete the name, including records that have the marker but are not in the state. Raises SlothError."""
        success_marker.clear_success_marker(self.engine.work, self.stack.name)
        if self._was_handed_over(known):
            self._abandon_records(known)
            return
        destroy_remaining(self.stack)
        self.stack.remove()
        self._delete_untracked(
            self.stack, [each for each in _select_owned_records(known, self._list_existing_records(known)) if each.id]
        )

    def _was_handed_over(self, known: NamePlan) -> bool:
        """Return whether a published name now has another owner.

        If the cloud cannot list records, the records in Pulumi's state are read instead.
        """
        if self.cloud.lists_names():
            return _has_other_owner(known, self._list_existing_records(known))
        readings = self.stack.preview(lambda: None).readings.values()
        words = {reading.name: set(re.findall(r"[\w:=/.-]*\w", json.dumps(reading.live))) for reading in readings if reading.live}
        if marker := words.get(PARTS["TXT"]):
            return not known.owns({word for word in marker if word.startswith(f"{CLUSTER_TAG}=")})
        return any(record.isdisjoint(known.targets) for record in words.values())

    def _abandon_records(self, known: NamePlan) -> None:
        self.engine.emit(Event(kind="warning", title=f"{self.cloud.name}: {known.host} has another owner now, and was kept"))
        self.stack.remove(force=True)

    def _build_name_taken_error(self, wanted: NamePlan, others: list[Listed]) -> MachinesError:
        return MachinesError(
            "cloud/name-taken",
            f"{self.cloud.name}: {wanted.host} already has records of another owner, which were not changed",
            detail="\n".join(f"{record.name} {record.type} {', '.join(record.values)}" for record in others),
            where="spec.kubernetes.api.hostname",
            hint="delete these records, or choose another hostname",
        )

    def _change(self, wanted: NamePlan, before: NamePlan | None) -> bool:
        ids: Mapping[tuple[str, str], str] = {}
        deleted = False
        report, others, listed = self._compare(wanted)
        if self.cloud.lists_names():
            new = {change.name for change in report.changes.values() if change.action == "create"}
            known = report.kept | {change.name for change in report.changes.values()} - new
            # Where a record is named after its value, an edited one is listed under another name.
            values = [value for reading in report.readings.values() for value in (reading.live or {}).values()]
            known |= {record.part for record in listed if record.values and record.values[0] in values} - new
            earlier = before.targets if before and before.host == wanted.host else ()
            if _has_other_owner(replace(wanted, targets=(*wanted.targets, *earlier)), listed):
                known = set()  # whatever the state says
            ids = self._resolve_untracked_records(wanted, listed, known, new)
            deleted = any(record.part not in known | new for record in listed)
        if ids:
            self.engine.emit(Event(kind="note", title=f"{self.cloud.name}: importing the records of {wanted.host}"))
            self.stack.take_over(self.cloud, ids)
            _, others, _ = self._compare(wanted)
        report_newly_kept(self.stack, self.cloud.name, others.kept, ExternalAdditions(), remember=True)
        with preserve_kept_values(self.stack, others.kept):
            done = self.stack.up(build_program_from_function(lambda: self.cloud.records(wanted), None, others))
        self.stack.forget_pending()  # an `up` that refreshes does not report them
        return bool(ids or deleted or done.changes)

    def _resolve_untracked_records(self, wanted: NamePlan, listed: list[Listed], known: set[str], new: set[str]) -> Ids:
        """Handle the records that Pulumi's state lacks, and return the IDs to import.

        The records of an earlier run of this cluster are imported if needed, and otherwise deleted. Raises MachinesError for
        records of another owner.
        """
        marked = _select_owned_records(wanted, listed)
        strange = [record for record in listed if record.part not in known]
        mine = [record for record in strange if record in marked and record.id]
        if others := [each for each in strange if each not in mine]:
            raise self._build_name_taken_error(wanted, others)
        self._delete_untracked(
            PulumiStack(self.engine, f"{self.stack.name}-old"), [each for each in mine if each.part not in new]
        )
        return {(each.token, each.part): each.id for each in mine if each.part in new}

    def _delete_untracked(self, stack: PulumiStack, left: list[Listed]) -> None:
        """Delete the DNS records that Pulumi's state lacks, by importing the records into a stack and destroying the stack."""
        if left:
            ids = {(each.token, f"{each.part}-left"): each.id for each in left}
            import_and_destroy(stack, [ids], lambda batch: stack.up(build_import_program(batch)), stack.destroy)

    def _list_existing_records(self, plan: NamePlan) -> list[Listed]:
        """Return the records at the host name and the marker name, or nothing if the cloud cannot list records."""
        if not self.cloud.lists_names():
            return []
        return query_cloud(self.engine, lambda: _select_relevant_records(plan, self.cloud.listed(plan)))


def get_dns_stack_name(cloud: str) -> str:
    """Return the name of the cloud's DNS stack."""
    return f"{cloud}-dns"


def _select_relevant_records(plan: NamePlan, records: Iterable[Listed]) -> list[Listed]:
    return [
        record for record in records if record.type in PARTS and record.name in plan.names and _is_relevant_record(plan, record)
    ]


def _is_relevant_record(plan: NamePlan, each: Listed) -> bool:
    """Return whether a record matters: a non-TXT record at the host name, or a TXT record at the marker's name."""
    return (each.type == "TXT") is (each.name != plan.host)


def _select_owned_records(plan: NamePlan, listed: list[Listed]) -> list[Listed]:
    """Return all `listed` records if the ownership marker is the cluster's, and no records otherwise."""
    marks = {value for each in listed if each.type == "TXT" for value in each.values}
    return listed if plan.owns(marks) else []


def _has_other_owner(plan: NamePlan, listed: list[Listed]) -> bool:
    """Whether the marker is not the cluster's, or is missing at a name that points elsewhere."""
    if any(record.type == "TXT" for record in listed):
        return not _select_owned_records(plan, listed)
    targets = {target.lower() for target in plan.targets}
    return any(not record.values or not targets.issuperset(map(str.lower, record.values)) for record in listed)


def _digest(plan: NamePlan, cloud: Cloud) -> str:
    text = json.dumps([asdict(plan), cloud.sdk.module], sort_keys=True, default=dict)
    return hashlib.sha256(text.encode()).hexdigest()
