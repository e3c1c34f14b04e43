"""Defines the context of one run of a command on a cluster: the record, lock, adapters, listeners and operation log.

`run_context(...)` opens and closes all of them; operations run phases with it.
"""

from __future__ import annotations

import shutil
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

from sloth import registry, tracing
from sloth.backup.state_entries import record_after_delete
from sloth.contracts.provider import Ends, Machines
from sloth.contracts.state_backend_protocols import hold_lock
from sloth.dns.publish_api_records import OctoDns
from sloth.engine.adapters import Adapters
from sloth.engine.dry_run import DryRunAdapters, wrap_for_dry_run
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.engine.phase_runner import run_phases
from sloth.files.atomic_write import explain_read_errors
from sloth.managed.unsupported_commands import NO_MACHINES, NO_MESH, refuse_managed
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.manifests.encrypt_history_secrets import RecordSeal
from sloth.mesh.export_cluster_for_linking import build_export
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import READING, Command
from sloth.model.common_command_options import Options
from sloth.model.linked_cluster import LinkedCluster
from sloth.model.node import Login, Node
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.phase_and_request_types import Phase
from sloth.model.plan import Plan
from sloth.model.predicted_outage_types import Outages
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import LinkSpec
from sloth.phases.build_ssh_logins import Logins
from sloth.phases.find_machines import list_provider_names
from sloth.phases.injected_tools import Tools
from sloth.phases.machines.publish_api_dns_name import published_names
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.phases.unfinished_operations import refuse_if_blocked
from sloth.runtime.add_hints_to_errors import enrich_errors_on_failure, hide_failure
from sloth.runtime.allow_own_ip_in_firewall import allow_current_address, warn_of_address_change
from sloth.runtime.applied_spec import with_applied_spec
from sloth.runtime.build_ssh_logins import build_node_login, generate_mesh_seed, generate_ssh_key
from sloth.runtime.clean_up_earlier_runs import resume_journal
from sloth.runtime.count_round_trips import CountingTransport
from sloth.runtime.create_provider_adapter import are_all_stopped, make_machines, warn_if_provider_not_queried
from sloth.runtime.fetch_node_artifacts import prepare_deliveries, prepare_delivery, with_default_addons, with_node_downloads
from sloth.runtime.find_version_lock_file import pin_images, spec_folder
from sloth.runtime.kubernetes_version import choose_cluster_version, with_current_minor
from sloth.runtime.load_spec_and_state import data_root, git_cache_dir, state_address, state_of
from sloth.runtime.maintenance import make_installer
from sloth.runtime.open_backup_files import KeptVolumeBackups, find_newest_backup, prepare_backup_upload
from sloth.runtime.prompt_for_override_flags import ask_waiver
from sloth.runtime.pulumi import delete_pulumi_files
from sloth.runtime.read_linked_clusters import load_linked_record, read_link_export
from sloth.runtime.report_missing_requirements import ensure_cloud_requirements
from sloth.runtime.resolve_spec_secrets import read_references
from sloth.runtime.run_event_bus import open_event_bus
from sloth.runtime.spec_location import forget_spec_location, remember_applied_spec
from sloth.runtime.spec_preflight import collect_spec_warnings, finalize_spec, with_offered_minor
from sloth.runtime.state_sync.fetch_state_from_cluster import sync_with_repository
from sloth.runtime.state_sync.guard_setup import guarded_by, is_idle_up, make_addon_fetcher, make_state_guard
from sloth.runtime.state_sync.outdated_state_guard import StateGuard
from sloth.runtime.state_sync.pin_control_plane_in_lock import write_cluster_pin
from sloth.runtime.state_sync.refuse_outdated_spec import Scope, is_any_path, is_in_spec, with_applied_edits
from sloth.runtime.state_sync.remember_ssh_key_access import uses_user_key
from sloth.runtime.state_sync.replica_format import collect_applied_files
from sloth.runtime.store_loaded_image_archives import KeptImages
from sloth.runtime.transfer_progress import make_transfer_view
from sloth.state.backends import forget_pointer
from sloth.state.remember_imported_files import forget_import_note

if TYPE_CHECKING:
    from sloth.config.load import Loaded
    from sloth.kube import Connection
    from sloth.pulumi.managed_cluster import PulumiManagedService
    from sloth.terminal.plain_json_and_log_output import LogFile

MESH_EXPORT = Command("mesh-export", READING, on_managed=NO_MESH)


@dataclass
class RunContext:
    """Everything a command works with. Created by `run_context`."""

    command: Command
    options: Options
    loaded: Loaded
    adapters: Adapters
    record: Record
    delivery: Delivery
    transport: CountingTransport
    deliveries: Mapping[str, Delivery] = field(default_factory=dict)  # by version, where there are several
    rehearsal: DryRunAdapters | None = None
    first_revision: int = 0  # of the record, before this run saved anything
    outages: Outages = field(default_factory=Outages)  # that the run has announced
    started: float = field(default_factory=time.monotonic)
    changed_providers: set[str] = field(default_factory=set)  # changed through adapters that the run has since forgotten
    guard: StateGuard = field(init=False)
    _etcd: dict[str, str] = field(default_factory=dict)  # by Kubernetes version, where phases have chosen it
    _made: dict[str, Machines] = field(default_factory=dict)

    @property
    def elapsed(self) -> float:
        """Seconds since the start of the command."""
        return time.monotonic() - self.started

    @property
    def tools(self) -> Tools:
        """The adapters for phases."""
        return Tools(
            distribution=registry.distribution(self.loaded.spec.kubernetes.distribution),
            make_key=generate_ssh_key,
            make_seed=generate_mesh_seed,
            login_for=self._login_for,
            newest_backup=partial(find_newest_backup, self),
            backup_sending=lambda: prepare_backup_upload(self, rehearse=self.rehearsal is not None),
            kept_images=KeptImages(data_root(self.options), self.loaded.spec.name).read,
            kept_volumes=KeptVolumeBackups(self, rehearse=self.rehearsal is not None),
            transfers=make_transfer_view(self.adapters.emit),
            seal=self.fetcher.seal,
            fetcher=self.fetcher,
            installer=make_installer(self),
            reach=self._build_reach_phases(),
            read_link=self._read_link,
        )

    @property
    def is_managed(self) -> bool:
        """Whether a cloud runs the control plane and the nodes."""
        return registry.managed(self.loaded.spec.kubernetes.distribution) is not None

    def _build_reach_phases(self) -> tuple[Phase, ...]:
        if not self.is_managed:
            return ()
        from sloth.managed.api_connection import ReachApi
        from sloth.managed.cluster_phases import FindCluster

        # `down` has a survey anyway, and with it credentials that may be newer than the record's.
        return (FindCluster(), ReachApi()) if self.command.lifecycle == "deletes" else (ReachApi(), self.pin_images)

    @property
    def pin_images(self) -> Phase:
        """The phase that pins the images of a managed cluster's addons. Only runs that install something query registries."""
        from sloth.managed import pin_addon_images

        return pin_addon_images.PinImages(pin_addon_images.find_digest if self.command.fetches else None)

    @cached_property
    def service(self) -> PulumiManagedService:
        """The adapter for a managed cluster's cloud. Raises MachinesError or CredentialsError for missing requirements."""
        from sloth.runtime.set_up_managed_cluster_access import build_managed_service

        return build_managed_service(self.options, self.loaded, self.record, self.adapters)

    def with_tokens(self, connection: Connection) -> Connection:
        from sloth.runtime.set_up_managed_cluster_access import make_spec_tokens

        return make_spec_tokens(self.options, self.loaded.spec).serve(connection)

    @cached_property
    def fetcher(self) -> ExternalAddons:
        """The reader of the addons' sources, which is created once per run."""
        return make_addon_fetcher(self, RecordSeal(data_root(self.options), self._load_mesh_seed))

    def warn(self, text: str) -> None:
        self.adapters.emit(Event(kind="warning", title=text))

    def _load_mesh_seed(self) -> Secret | None:
        """Return the cluster's mesh seed. The saved state is read too, because a new cluster gets its seed during the run."""
        return self.record.mesh_seed or (self.adapters.state.load() or self.record).mesh_seed

    def export(self, seen_from: str = "") -> LinkedCluster:
        """Describe the cluster for other clusters that link to it. This queries the providers, but no node. Raises SlothError."""
        machines = [each for name in list_provider_names(self.cluster(as_recorded=True)) for each in self.machines(name).survey()]
        return build_export(self.loaded.spec, self.record, machines, seen_from=seen_from)

    def _read_link(self, link: LinkSpec) -> LinkedCluster | None:
        from sloth.config.load import load_recorded_spec

        if link.file:
            return read_link_export(spec_folder(self.loaded), link)
        if (record := load_linked_record(self.options, link.cluster)) is None:
            return None
        options = replace(self.options, log_file=False)
        with run_context(options, load_recorded_spec(record.document), MESH_EXPORT, lock=False, quiet=True) as other:
            return other.export(self.loaded.spec.name)

    def machines(self, provider: str) -> Machines:
        """Return the cached adapter for the cluster's machines at a provider.

        Raises UsageError for a managed cluster, which has none.
        """
        refuse_managed(self.loaded.spec, NO_MACHINES)
        if provider not in self._made:
            self._made[provider] = self.make_machines(provider)
            warn_if_provider_not_queried(self, self._made[provider])
        return self._made[provider]

    def make_machines(self, provider: str) -> Machines:
        """Create a new adapter for a provider's machines, which the run does not cache."""
        return make_machines(self, provider)

    def supplied(self, deliveries: Mapping[str, Delivery]) -> None:
        """Set the artifacts for nodes by version; the first is the cluster's version."""
        self.delivery = next(iter(deliveries.values()), Delivery())
        self.deliveries = deliveries

    def load_artifacts(self) -> None:
        """Get the artifacts that the command declares. Raises SlothError."""
        self.supplied(prepare_deliveries(self.loaded, self.command, self.adapters.emit, self.record))

    def require_artifacts(self) -> None:
        """Fetch the missing artifacts, in a run that has found nodes to prepare. Raises SlothError."""
        self.command = replace(self.command, artifacts="fetched")
        if not self.deliveries or any(each.has_placeholders for each in self.deliveries.values()):
            self.end()  # providers hold the former artifacts
            self.load_artifacts()

    def supply(self, architectures: Sequence[str], etcd: Mapping[str, str]) -> Mapping[str, Delivery]:
        """Get the artifacts of the run's versions for these architectures, inside a phase. Raises SlothError."""

        def emit(event: Event) -> None:
            if not event.kind.startswith("phase-"):
                self.adapters.emit(event)

        fetching = self.command.fetches or self.command.artifacts == "on demand"
        self._etcd |= etcd
        beside = [*([self.record.kubernetes_version] if self.record.founded else []), *self.deliveries]
        get = partial(prepare_delivery, fetching=fetching, beside=beside, architectures=architectures)
        get = partial(get, self.loaded, emit=emit, record=self.record, compares=self.command.is_preview)
        self.supplied({version: get(version, etcd=self._etcd.get(version, "")) for version in self.deliveries})
        return self.deliveries

    def cluster(self, *, as_recorded: bool = False) -> Cluster:
        """Return the cluster as it is before any phase has run. With `as_recorded`, changes in the spec are ignored."""
        spec = self.loaded.spec
        read_references(self.loaded, self.command)
        return Cluster(
            spec=spec,
            record=self.record,
            plan=Plan(leases=self.record.leases) if as_recorded or self.is_managed else plan_node_changes(spec, self.record),
            delivery=self.delivery,
            deliveries=self.deliveries,
            version=choose_cluster_version(spec, self.record, next(iter(self.deliveries), "")),
            shown_losses=self.options.shown_losses,
            repeats_deploys=self.options.repeats_deploys,
            ask_waiver=partial(ask_waiver, self.options),
        )

    def run(self, phases: Sequence[Phase], cluster: Cluster) -> Cluster:
        """Run phases with the adapters of this run. Raises SlothError or ManyErrors."""
        if self.options.dry_run is not None and self.rehearsal:
            self.rehearsal.leaving = cluster.plan.leaving
        cluster = run_phases(phases, cluster, self.adapters)
        self.record = cluster.record
        return cluster

    def attempt(self, phases: Sequence[Phase], cluster: Cluster) -> Cluster:
        """Run optional phases like `run`, but without displaying a failure. The caller reports the failure."""
        cluster = run_phases(phases, cluster, replace(self.adapters, emit=lambda event: self.adapters.emit(hide_failure(event))))
        self.record = cluster.record
        return cluster

    def remember_document(self, applied: Mapping[str, Any] | None = None) -> None:
        """Save the spec, or the `applied` part of it, in the record, and pin images and control plane in sloth.lock."""
        if self.rehearsal:
            return
        pin_images(self.loaded, self.record)
        write_cluster_pin(self)
        self.loaded = with_current_minor(self.loaded, self.record)  # an upgrade has moved it
        record = with_applied_spec(self.record, self.loaded, applied or self.loaded.raw)
        self.save_applied(record, is_in_spec if applied else is_any_path)
        remember_applied_spec(data_root(self.options), self.loaded, () if applied else self.record.spec_edits)

    def save_applied(self, record: Record, scope: Scope = is_any_path) -> None:
        """Save the record after the spec's files were applied, so that the nodes get those files too. Raises StateError."""
        if (folder := spec_folder(self.loaded)) and not (self.is_managed or self.rehearsal):
            with explain_read_errors(folder):
                self.guard.files = collect_applied_files(self.loaded)
            record = replace(record, applied_files=self.guard.files.digest)
            forget_import_note(data_root(self.options), record.cluster)
        self.save(with_applied_edits(self, record, scope))

    def save(self, record: Record) -> None:
        """Save the record if it has changed. Raises StateError."""
        if record != self.record:
            self.record = self.adapters.state.save(record)

    def planned(self) -> list[dict[str, Any]]:
        """Return the steps that the dry run has found would change something."""
        lines = self.rehearsal.changes if self.rehearsal else []
        return [{"phase": x.phase, "node": x.node, "title": x.title, "predicted": x.predicted} for x in lines]

    def report_rehearsal(self) -> None:
        """Add the steps and warnings of this run to the report of a dry run."""
        if self.options.dry_run is not None and self.rehearsal:
            self.options.dry_run.steps += self.planned()
            self.options.dry_run.warnings += [text for texts in self.rehearsal.warnings.values() for text in texts]

    def resources(self, clouds: Sequence[str] = ()) -> list[str]:
        """Descriptions of all resources with the cluster's tag at the providers in use, and at these clouds."""
        names = dict.fromkeys([p.provider for p in self.loaded.spec.pools] + [x.provider for x in self.record.leases] + [*clouds])
        return [*self.dns_records(), *(text for name in names for text in self.machines(name).leftovers())]

    def dns_records(self) -> list[str]:
        """Describe the DNS names that the record lists as published."""
        return [f"DNS record {known.host} ({name})" for name, known in published_names(self.cluster(as_recorded=True)).items()]

    def login(self, node: Node, cluster: Cluster | None = None) -> Login:
        """Build a node's login, with its host keys. With `cluster`, the node can also be reached through the other nodes."""
        known = Cluster(spec=self.loaded.spec, record=self.record, plan=Plan(leases=()), nodes=cluster.nodes if cluster else ())
        return Logins(known, self._login_for).build(node)

    def _login_for(self, node: Node, record: Record) -> Login:
        return build_node_login(node, record, self.loaded.spec, self.options.user, own_key=uses_user_key(self.options, record))

    def is_switched_off(self) -> bool:
        """Whether all nodes are stopped and `sloth start` can start them. Asks only providers that this run has used."""
        return are_all_stopped(self._made.values(), self.record)

    def forget_machines(self) -> None:
        """Stop the providers' background work, and forget what they have listed."""
        for machines in self._made.values():
            if isinstance(machines, Ends):
                machines.end()
        self.changed_providers |= {name for name, made in self._made.items() if getattr(made, "has_changed", False)}
        self._made.clear()

    def end(self) -> None:
        """Stop all background work."""
        self.forget_machines()
        if service := self.__dict__.pop("service", None):
            service.end()
        if fetcher := self.__dict__.pop("fetcher", None):
            fetcher.close()

    def forget(self, *, backups: bool = False) -> None:
        """Delete all stored data of the cluster. The keys of its backups are deleted only if `backups` is set."""
        if address := state_address(self.options, self.loaded.spec.name):
            delete_pulumi_files(self.loaded.spec.name, data_root(self.options), address)
        forget_spec_location(data_root(self.options), self.loaded.spec.name)
        shutil.rmtree(git_cache_dir(self.options, self.loaded.spec.name), ignore_errors=True)
        self.adapters.state.delete(None if backups else record_after_delete(self.record))
        forget_pointer(address, data_root(self.options), self.loaded.spec.name)


@contextmanager
def run_context(
    options: Options,
    loaded: Loaded,
    command: Command,
    *,
    rehearse: bool = False,
    lock: bool = True,
    quiet: bool = False,
    replacing: Sequence[str] = (),
    silent: Collection[str] = (),
) -> Iterator[RunContext]:
    """Open everything that a run needs, and yield the run's context.

    Events go to the log and to `options.user` (if `quiet`, only uploads). The command's preconditions are checked first. A run
    that holds the lock then allows this machine's address in the cloud firewalls. Raises SlothError.
    """
    from sloth.runtime.kube_transport_for_phases import KubeTransport, renew_if_expired
    from sloth.ssh.share_connections import sharing_logins
    from sloth.ssh.step_batch_session import SshTransport

    spec, rehearse = loaded.spec, rehearse or options.dry_run is not None
    if command.on_managed:
        refuse_managed(spec, command.on_managed)
    state, lock = state_of(options, spec.name), lock and not rehearse
    with sharing_logins(), ExitStack() as stack:
        attributes: dict[str, str | bool] = {"k8s.cluster.name": spec.name, "sloth.dry_run": rehearse}
        stack.enter_context(tracing.span(f"run {command.name}", attributes, root=lock))
        if lock:
            stack.enter_context(hold_lock(state, command.name))
        record = state.load() or Record(cluster=spec.name)
        loaded = finalize_spec(options, loaded, record, command, changes=lock)
        if options.dry_run is not None and command.fetches:
            command = command.as_preview()
        log, bus = open_event_bus(stack, options, spec.name, command.name, changes=lock, quiet=quiet)
        transport = CountingTransport(SshTransport())
        renew = partial(renew_if_expired, open_run=partial(run_context, options, loaded))
        adapters = Adapters(
            transport=with_node_downloads(transport, spec, bus.emit),
            api=KubeTransport(lambda connection: context.with_tokens(connection), logs_for=options, renew=renew),  # noqa: PLW0108
            service=lambda: context.service,
            state=state,
            machines=lambda name: context.machines(name),  # noqa: PLW0108  `context` is made below, of these adapters
            supply=lambda architectures, etcd: context.supply(architectures, etcd),  # noqa: PLW0108
            dns=OctoDns,
            emit=bus.emit,
            stop=Stop(command.name),
            verb=command.name,
        )
        if lock:
            journal = resume_journal(state, data_root(options) / "clusters" / spec.name, bus.emit)
            adapters = replace(adapters, journal=stack.enter_context(closing(journal)))
        context = RunContext(command, options, loaded, adapters, record, Delivery(), transport, first_revision=record.revision)
        stack.callback(context.end)
        stack.callback(context.report_rehearsal)
        context.guard = make_state_guard(context, changes=lock, rehearses=rehearse, quiet=quiet, silent=silent)
        with enrich_errors_on_failure(context, log):
            with sync_with_repository(context, has_lock=lock), guarded_by(context.guard, needs_newest=lock or rehearse):
                _start_run(context, log, replacing, rehearse=rehearse, lock=lock)
                yield context
            warn_of_address_change(context)


def _start_run(context: RunContext, log: LogFile | None, replacing: Sequence[str], *, rehearse: bool, lock: bool) -> None:
    """Start a run: complete the spec, show its warnings, and check for unfinished operations.

    Then get the artifacts, and allow this machine in the firewalls. Raises SlothError.
    """
    if log and log.trouble:
        context.warn(log.trouble)
    ensure_cloud_requirements(context)
    if context.command.lifecycle == "creates":
        context.loaded = with_offered_minor(context.options, context.loaded, context.record, context.adapters)
    context.loaded = with_default_addons(context.loaded, context.record)
    for text in collect_spec_warnings(context.options, context.loaded, context.record, context.command):
        context.warn(text)
    refuse_if_blocked(context.loaded.spec, context.record, context.command.gate, replacing=replacing, changes=lock)
    context.load_artifacts()
    if rehearse:
        context.adapters, context.rehearsal = wrap_for_dry_run(context.adapters)
    if lock:
        allow_current_address(context)
    if (lock or rehearse) and (replacing or not is_idle_up(context)):
        context.guard.ask_cluster()
        context.adapters.stop.check()
