"""Tracks the state of one object while an apply is planned."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from sloth.errors import UsageError
from sloth.kube.applying.apply_set_members import PART_OF, compute_apply_set_id
from sloth.kube.applying.drop_stale_union_defaults import use_live_alternatives, use_manifest_alternatives
from sloth.kube.applying.field_diff import Field, diff_objects, fingerprint_change, is_secret
from sloth.kube.applying.field_takeover import NOBODY, left
from sloth.kube.applying.parse_manifests import Manifest, strip_stored_metadata
from sloth.kube.applying.plan_types import Action, ApplySet, Change, build_inventory_entry
from sloth.kube.convert_secret_string_data import fold_string_data, restore_string_data
from sloth.kube.refuse_masked_writes import refuse_masks
from sloth.kube.resource import Resource
from sloth.kube.wire import JSON, Object, Request, dumps


@dataclass(slots=True)
class PlannedObject:
    """The state of one object while an apply is planned. `after`: the result of the dry run.

    `proved`: the object is known to be unchanged without a request. `untried`: the object is new and is created without a dry
    run. `going`: the manager entries whose fields are taken over. `stays`: the fields that are not in the manifest and were set
    by the `holders`, which are manual tools.
    """

    manifest: Manifest
    resource: Resource | None
    item: Object
    live: Object | None = None
    after: Object | None = None
    proved: bool = False
    untried: bool = False
    why: tuple[str, ...] = ()
    going: Sequence[Object] = field(default_factory=list)
    stays: tuple[Field, ...] = ()
    holders: tuple[str, ...] = ()
    recreated: Object | None = None

    @property
    def namespace(self) -> str:
        """The object's namespace; empty for cluster-scoped kinds."""
        return str(self.item["metadata"].get("namespace", "")) if self.resource and self.resource.namespaced else ""

    @property
    def switches(self) -> bool:
        """Whether the manifest replaces a default alternative that conflicts with the manifest, such as `rollingUpdate`."""
        return any(each.get("manager") == NOBODY for each in self.going)

    @property
    def sent(self) -> Object:
        """The object as it is applied and stored in plans and the history. `stringData` and `data` conflict differently."""
        return restore_string_data(self.item, self.manifest.object)

    @property
    def trial(self) -> Object:
        """The object that the dry run applies."""
        return use_live_alternatives(self.live, self.item) if self.live and self.switches else self.sent

    def simulate_takeover(self, live: Object, result: Object) -> Object:
        """Return the dry run's result as it would be if the fields had been taken over first."""
        item = left(live, result, self.going)
        return use_manifest_alternatives(item, live, self.item) if self.switches else item

    def change(self) -> Change:
        """Return the planned change for the object."""
        live, after, where = self.live, self.after, self.manifest.where
        entry = build_inventory_entry(self.item, live)
        if self.proved:
            mark = fingerprint_change(live, live) if live else ""
            return Change("same", entry, where=where, object=self.sent, settled=True, mark=mark, result=live, live=live)
        fields = diff_objects(live, after or self.item)
        if self.why:
            # The server's defaults would seem to go. The keys of a Secret really do.
            mentioned = tuple(row for row in fields if row.after or (is_secret(self.item) and row.path.startswith("data.")))
            mark = fingerprint_change(live, self.item)
            result = self.recreated or self.item
            return Change(
                "recreate", entry, mentioned, where, object=self.sent, why=self.why, mark=mark, result=result, live=live
            )
        if after is None:  # without a dry run, the server's defaults would seem to go
            fields = tuple(each for each in fields if each.after)
        action: Action = "create" if live is None else "change" if fields else "same"
        settled = (
            action == "same" and after is not None and not self.going and _list_field_owners(live) == _list_field_owners(after)
        )
        mark = fingerprint_change(live, after or self.item) if live else ""
        return Change(
            action,
            entry,
            fields if live else _list_new_keys(self.item),
            where,
            after is None and not self.untried,
            self.sent,
            settled,
            mark=mark,
            handover=bool(self.going),
            stays=self.stays,
            holders=self.holders,
            result=after or live,
            live=live,
        )

    def check_masks(self) -> None:
        """Raise UsageError if a mask would be stored. A recreated object has no old values, so it is checked as a new one."""
        kind = self.resource.full_name if self.resource else self.item["kind"]
        refuse_masks(kind, self.manifest.name, self.item, None if self.why else self.live, self.manifest.where)

    def store_recreation_result(self, created: Object) -> None:
        """Store the result of the dry-run creation: the object as it would be after a recreation, with its defaults."""
        self.recreated = {**created, "metadata": self.item["metadata"]}


def _list_new_keys(item: Object) -> tuple[Field, ...]:
    if not is_secret(item):
        return ()
    return tuple(row for row in diff_objects(None, item) if row.path.startswith("data."))


def _list_field_owners(item: Object | None) -> list[Object]:
    """Return the object's `managedFields` in a stable order and without the timestamps, by which the server sorts them."""
    listed = ((item or {}).get("metadata") or {}).get("managedFields") or []
    found = [{key: value for key, value in each.items() if key != "time"} for each in listed]
    return sorted(found, key=lambda each: [str(each.get(key)) for key in ("manager", "operation", "subresource", "apiVersion")])


def read_crd_kind(spec: Object) -> tuple[tuple[str, str], bool]:
    """Return the group and kind that a CustomResourceDefinition's spec defines, and whether the kind is namespaced."""
    kind = str((spec.get("names") or {}).get("kind", ""))
    return (str(spec.get("group", "")), kind), spec.get("scope") == "Namespaced"


def get_group_and_kind(each: Manifest) -> tuple[str, str]:
    """API group and kind of a manifest."""
    return each.object["apiVersion"].rpartition("/")[0], each.object["kind"]


def build_object_to_apply(each: Manifest, default: str, namespaced: bool, chosen: ApplySet | None) -> Object:
    """The object as it is sent: with its namespace, and the label of its set."""
    meta = dict(each.object["metadata"])
    if namespaced:
        meta["namespace"] = each.namespace or default
    else:  # the server ignores it; with it, the object would not be found among the members, and be pruned
        meta.pop("namespace", None)
    if chosen:
        meta["labels"] = {**(meta.get("labels") or {}), PART_OF: compute_apply_set_id(chosen.name, chosen.namespace)}
    return fold_string_data({**each.object, "metadata": meta})


def refuse_duplicates(works: Sequence[PlannedObject]) -> None:
    """Raise UsageError if two manifests are one object once the namespace is filled in."""
    seen: dict[tuple[str, ...], Manifest] = {}
    for work in works:
        each = work.manifest
        namespace = work.namespace if work.resource else work.item["metadata"].get("namespace", "")
        before = seen.setdefault((*get_group_and_kind(each), namespace, each.name), each)
        if before is not each:
            summary = f"{each.object['kind']} {each.name} is there twice: also in {before.where}"
            raise UsageError("kube/no-object", summary, where=each.where, hint="remove one of them")


def build_recreation_dry_run(work: PlannedObject, manager: str) -> Request:
    """Build a dry-run request that creates the object under a generated name."""
    assert work.resource  # noqa: S101  it was asked about already
    meta = {key: value for key, value in strip_stored_metadata(work.item)["metadata"].items() if key != "name"}
    twin = {**work.item, "metadata": {**meta, "generateName": f"{work.manifest.name[:40]}-"}}
    query = (("fieldManager", manager), ("fieldValidation", "Strict"), ("dryRun", "All"))
    what = work.resource.words("recreate", work.namespace, work.manifest.name)
    return Request("POST", work.resource.path(work.namespace), query, {"Content-Type": JSON}, dumps(twin), what)
