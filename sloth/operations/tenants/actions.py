"""Implements `sloth tenants`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from sloth import tracing
from sloth.applications.enforce_domain_ownership import POLICY, apply_ownership_policy
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.kube.losses import find_losses
from sloth.model.common_command_options import Options, Outcome
from sloth.model.user_interaction import UNLISTED
from sloth.operations.tenants import print_command_output, read_compare_and_delete, storage_class_templates
from sloth.operations.tenants.isolation_checks import check_domains, list_isolation_gaps
from sloth.operations.tenants.load_tenant_spec import load_tenant
from sloth.operations.tenants.merge_flags_into_settings import edit_tenant, read_settings
from sloth.operations.tenants.pod_security_level import with_pod_security_level
from sloth.runtime import connect_kubernetes_client
from sloth.runtime.confirmation import confirm
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.write_audit_log import WriteLog


@contextmanager
def _open_admin_client(options: Options) -> Iterator[Client]:
    """Open a client of the selected cluster with administrator permissions. Raises SlothError."""
    with Client(
        connect_kubernetes_client.connection(options), observers=[WriteLog(options), *tracing.list_observers()]
    ) as client:
        yield client


def create_tenant(
    options: Options, name: str, file: Path | None, flags: Mapping[str, Any], *, yes: bool, removals: Sequence[str] = ()
) -> Outcome:
    """Create or change a tenant. A file replaces all settings, whereas flags change only what they name. Raises SlothError."""
    wanted = load_tenant(name, file, flags)
    warnings: list[str] = []

    def warn(text: str) -> None:
        warnings.append(text)
        options.user.warn(text)

    with _open_admin_client(options) as opened:
        client = opened.with_warnings(warn)
        if file is None:
            named = [key for key, value in flags.items() if value is not None]
            wanted = edit_tenant(wanted, named, read_settings(client, name), removals)
        plan = read_compare_and_delete.plan_tenant_changes(client, with_pod_security_level(client, wanted, warn))
        check_domains(client, wanted)
        for gap in list_isolation_gaps(client, wanted):
            warn(gap)
        going = read_compare_and_delete.list_planned_changes(plan)
        lost = [loss.text for loss in plan.losses]
        if going and (plan.plan.before or lost) and not yes:
            confirm(options.user, "\n".join([print_command_output.format_changes(going), *lost, f"Change the tenant {name}?"]))
        end_dry_run(options, *([print_command_output.format_changes(going), *lost] if going else []))
        for sentence in lost:
            warn(sentence)
        if going:
            client.manifests.apply(plan)
        if apply_ownership_policy(client) and not going:
            going = [{"action": "change", "kind": "ValidatingAdmissionPolicy", "name": POLICY, "fields": []}]
        for source in wanted.spec["allowFrom"]:
            if not read_compare_and_delete.find_namespace(client, source):
                warn(f"allowFrom: namespace {source} not found; for an Ingress controller, use --ingress")
    text = f"{name}: {print_command_output.format_change_counts(going)}" if going else f"{name}: nothing to change"
    return Outcome("TenantCreated", data={"name": name, "changes": going}, text=text, warnings=tuple(warnings))


def list_tenants(options: Options) -> Outcome:
    """List all tenants. Raises SlothError."""
    with _open_admin_client(options) as client:
        data = {"tenants": read_compare_and_delete.read_tenants(client)}
    return Outcome("Tenants", data=data, show=lambda chosen: print_command_output.print_tenant_table(data, chosen))


def show_tenant(options: Options, name: str) -> Outcome:
    """Describe one tenant. Raises SlothError."""
    with _open_admin_client(options) as client:
        data = read_compare_and_delete.describe_tenant(client, name)
    return Outcome("Tenant", data=data, show=lambda chosen: print_command_output.print_tenant_details(data, chosen))


def delete_tenant(options: Options, name: str, *, yes: bool) -> Outcome:
    """Delete a tenant with everything in its namespace. Raises SlothError."""
    with _open_admin_client(options) as client:
        losses = client.run(find_losses("delete", read_compare_and_delete.require_tenant_namespace(client, name)))
        warnings = tuple(loss.text for loss in losses)
        lost = read_compare_and_delete.count_objects_to_delete(client, name)
        if yes:
            for warning in warnings:
                options.user.warn(warning)
        else:
            overview = [print_command_output.format_deleted_objects(lost)] if lost or not losses else []
            confirm(options.user, "\n".join([*overview, *warnings, f"Delete the tenant {name} and all this?"]))
            end_dry_run(options)
            _refuse_new_losses(client, name, warnings)
        read_compare_and_delete.delete_tenant_and_wait(client, name)
        apply_ownership_policy(client)
    data = {"name": name, "lost": lost, "losses": [loss.as_data() for loss in losses]}
    return Outcome("TenantDeleted", data=data, text=f"{name}: deleted", warnings=warnings)


def _refuse_new_losses(client: Client, name: str, shown: Collection[str]) -> None:
    """Raise KubernetesError if the tenant gained more data while the confirmation prompt was open."""
    losses = client.run(find_losses("delete", read_compare_and_delete.require_tenant_namespace(client, name)))
    if new := [loss.text for loss in losses if loss.needs_consent and loss.text not in shown]:
        summary = f"the tenant {name} has got more data: nothing was deleted"
        raise KubernetesError(
            "volumes/would-be-lost", summary, detail="\n".join([*new, UNLISTED]), hint=f"sloth tenants delete {name} --dry-run"
        )


def show_storage_templates(options: Options, template: str) -> Outcome:
    """Show one StorageClass template as a manifest, or list all templates. Raises UsageError for an unknown template."""
    if template:
        text = storage_class_templates.read_template(template)
        return Outcome("StorageClass", data={"name": template, "manifest": text}, text=text)
    data = {"templates": storage_class_templates.list_templates()}
    return Outcome("StorageClasses", data=data, show=lambda chosen: print_command_output.print_template_table(data, chosen))
