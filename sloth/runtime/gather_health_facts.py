"""Gathers the facts that the health rules evaluate, in the same way for every caller."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path

from sloth import registry
from sloth.addon_manager.locate_ingress_controller import has_ingress
from sloth.backup.read_newest_for_status import read_recent_backups
from sloth.backup.revocations_after_restore import explain_due_rotations
from sloth.backup.track_offboarding_progress import read_offboarding
from sloth.contracts.provider import Exposes
from sloth.errors import Interrupted, SlothError
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.health.addons import list_observed_entries
from sloth.health.backups import list_included_pvcs, list_uploaded_backups
from sloth.health.maintenance import read_maintenance_state
from sloth.health.rule_input_types import ADDONS, View
from sloth.managed.cluster_phases import FindCluster
from sloth.managed.collect_health_data import ManagedProbe
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.common_command_options import Options
from sloth.model.phase_and_request_types import Phase
from sloth.model.saved_cluster_state import Record
from sloth.phases.collect_health_data import HealthProbe, build_health_view
from sloth.phases.discovery import connect_phases
from sloth.phases.unfinished_operations import find_unfinished
from sloth.runtime.backup_export import find_export_gap
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.read_linked_clusters import load_linked_record
from sloth.runtime.run_context import RunContext
from sloth.runtime.volume_inventory import with_volume_backups


def probe_cluster_health(
    context: RunContext, *, more: str = "", first: str = "", quick: bool = False, api: bool = True, patience: float | None = None
) -> tuple[View, Cluster]:
    """Probe the health of a cluster of any kind. Raises SlothError.

    `more` is shell text that prints further facts on nodes. `first`, `api` and `patience` are passed to `HealthProbe`. `quick` is
    for callers that poll: the probe does not wait for an API server that is down, and does not start Pulumi to query the cloud
    about a managed cluster.
    """
    if context.is_managed:
        managed = ManagedProbe(surveyed=not quick)
        survey: list[Phase] = [] if quick else [FindCluster()]
        cluster = context.run([*survey, managed], context.cluster())
        return _with_applications(context, cluster, complete_view(context, managed.build_health_view(cluster))), cluster
    distribution = context.tools.distribution
    probe = HealthProbe(distribution, impatient=quick, api=api, more=more, first=first, patience=patience)
    cluster = context.run([*connect_phases(context.tools), probe], context.cluster(as_recorded=True))
    view = complete_view(context, build_health_view(cluster, distribution, time.time()))
    return _with_applications(context, cluster, view), cluster


def _with_applications(context: RunContext, cluster: Cluster, view: View) -> View:
    has_api = not view.managed.api_error if view.managed else bool(view.spoken(ADDONS))
    if not has_api or not list_observed_entries(view.spec, view.record):
        return view
    from sloth.runtime.observe_applications import observe_applications  # loads the Kubernetes client

    observed = observe_applications(context, cluster, read_maintenance_state(view).tallies)
    local = "" if view.managed else (find_local_ingress(context) or {}).get("https", "")
    return replace(view, applications=observed, local_https_port=int(local.rpartition(":")[2] or 0))


def complete_view(context: RunContext, view: View) -> View:
    """Add the facts that the cluster itself cannot report: the backups, linked clusters' records, and unfinished operations."""
    spec, record = context.loaded.spec, context.record
    view = replace(
        view,
        spec=spec,
        record=record,
        switched_off=not view.managed and not view.running and context.is_switched_off(),
        backups=read_recent_backups(
            context.options,
            spec,
            record,
            list_included_pvcs(view, spec.backup).values(),
            list_uploaded_backups(view),
            listings=view.spoken("backup.stored"),
        ),
        local_round=read_local_maintenance_state(context.options, spec.name),
        runs_here=not view.managed and all(registry.provider(name).runs_here for name in {pool.provider for pool in spec.pools}),
        export_gap=find_export_gap(context.options, record),
        unfinished=[*(unfinished.error for unfinished in find_unfinished(spec, record)), *explain_due_rotations(record)],
        offboarding=read_offboarding(data_root(context.options), record),
        linked_records={link.cluster: _read_record(context, link.cluster) for link in spec.mesh.links if not link.file},
    )
    return with_volume_backups(context, view)


def find_local_ingress(context: RunContext) -> dict[str, str] | None:
    """Return this machine's ports that lead to the cluster's ingress. The values are empty until `up` opens the ports.

    Returns None if there is no ingress, or if the nodes have their own addresses.
    """
    spec = context.loaded.spec
    if not has_ingress(spec):
        return None
    machines = [context.machines(name) for name in sorted({pool.provider for pool in spec.pools})]
    return next(({"http": "", "https": "", **each.exposed()} for each in machines if isinstance(each, Exposes)), None)


def get_maintenance_state_path(options: Options, cluster: str) -> Path:
    """Return the path of the file in which this computer saves the state of its last maintenance run."""
    return cluster_dir(data_root(options), cluster) / "round.json"


def read_local_maintenance_state(options: Options, cluster: str) -> str:
    """Return the saved state of this computer's last maintenance run as text, or "" if there is none."""
    try:
        return get_maintenance_state_path(options, cluster).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def _read_record(context: RunContext, name: str) -> Record | SlothError | None:
    try:
        return load_linked_record(context.options, name)
    except Interrupted:
        raise
    except SlothError as error:
        return error
