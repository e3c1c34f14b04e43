"""Computes the edits that operations make to the spec."""

from __future__ import annotations

from collections.abc import Sequence
from contextvars import copy_context

from sloth.applications.application import list_applications
from sloth.config.edit_spec_file import edit_pool_nodes
from sloth.config.enable_and_disable_addons import enable_addons
from sloth.config.load import Loaded
from sloth.fleet.plans.allowed_operations import Request
from sloth.fleet.plans.planned_change import refuse_change
from sloth.fleet.plans.spec_permissions import register_member_fields
from sloth.fleet.spec_source import Change, Need, Source, choose_spec_source, list_addons
from sloth.model.common_command_options import Options


def open_spec_source(options: Options, cluster: str, need: Need) -> Source:
    """Load the spec for an operation, so that its output cannot confirm a member's guess at a secret. Raises SlothError."""
    # In a context of its own: the caller does not get the passphrase, so it need not mask it.
    source = copy_context().run(choose_spec_source, options, cluster, need)
    register_member_fields(source.record.document)
    if source.loaded:
        register_member_fields(source.loaded.raw)
    return source


def plan_spec_edit(source: Source, request: Request) -> Change:
    """Check the names in a request, and return its edit of the spec. Raises SlothError."""
    values = request.values
    if request.operation.asks:  # for a node without a lease, `nodes replace` would go on without its question
        require_known_nodes(source, request)
    loaded = source.loaded
    if loaded is None:
        return Change()
    match request.verb:
        case "nodes-add":
            pool, count = compute_pool_count(loaded, request)
            return Change({"pools": [{"name": pool, "count": count}]}, notes=edit_pool_nodes(loaded, {pool: count}).notes)
        case "addons-install":
            added = enable_addons(loaded, [values.name], {})
            return Change({"addons": added.loaded.raw["spec"]["addons"]} if added.texts else {}, added.loaded, added.notes)
        case "addons-remove":
            _require_known([values.name], list(source.record.addons), "installed addon")
        case "addons-upgrade":
            addons = {addon["name"]: addon for addon in list_addons(loaded.raw)}
            addons.setdefault(values.name, {"name": values.name})["version"] = values.to
            return Change({"addons": list(addons.values())})
    return Change()


def find_app_namespace(source: Source, name: str) -> str:
    """Return the namespace of the spec's application with this name, or "" if the application is not found."""
    return next((app.namespace for app in list_applications(source.spec.spec) if app.name == name), "")


def compute_pool_count(loaded: Loaded, request: Request) -> tuple[str, int]:
    """Return the pool and its count after `nodes-add`, `nodes-reduce` or `nodes-resize`. Raises UsageError."""
    values = request.values
    counts = {pool.name: pool.count for pool in loaded.spec.pools if not pool.hosts}
    workers = [pool.name for pool in loaded.spec.pools if pool.name in counts and pool.role == "worker"]
    name = values.pool or (workers[0] if len(workers) == 1 else "")
    if name not in counts:
        summary = f"pool {name} not found" if name else "name the pool, as in `add 2 nodes to pool NAME`"
        raise refuse_change(summary, f"pools of machines: {', '.join(counts) or 'none'}")
    if request.verb == "nodes-resize":
        return name, values.count
    if request.verb == "nodes-add":
        return name, counts[name] + values.count
    if values.count > counts[name]:
        raise refuse_change(f"pool {name} has only {counts[name]} nodes")
    return name, counts[name] - values.count


def list_machine_keys(source: Source, name: str) -> list[str]:
    """List the public keys that distinguish a node's machine from its replacement."""
    node = source.record.node(name)
    return [*node.host_keys, node.mesh_public_key]


def require_known_nodes(source: Source, request: Request) -> None:
    """Refuse a request that names a node which the cluster does not have. Raises UsageError."""
    _require_known([*request.values.nodes, *request.values.replace], [lease.name for lease in source.record.leases], "node")


def _require_known(names: Sequence[str], known: Sequence[str], what: str) -> None:
    for name in names:
        if name not in known:
            raise refuse_change(f"{what} {name} not found", f"{what}s: {', '.join(known) or 'none'}")
