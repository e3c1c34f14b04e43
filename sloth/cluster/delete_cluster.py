"""Implements `sloth down`, which deletes a cluster."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from sloth import registry
from sloth.add_options_to_hints import replace_plain_up
from sloth.backup.catalogue import describe_remaining_backups
from sloth.backup.query_node_volumes import list_kept_volumes
from sloth.backup.state_entries import get_unfinished_restore, record_after_delete
from sloth.clouds.enforce_deletion_protection import refuse_protected_resources
from sloth.cluster.append_markdown_summary import Page, write_summary
from sloth.cluster.check_imported_state import describe_unrecorded_nodes, refuse_unrecorded_nodes
from sloth.cluster.controller_resources import CloudResources
from sloth.cluster.delete_cloud_disk_snapshots import FindSnapshots, Snapshot
from sloth.cluster.describe_host_data_loss import announce_node_data, describe_node_data
from sloth.cluster.down_deletion_scope import Accounts
from sloth.cluster.down_phases import list_down_phases, list_resource_search_phases
from sloth.cluster.predict_volume_loss import Loss, find_volume_loss, with_pending_volume_backups
from sloth.cluster.render_ci_job_summary import down_lines
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.deletion_safety_protocols import KnowsOwners
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, StateError, UsageError, flat
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.managed.cluster_phases import FindCluster
from sloth.managed.saved_pool_layout import find_service_and_cloud, read_layout
from sloth.model.cloud_resource_ownership import Owners, may_serve_others
from sloth.model.command_preconditions import INDEPENDENT, Command
from sloth.model.common_command_options import Options, Outcome
from sloth.model.created_resources import read_created_resources
from sloth.model.local_volume_types import Volume
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.phases.addons.crossplane_removal_guard import ADDON, IN_USE, CrossplaneGuard
from sloth.phases.discovery import connect_phases
from sloth.phases.find_machines import list_provider_names
from sloth.phases.hosts.uninstall import CleanedHost, FindPackages, select_deletable_folders
from sloth.runtime.confirmation import confirm_deletion
from sloth.runtime.destructive_command_dry_run import end_dry_run
from sloth.runtime.kubeconfig_remove import clear_merge_history, list_merged_files, remove_cluster
from sloth.runtime.load_spec_and_state import data_root, load_selected_spec
from sloth.runtime.open_backup_files import KeptVolumeBackups
from sloth.runtime.refuse_wrong_spec import enforce_protection
from sloth.runtime.run_context import RunContext, run_context
from sloth.runtime.state_sync.pin_control_plane_in_lock import remove_cluster_pin

_NO_RECORD = "there is no state of it here; operators share it with --state"
_NO_STATE_WARNING = "There is no state of this cluster here, so it may be somebody else's. Its DNS name, if it has one, stays."
_PACKAGES = "These packages, which sloth installed, will be removed from the hosts unless they are in use:"
DOWN = Command("down", INDEPENDENT, lifecycle="deletes", artifacts="cached", needs_provider=True)


def take_down(
    options: Options,
    *,
    yes: bool,
    forget_backups: bool = False,
    keep_addresses: bool = False,
    force: bool = False,
    summary: Path | None = None,
) -> Outcome:
    """Delete the cluster. Raises SlothError."""
    with write_summary(summary, "down") as page:
        data, backups, existed = _delete_cluster(
            options, page, yes=yes, forget_backups=forget_backups, keep=keep_addresses, force=force
        )
        page.lines = down_lines(data)
    lines = [f"{data['cluster']}: {_describe_deletion(data, existed=existed)}", *data["left"]]
    lines += [f"data is lost: {each['title']} on {', '.join(each['nodes'])}" for each in data.get("volumes", ())]
    lines += [f"data stays in {each['path']} on {each['nodes'][0]}: {each['title']}" for each in data.get("kept_volumes", ())]
    lines += [*(f"to find them: {command}" for command in data.get("find", ())), *data.get("kubeconfigs", ())]
    if "obstacles" in data:
        lines += [*data["obstacles"], "when those are moved or deleted, the same command deletes the rest"]
    return Outcome("Down", data=data, text="\n".join(lines) + backups)


def _describe_deletion(data: dict[str, Any], *, existed: bool) -> str:
    what = "billable resources " if data["billed"] and "left_on_hosts" not in data else ""
    if data["left"]:
        return f"{len(data['deleted'])} deleted, {len(data['left'])} {what}left"
    if not (data["deleted"] or existed):
        return "nothing to delete"
    return f"deleted, 0 {what}left" if what else "deleted"


def _delete_cluster(
    options: Options, page: Page, *, yes: bool, forget_backups: bool, keep: bool, force: bool
) -> tuple[dict[str, Any], str, bool]:
    """Delete the cluster. Return the result data, the message about backups, and whether there was a state to delete."""
    loaded = load_selected_spec(options)
    spec = loaded.spec
    page.cluster = spec.name
    enforce_protection(options, loaded, "nothing was deleted", code="down/protected")
    with run_context(options, loaded, DOWN) as context:
        existed = _has_cluster_state(context) or (forget_backups and bool(context.record.backup))
        clouds = _list_clouds(context)
        accounts = _collect_accounts(context, clouds, force=force, keep_addresses=keep)
        find = partial(_find_managed_resources, forget_backups=forget_backups) if context.is_managed else _find_node_resources
        going, made = find(context, clouds, accounts, force=force)
        refuse_protected_resources(accounts.protected(), "nothing was deleted", code="down/protected")
        going = [*(each for each in going if not made.knows(each)), *made.going]
        backups = describe_remaining_backups(options, spec, context.record, forget=forget_backups)
        existing = any(pool.hosts for pool in spec.pools) or bool(context.record.invitations)
        names = [lease.name for lease in context.record.leases]
        loss = find_volume_loss(context, names if going or existing else [], rebuilds=False)
        loss = with_pending_volume_backups(loss, context.record)
        of_volumes = _describe_volumes(loss, context.record)
        if not force and (going or existing):
            _guard_crossplane(context, answers=not (loss.error or made.trouble))
        hosts = [f"the node on host {lease.name}" for lease in context.record.leases if not lease.ordinal]
        obstacles = accounts.obstacles()
        if (going or hosts or of_volumes or (backups and forget_backups)) and not yes:
            of_hosts = [describe_node_data(context.record, names), _describe_packages(context)] if existing else []
            addresses, kept_resources = _describe_released_addresses(accounts), _describe_kept_resources(accounts)
            more = [of_volumes, *of_hosts, *obstacles, addresses, kept_resources, backups]
            confirm_deletion(options.user, spec.name, [*going, *hosts], "\n".join(filter(None, more)))
        else:
            _announce_deletion(context, names, made, [of_volumes, *obstacles, _describe_released_addresses(accounts)])
        end_dry_run(options)  # the list serves as the plan, because a dry run cannot predict what a cloud will refuse to delete
        kubeconfig = context.record.kubeconfig
        cleaned: list[CleanedHost] = []
        providers = tuple(cloud.name for cloud in clouds)
        flow = list_down_phases(
            context.tools, existing=existing, clouds=providers, made=made, report=accounts.update, report_host=cleaned.append
        )
        _run_deletion(context, flow, loss.volumes)
        rest = [*_list_remaining_resources(accounts), *context.dns_records()]
        kubeconfigs = _remove_from_kubeconfigs(options, spec.name, kubeconfig)
        remove_cluster_pin(context, force=force)  # do this while the spec's location is still known
        _delete_or_reduce_state(context, accounts, force=force, backups=forget_backups, network_stays=bool(obstacles))
        for link in spec.mesh.links if going or existing else ():
            context.warn(f"take {spec.name} out of spec.mesh.links of {link.cluster} too, and run `sloth up` there")
    deleted = [line for line in going if not any(kept == line or kept.startswith(f"{line}: ") for kept in rest)]
    deleted += [f"the node on host {host.name}" for host in cleaned if host.restored]
    on_hosts = [line for host in cleaned for line in host.lines]
    data = {"cluster": spec.name, "deleted": deleted, "left": [*rest, *on_hosts], "billed": bool(clouds)}
    data |= {"left_on_hosts": on_hosts} if on_hosts else {}
    data |= {"find": [cloud.kubernetes["list"] for cloud in clouds if cloud.kubernetes]} if rest else {}
    data |= _build_volume_fields(loss, cleaned)
    data |= {"kubeconfigs": kubeconfigs} if kubeconfigs else {}
    data |= {"obstacles": obstacles} if obstacles else {}
    return data, f"\n{backups}" if backups else "", existed


def _build_volume_fields(loss: Loss, cleaned: Sequence[CleanedHost]) -> dict[str, Any]:
    """Return the result fields that list the lost volumes and the volumes that remain on hosts."""
    lost = [volume for volume in loss.volumes if not any(host.keeps(volume) for host in cleaned)]
    spared = [volume for volume in loss.volumes if volume not in lost and not volume.can_be_backed_up]
    groups = {"volumes": lost, "kept_volumes": spared}
    return {key: [volume.as_dict() for volume in volumes] for key, volumes in groups.items() if volumes}


def _announce_deletion(context: RunContext, names: list[str], made: CloudResources, warnings: Sequence[str]) -> None:
    """Print the information from the confirmation prompt, for runs that skip the prompt."""
    announce_node_data(context, names)
    for text in filter(None, warnings):
        context.warn(text)
    if made.going:
        context.options.user.notify("\n  ".join(["These are deleted with the cluster:", *made.going]))
    if any(snapshot.stays for snapshot in made.snapshots):
        context.options.user.notify("\n  ".join(["These stay:", *made.staying]))


def _describe_volumes(loss: Loss, record: Record) -> str:
    """Describe the volumes that will be lost and, separately, the directories that remain on existing hosts."""
    own = {lease.name: select_deletable_folders(lease.name, loss.volumes) for lease in record.leases if not lease.ordinal}
    spared = [each for each in loss.volumes if any(each.has_folder_on(host) and each.path not in own[host] for host in own)]
    lost = replace(loss, volumes=[volume for volume in loss.volumes if volume not in spared])
    staying = "\n  ".join(["The data of these volumes stays on their hosts:", *map(str, spared)]) if spared else ""
    return f"{lost.text}{staying}".rstrip()


def _run_deletion(context: RunContext, flow: list[Phase], lost: Sequence[Volume]) -> None:
    """Run the deletion, and rewrite error hints that suggest `sloth up`, because that would recreate the cluster."""
    try:
        context.run(flow, replace(context.cluster(as_recorded=True), lost_volumes=tuple(lost)))
    except (SlothError, ManyErrors) as failure:
        for error in flat([failure]):
            error.hint = replace_plain_up(error.hint, "sloth down")
        raise


def _delete_or_reduce_state(context: RunContext, accounts: Accounts, *, force: bool, backups: bool, network_stays: bool) -> None:
    """Delete the cluster's state after `down`, or reduce the state to proof of ownership if a network remains.

    The whole state is kept if another cluster has the same name, because repeating `down --force` without a state would match
    resources by name and delete that cluster.
    """
    if force and not accounts.by_name and accounts.namesakes():
        context.warn("the state was kept, because another cluster has this name; `sloth down` without --force drops the state")
    else:
        for kept in list_kept_volumes(context.record):
            with suppress(SlothError):  # a copy that cannot be deleted is unreadable without its key
                KeptVolumeBackups(context, rehearse=False).delete(kept)
        if network_stays and not accounts.by_name:
            context.record = context.adapters.state.save(_reduce_to_network(context.record, forget_backups=backups))
        else:
            context.forget(backups=backups)


def _reduce_to_network(record: Record, *, forget_backups: bool) -> Record:
    """Reduce a deleted cluster's state to the fields that prove ownership of the remaining resources.

    A later `down` or `up` needs this proof.
    """
    deleted = None if forget_backups else record_after_delete(record)
    return replace(
        deleted or record.without_cluster(),
        cluster_id=record.cluster_id,
        predates_id=record.predates_id,
        engine_key=record.engine_key,
        providers=record.providers,
        ssh_key=record.ssh_key,
        ssh_public_key=record.ssh_public_key,
        ssh_retired_public=record.ssh_retired_public,
    )


def _guard_crossplane(context: RunContext, *, answers: bool) -> None:
    """Raise KubernetesError if Crossplane manages resources, or if sloth installed Crossplane and the API is unreachable."""
    record = context.record
    if not (record.kubeconfig or record.managed) or read_layout(record).deleting:
        return
    try:
        if answers:
            context.attempt([*connect_phases(context.tools), CrossplaneGuard()], context.cluster(as_recorded=True))
            return
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        if flat([error])[0].code == IN_USE:
            raise
    if ADDON in record.addons:
        summary = f"cannot ask {record.cluster} what Crossplane manages, which would stay at the clouds; nothing was deleted"
        raise KubernetesError("down/no-api", summary, detail="`sloth status` says why", hint="sloth down --force")


def _describe_packages(context: RunContext) -> str:
    """Describe the packages that will be removed from existing hosts. Hosts with the same packages share a line."""
    found: dict[str, list[str] | None] = {}
    try:
        context.attempt([*connect_phases(context.tools), FindPackages(found.update)], context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors):  # the deletion itself will report the failure
        return f"{_PACKAGES} unknown"
    hosts: dict[str, list[str]] = {}
    for name, packages in found.items():
        hosts.setdefault("unknown, no response" if packages is None else " ".join(packages), []).append(name)
    lines = [f"  {', '.join(names)}: {packages}" for packages, names in hosts.items() if packages]
    return "\n".join([_PACKAGES, *lines]) if lines else ""


def _list_clouds(context: RunContext) -> list[Cloud]:
    """List the clouds that appear in the spec or in the state."""
    names = list_provider_names(context.cluster(as_recorded=True))
    names += [name for name in context.record.providers if name not in names and _has_leftovers(context, name)]
    return [each for each in map(registry.provider, names) if isinstance(each, Cloud)]


def _has_leftovers(context: RunContext, cloud: str) -> bool:
    """Return whether a cloud that the cluster no longer uses still has one of the cluster's networks or addresses.

    A failure only causes a warning, because the cloud account may have been closed.
    """
    if not read_created_resources(context.record, cloud).digests:
        return False
    try:
        machines = context.machines(cloud)
        owners = machines.owners() if isinstance(machines, KnowsOwners) else Owners()
        return bool(owners.released_addresses or owners.kept_addresses) or any(map(may_serve_others, owners.ours))
    except Interrupted:
        raise
    except SlothError as error:
        context.warn(f"cannot look for what the cluster's former nodes have left at {cloud}: {error.summary}")
        return False


def _find_kubernetes_resources(
    context: RunContext, clouds: list[Cloud], more_drivers: Sequence[str] = (), *more: Phase
) -> CloudResources:
    """Find the cloud resources that Kubernetes created. If the API is unreachable, the machines are still deleted."""
    found = [CloudResources()]
    if clouds and get_unfinished_restore(context.record) and not context.record.kubeconfig:
        return CloudResources(trouble="a restore is not finished")
    if clouds and context.record.kubeconfig:
        drivers = (*(cloud.kubernetes["driver"] for cloud in clouds if cloud.kubernetes), *more_drivers)
        try:
            context.attempt(
                [*list_resource_search_phases(context.tools, drivers, found.append), *more], context.cluster(as_recorded=True)
            )
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            return CloudResources(trouble=str(error))
    return found[-1]


def _has_cluster_state(context: RunContext) -> bool:
    """Return whether the state describes a cluster, and not just the backup keys of a deleted cluster."""
    return bool(context.record.leases or context.record.managed or context.record.engine_key)


def _collect_accounts(context: RunContext, clouds: list[Cloud], *, force: bool, keep_addresses: bool) -> Accounts:
    """Collect the cloud accounts in which `down` will delete resources.

    `force` matches resources by name only if there is no state, because the flag has other meanings when a state exists. Raises
    UsageError if `--keep-addresses` is given but the pools' `keepAddresses` setting is missing or has not been applied.
    """
    adapters = [(cloud, context.service if context.is_managed else context.machines(cloud.name)) for cloud in clouds]
    able = [(cloud, adapter) for cloud, adapter in adapters if isinstance(adapter, KnowsOwners)]
    accounts = Accounts(able, by_name=force and not _has_cluster_state(context), keeps_addresses=keep_addresses)
    accounts.update(CloudResources())
    if keep_addresses and (unkept := accounts.list_unkept_addresses()):
        summary = "`keepAddresses` has not been applied to these addresses, so they would be lost; nothing was deleted"
        detail = "\n".join([*unkept, "Apply the option with `sloth up`, and then repeat this command."])
        raise UsageError("down/no-addresses", summary, detail=detail, hint="sloth plan")
    if keep_addresses and (context.record.leases or context.record.managed) and not accounts.has_kept_addresses():
        summary = f"{context.record.cluster} has no kept addresses, so its addresses would be lost; nothing was deleted"
        raise UsageError("down/no-addresses", summary, hint="set `keepAddresses: true` on a pool, and run `sloth plan`")
    return accounts


def _find_node_resources(
    context: RunContext, clouds: list[Cloud], accounts: Accounts, *, force: bool
) -> tuple[list[str], CloudResources]:
    """Return the resources that are deleted with the nodes, and the resources that Kubernetes created.

    Raises StateError if the cluster exists but its state is not found.
    """
    if (
        not force
        and not _has_cluster_state(context)
        and (namesakes := accounts.namesakes() or _list_environment_machines(context))
    ):
        advice = "if it is yours and its state is lost, `sloth down --force` deletes it"
        raise StateError(
            "down/no-record",
            f"a cluster {context.record.cluster} exists, but there is no state of it here; nothing was deleted",
            detail="\n".join([advice, *namesakes]),
            hint="set --state to the location of its state",
        )
    names = [cloud.name for cloud in clouds]
    going = context.resources(names)
    if not force:
        refuse_unrecorded_nodes(context)
    for text in describe_unrecorded_nodes(context, "their machines and data may be deleted or left behind") if force else ():
        context.warn(text)
    made = _find_kubernetes_resources(context, clouds if going else [])
    if accounts.by_name and going and clouds:
        made = replace(made, trouble=_NO_RECORD)
    accounts.announce(made)
    return context.resources(names) if made.going or made.disks or made.retained or made.trouble else going, made


def _list_environment_machines(context: RunContext) -> list[str]:
    """List the machines that have the cluster name of the selected environment.

    sloth may have derived that name, so the name does not prove who owns the machines.
    """
    return context.resources([]) if context.loaded.environment.file else []


def _find_managed_resources(
    context: RunContext, clouds: list[Cloud], accounts: Accounts, *, force: bool, forget_backups: bool
) -> tuple[list[str], CloudResources]:
    """Return the resources that are deleted with a managed cluster, and the resources that Kubernetes created.

    Raises KubernetesError if the deletion could only continue with `force`.
    """
    seen = context.run([FindCluster()], context.cluster()).seen.cluster
    service, _ = find_service_and_cloud(context.loaded.spec)
    snapshots: list[Snapshot] = []
    listing = FindSnapshots(snapshots.extend, deletes_own=forget_backups or not service.keeps_snapshots)
    made = _find_kubernetes_resources(
        context, clouds if seen and not read_layout(context.record).deleting else [], service.drivers, listing
    )
    made = made.with_snapshots(snapshots)
    if not context.record.managed and (seen or accounts.namesakes()):
        made = CloudResources(trouble=_NO_RECORD)
    if made.trouble and not force:
        raise KubernetesError(
            "down/no-api",
            f"cannot ask {context.record.cluster} for its load balancers and disks, which would stay; nothing was deleted",
            detail=f"{made.trouble}\n`sloth status` says why; --force deletes the cluster without them",
            hint="sloth down --force",
        )
    accounts.announce(made)
    return list(context.service.leftovers()), made


def _describe_released_addresses(accounts: Accounts) -> str:
    lines = accounts.list_released_addresses()
    return "\n  ".join(["These addresses are released for good, unless you pass --keep-addresses:", *lines]) if lines else ""


def _describe_kept_resources(accounts: Accounts) -> str:
    lines = [*accounts.made.staying, *accounts.staying()]
    staying = "\n  ".join(["These stay:", *lines]) if lines else ""
    return f"{staying}\n{_NO_STATE_WARNING}".strip() if accounts.by_name and accounts.clouds else staying


def _list_remaining_resources(accounts: Accounts) -> list[str]:
    """Query the clouds one last time, and describe the resources that remain."""
    return [*_describe_undeleted(accounts.find_undeleted()), *accounts.staying()]


def _describe_undeleted(made: CloudResources) -> list[str]:
    """Describe the resources that Kubernetes created and that were not deleted."""
    unknown = f"perhaps load balancers and volumes that Kubernetes made: its API did not respond ({made.trouble})"
    return [*made.going, *made.staying, *([unknown] if made.trouble else [])]


def _remove_from_kubeconfigs(options: Options, name: str, kubeconfig: Secret | None) -> list[str]:
    """Remove the entries that `sloth kubeconfig --merge` added to the user's files, and return messages about the removal."""
    folder = cluster_dir(data_root(options), name)
    messages = remove_cluster(kubeconfig.reveal(), list_merged_files(folder)) if kubeconfig else []
    clear_merge_history(folder)
    return messages
