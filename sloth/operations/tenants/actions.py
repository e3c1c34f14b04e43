"""Implements `sloth tenants`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from sloth import tracing
from sloth.applications.owners import POLICY, enforce_owners
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.kube.losses import find_losses
from sloth.model.options import Options, Outcome
from sloth.model.user import UNLISTED
from sloth.operations.tenants import live, storage, table
from sloth.operations.tenants.confinement import check_domains, list_gaps
from sloth.operations.tenants.edit import edit_tenant, read_settings
from sloth.operations.tenants.level import with_level
from sloth.operations.tenants.spec import tenant
from sloth.runtime import api_access
from sloth.runtime.audit import WriteLog
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive import end_dry_run


@contextmanager
def _client(options: Options) -> Iterator[Client]:
    """Open a client of the selected cluster with administrator permissions. Raises SlothError."""
    with Client(api_access.connection(options), observers=[WriteLog(options), *tracing.list_observers()]) as client:
        yield client


def create_tenant(
    options: Options, name: str, file: Path | None, flags: Mapping[str, Any], *, yes: bool, removals: Sequence[str] = ()
) -> Outcome:
    """Create or change a tenant. A file replaces all settings, whereas flags change only what they name. Raises SlothError."""
    wanted = tenant(name, file, flags)
    warnings: list[str] = []

    def warn(text: str) -> None:
        warnings.append(text)
        options.user.warn(text)

    with _client(options) as opened:
        client = opened.with_warnings(warn)
        if file is None:
            named = [key for key, value in flags.items() if value is not None]
            wanted = edit_tenant(wanted, named, read_settings(client, name), removals)
        plan = live.compare(client, with_level(client, wanted, warn))
        check_domains(client, wanted)
        for gap in list_gaps(client, wanted):
            warn(gap)
        going = live.changes(plan)
        lost = [loss.text for loss in plan.losses]
        if going and (plan.plan.before or lost) and not yes:
            confirm(options.user, "\n".join([table.lines(going), *lost, f"Change the tenant {name}?"]))
        end_dry_run(options, *([table.lines(going), *lost] if going else []))
        for sentence in lost:
            warn(sentence)
        if going:
            client.manifests.apply(plan)
        if enforce_owners(client) and not going:
            going = [{"action": "change", "kind": "ValidatingAdmissionPolicy", "name": POLICY, "fields": []}]
        for source in wanted.spec["allowFrom"]:
            if not live.namespace(client, source):
                warn(f"allowFrom: namespace {source} not found; for an Ingress controller, use --ingress")
    text = f"{name}: {table.counted(going)}" if going else f"{name}: nothing to change"
    return Outcome("TenantCreated", data={"name": name, "changes": going}, text=text, warnings=tuple(warnings))


def list_tenants(options: Options) -> Outcome:
    """List all tenants. Raises SlothError."""
    with _client(options) as client:
        data = {"tenants": live.tenants(client)}
    return Outcome("Tenants", data=data, show=lambda chosen: table.tenants(data, chosen))


def show_tenant(options: Options, name: str) -> Outcome:
    """Describe one tenant. Raises SlothError."""
    with _client(options) as client:
        data = live.described(client, name)
    return Outcome("Tenant", data=data, show=lambda chosen: table.tenant(data, chosen))


def delete_tenant(options: Options, name: str, *, yes: bool) -> Outcome:
    """Delete a tenant with everything in its namespace. Raises SlothError."""
    with _client(options) as client:
        losses = client.run(find_losses("delete", live.existing(client, name)))
        warnings = tuple(loss.text for loss in losses)
        lost = live.losses(client, name)
        if yes:
            for warning in warnings:
                options.user.warn(warning)
        else:
            overview = [table.lost(lost)] if lost or not losses else []
            confirm(options.user, "\n".join([*overview, *warnings, f"Delete the tenant {name} and all this?"]))
            end_dry_run(options)
            _refuse_new_losses(client, name, warnings)
        live.delete(client, name)
        enforce_owners(client)
    data = {"name": name, "lost": lost, "losses": [loss.as_data() for loss in losses]}
    return Outcome("TenantDeleted", data=data, text=f"{name}: deleted", warnings=warnings)


def _refuse_new_losses(client: Client, name: str, shown: Collection[str]) -> None:
    """Raise KubernetesError if the tenant gained more data while the confirmation prompt was open."""
    losses = client.run(find_losses("delete", live.existing(client, name)))
    if new := [loss.text for loss in losses if loss.needs_consent and loss.text not in shown]:
        summary = f"the tenant {name} has got more data: nothing was deleted"
        raise KubernetesError(
            "volumes/would-be-lost", summary, detail="\n".join([*new, UNLISTED]), hint=f"sloth tenants delete {name} --dry-run"
        )


def storage_class(options: Options, template: str) -> Outcome:
    """Show one StorageClass template as a manifest, or list all templates. Raises UsageError for an unknown template."""
    if template:
        text = storage.manifest(template)
        return Outcome("StorageClass", data={"name": template, "manifest": text}, text=text)
    data = {"templates": storage.templates()}
    return Outcome("StorageClasses", data=data, show=lambda chosen: table.templates(data, chosen))
