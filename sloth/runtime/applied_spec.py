"""Tracks the spec that was applied to the nodes: builds it for commands other than `up`, and records what a run has applied."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from sloth.addon_manager.select_and_order_addons import list_default_addons
from sloth.backup.defer_lowered_retention import with_previous_retention
from sloth.backup.state_entries import get_installed_schedule
from sloth.config.load import Loaded, load_recorded_spec
from sloth.model.common_command_options import Options
from sloth.model.kubernetes_version_rules import RUNTIMES
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.custom.save_values_for_autoscaler import collect_host_values
from sloth.phases.plan_node_changes import is_node_in_spec
from sloth.runtime.find_version_lock_file import spec_folder
from sloth.runtime.keep_lock_pins_in_state import collect_pins
from sloth.runtime.load_spec_and_state import load_selected_spec, peek_record

_PERMISSIONS = ("protect", "state", "selfHeal")  # they are for commands, and no node gets them
_MAINTENANCE_KEYS = ("maintenance", "notify", "selfHeal")  # only `up` installs what they need
_LABELS = ("labels", "taints", "schedulable")  # of pools
Document = Mapping[str, Any]


def find_applied_spec(options: Options) -> Loaded:
    """Return the applied spec, for a command that changes nodes but must not apply edits of the spec file. Raises SlothError."""
    loaded = load_selected_spec(options)
    record = peek_record(options, loaded.spec.name)
    return load_applied_spec(loaded, record) if record and record.founded else loaded


def find_spec_with_dropped_hosts(options: Options) -> Loaded:
    """Return the spec plus the hosts that were removed from it but are still nodes, for commands that inspect them.

    Raises SlothError.
    """
    loaded = load_selected_spec(options)
    has_hosts = any(pool.hosts for pool in loaded.spec.pools)
    record = peek_record(options, loaded.spec.name) if has_hosts else None
    if record is None or not record.document or all(is_node_in_spec(loaded.spec, lease) for lease in record.leases):
        return loaded
    dropped = {lease.name for lease in record.leases if not is_node_in_spec(loaded.spec, lease)}
    pools = {pool.name: pool for pool in loaded.spec.pools}
    for former in load_recorded_spec(record.document, spec_folder(loaded)).spec.pools:
        if hosts := [host for host in former.hosts if f"{former.name}-{host.name}" in dropped]:
            pool = pools.get(former.name, replace(former, hosts=(), count=0))
            pools[pool.name] = replace(pool, hosts=(*pool.hosts, *hosts), count=pool.count + len(hosts))
    return replace(loaded, spec=replace(loaded.spec, pools=tuple(pools.values())))


def load_applied_spec(loaded: Loaded, record: Record) -> Loaded:
    """Return the spec that was applied to the nodes, with the spec file's settings for reaching them. Raises ConfigError."""
    applied, written = record.nodes_document, loaded.raw["spec"]
    if not applied or applied == dict(loaded.raw):
        return loaded
    spec = {key: value for key, value in applied["spec"].items() if key not in _PERMISSIONS} | _pick_keys(written, *_PERMISSIONS)
    backup = loaded.spec.backup
    if get_installed_schedule(record) == (backup.schedule, backup.to if backup.schedule else ""):  # perhaps by `backup schedule`
        spec |= _pick_keys(written, "backup")
    if providers := written.get("providers"):
        spec["providers"] = {**spec.get("providers", {}), **providers}
    if "ssh" in written.get("access", {}):
        spec["access"] = {**spec.get("access", {}), "ssh": written["access"]["ssh"]}
    spec["pools"] = _merge_pools(spec["pools"], written["pools"], record)
    merged = load_recorded_spec({**applied, "spec": spec}, spec_folder(loaded))
    environment = replace(loaded.environment, replaced={})  # `providers` comes from the files, and the other secrets do not
    return replace(merged, files=loaded.files, copied=loaded.copied, environment=environment)


def _merge_pools(applied: list[Document], written: list[Document], record: Record) -> list[Document]:
    """Return the applied pools, plus the spec file's hosts of recorded nodes and the pools that a run has begun to create."""
    pools = {pool["name"]: pool for pool in applied}
    nodes = {*(lease.name for lease in record.leases), *(record.goal.add if record.goal else ())}
    for pool in written:
        name = pool["name"]
        if name not in pools and any(lease.pool == name for lease in record.leases):
            pools[name] = pool
        elif pools.get(name, {}).get("hosts"):
            hosts = {host["name"]: host for host in pools[name]["hosts"]}
            hosts |= {host["name"]: host for host in pool.get("hosts", ()) if f"{name}-{host['name']}" in nodes}
            pools[name] = {**pools[name], "hosts": list(hosts.values()), "count": len(hosts)}
    return list(pools.values())


def with_addons_of(document: Document, source: Document, names: Collection[str] = ()) -> dict[str, Any]:
    """Return `document` with the named addons taken from `source`, or with all addons of `source` if `names` is empty."""
    addons = source["spec"].get("addons", [])
    if names:
        new, old = index_addons(source), index_addons(document)
        chosen = [(new if name in names else old).get(name) for name in {**new, **old}]
        addons = [addon for addon in chosen if addon is not None]
    return {**document, "spec": {**document["spec"], "addons": addons}}


def select_upgrade_settings(raw: Document, record: Record) -> dict[str, Any]:
    """Return the spec that an upgrade applies: new node settings, but the applied nodes, addons, mesh and maintenance runs."""
    applied = record.nodes_document.get("spec", raw["spec"])
    written = {pool["name"]: pool for pool in raw["spec"]["pools"]}
    pools = [{**written.get(pool["name"], pool), **_pick_keys(pool, "count", "hosts")} for pool in applied["pools"]]
    spec = _replace_keys(raw["spec"], applied, *_MAINTENANCE_KEYS, "isolateApplications")
    return {**raw, "spec": {**spec, **_pick_keys(applied, "addons", "mesh"), "pools": pools}}


def with_runtimes_of(document: Document, source: Document) -> dict[str, Any]:
    """Return `document` with the containerd and runc settings taken from `source`."""
    kubernetes = _replace_keys(document["spec"].get("kubernetes", {}), source["spec"].get("kubernetes", {}), *RUNTIMES)
    return {**document, "spec": {**document["spec"], "kubernetes": kubernetes}}


def load_for_runtime_patch(loaded: Loaded, record: Record) -> Loaded:
    """Return the applied spec with the file's containerd and runc. Raises ConfigError."""
    document = with_runtimes_of(load_applied_spec(loaded, record).raw, loaded.raw)
    return replace(load_recorded_spec(document, spec_folder(loaded)), files=loaded.files, copied=loaded.copied)


def with_applied_runtimes(record: Record, loaded: Loaded) -> Record:
    """Return the record after a run that has applied only containerd and runc."""
    goal = record.goal
    if goal and goal.document:
        goal = replace(goal, document=with_runtimes_of(goal.document, loaded.raw))
    document = with_runtimes_of(record.document or loaded.raw, loaded.raw)
    return replace(record, document=document, goal=goal, pins=collect_pins(record, loaded, is_whole_spec=False))


def _replace_keys(values: Document, source: Document, *keys: str) -> dict[str, Any]:
    return {key: value for key, value in values.items() if key not in keys} | _pick_keys(source, *keys)


def _pick_keys(values: Document, *keys: str) -> dict[str, Any]:
    return {key: values[key] for key in keys if key in values}


def index_addons(document: Document) -> dict[str, object]:
    """Map the names of a spec's addons to their entries."""
    return {each if isinstance(each, str) else each["name"]: each for each in document.get("spec", {}).get("addons", ())}


def is_new_reference(record: Record, loaded: Loaded, addon: str, key: str) -> bool:
    """Return whether the reference to a secret under this key of an addon's entry has not been applied yet."""
    return addon not in record.addons or _find_reference(record.document, addon, key) not in _list_equivalent_references(
        loaded, addon, key
    )


def is_replaced_reference(record: Record, loaded: Loaded, addon: str, key: str) -> bool:
    """Return whether the applied entry has another reference under this key, as after the rotation of a secret."""
    return _find_reference(record.document, addon, key) not in (None, *_list_equivalent_references(loaded, addon, key))


def _list_equivalent_references(loaded: Loaded, addon: str, key: str) -> list[object]:
    """List the spec's reference, and the main cluster's reference that it replaces in an environment."""
    reference = _find_reference(loaded.raw, addon, key)
    inherited = loaded.environment.replaced.get(str(reference.get("env"))) if isinstance(reference, Mapping) else None
    return [reference, inherited] if inherited else [reference]


def _find_reference(document: Document, addon: str, key: str) -> object:
    entry = index_addons(document).get(addon)
    return {**entry.get("values", {}), **entry.get("secrets", {})}.get(key) if isinstance(entry, Mapping) else None


def with_applied_addons(record: Record, loaded: Loaded, names: Collection[str]) -> Record:
    """Return the record after a run that has applied only these addons, or all."""
    goal = record.goal
    if goal and goal.document:
        goal = replace(goal, document=with_addons_of(goal.document, loaded.raw, names))
    document = with_addons_of(record.document, loaded.raw, names)
    return replace(record, document=document, goal=goal, pins=collect_pins(record, loaded, is_whole_spec=False))


def with_applied_labels(record: Record, loaded: Loaded) -> Record:
    """Return the record after a run that has set all labels and taints, which the autoscaler would otherwise remove again."""
    applied, written = record.document.get("spec"), loaded.raw["spec"]
    if not applied:
        return record
    pools = {pool["name"]: pool for pool in _merge_pools(applied["pools"], written["pools"], record)}
    for pool in written["pools"]:
        name = pool["name"]
        if any(lease.pool == name for lease in record.leases):
            settings = {key: value for key, value in pools[name].items() if key not in _LABELS}
            pools[name] = settings | _pick_keys(pool, *_LABELS)
    spec = {**applied, "pools": list(pools.values())}
    if providers := written.get("providers"):  # a new pool may be the first at its cloud
        spec["providers"] = {**providers, **applied.get("providers", {})}
    document = {**record.document, "metadata": loaded.raw["metadata"], "spec": spec}
    merged = load_recorded_spec(document, spec_folder(loaded))
    values = collect_host_values(merged.spec, record) | dict(record.host_values)
    return replace(record, document=document, pins=collect_pins(record, loaded, is_whole_spec=False), host_values=values)


def with_applied_spec(record: Record, loaded: Loaded, document: Document) -> Record:
    """Return the record after a run that has written all nodes from this document."""
    return replace(
        with_previous_retention(record, document),
        document=dict(document),
        goal=replace(record.goal, document={}) if record.goal else None,
        default_addons=record.default_addons if record.founded else list_default_addons(loaded.spec.kubernetes.distribution),
        pins=collect_pins(record, loaded, is_whole_spec=document == loaded.raw),
        host_values=collect_host_values(loaded.spec, record),
    )


def with_applied_pins(record: Record, loaded: Loaded) -> Record:
    """Return the record after a run that has pinned artifacts, and applied no edit."""
    return replace(record, pins=collect_pins(record, loaded, is_whole_spec=True))
