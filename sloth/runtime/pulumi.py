"""Sets up Pulumi, its state and the credentials for one cluster at one cloud."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth import registry
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.provider import Emit, Machines
from sloth.files.atomic_write import explain_read_errors, explain_write_errors
from sloth.files.directory_helpers import private
from sloth.model.cloud_plugin_types import Catalogue, PriceList, Wanted
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.plan import MachineRequest
from sloth.model.progress_event_types import Event
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

if TYPE_CHECKING:
    from sloth.engine.graceful_stop_on_ctrl_c import Stop
    from sloth.pulumi.remove_stale_locks import StateStorage
    from sloth.pulumi.workspace import Engine


def cloud_machines(
    cloud: Cloud,
    spec: ClusterSpec,
    *,
    root: Path,
    state: str = "",
    emit: Emit,
    stop: Stop,
    record: Callable[[], Record | None],
    pinned: Mapping[str, str] | None = None,
    before_change: Callable[[], object] = lambda: None,
) -> Machines:
    """Return the adapter for the cluster's machines at a cloud.

    Raises MachinesError, ConfigError or CredentialsError for missing requirements.
    """
    from sloth.clouds.detect_own_public_ip import public_address
    from sloth.clouds.resolve_firewall_sources import get_auto_cidr, resolve_access
    from sloth.pulumi.update_outdated_state import AdoptingMachines

    engine = build_pulumi_settings(cloud, spec, root, emit, state=state, key=known.engine_key if (known := record()) else None)
    # A node's address must not replace the operator's.
    resolve = partial(get_auto_cidr, known, cloud.name) if known and get_local_node_name() else public_address
    return AdoptingMachines(
        cloud=cloud,
        spec=spec,
        engine=replace(engine, before_change=before_change),
        stop=stop,
        record=record,
        access=cache(lambda: resolve_access(spec, resolve)),
        user_data=lambda request: _build_user_data(cloud, spec, request),
        pinned=pinned or {},
        has_had_state=partial(_has_had_stack, spec.name, root, state, cloud.name),
    )


def build_pulumi_settings(
    cloud: Cloud, spec: ClusterSpec, root: Path, emit: Emit, *, state: str = "", key: Secret | None = None
) -> Engine:
    """Build the Pulumi settings for one cluster at one cloud.

    `state` is the URL of the shared state, next to which Pulumi keeps its own state.

    `key` encrypts its secrets; without one, only queries and plans are possible.
    """
    from sloth.files.data_and_cache_directories import cache_dir
    from sloth.pulumi import cli_binary, plugins
    from sloth.pulumi.command import Command
    from sloth.pulumi.install import get_pulumi_home
    from sloth.pulumi.prepare_plugin_proxy import prepare_plugin_proxy
    from sloth.pulumi.supervise_parallel_stacks import ActivityTimer
    from sloth.pulumi.workspace import SCRATCH_KEY, Engine

    path, version = cli_binary.find_cli(cache_dir())
    home = get_pulumi_home()
    plugins.require_plugin(home, cloud.sdk)
    folder = root / "clusters" / spec.name / "engine"
    login = cloud.environment(spec)
    backend, variables = _prepare_backend(state, folder / "state", login)
    return Engine(
        cloud=cloud.name,
        project=_get_project_name(spec.name),
        command=Command(path, version, {}),
        home=home,
        work=folder / cloud.name,
        backend=backend,
        passphrase=key or SCRATCH_KEY,
        environment={**variables, **login, **prepare_plugin_proxy(cloud, home)},
        faults=cloud.list_faults(spec),
        config=cloud.config,
        former_settings=cloud.former_settings,
        pulse=ActivityTimer(cloud.longest_wait),
        nodes=sum(pool.count for pool in spec.pools),
        emit=emit,
        find_prices=lambda wanted: query_prices(cloud, spec, wanted, emit),
        sweep=partial(_remove_dead_locks, spec.name, root, state),
    )


def remove_pulumi_locks(cluster: str, root: Path, state: str) -> list[str]:
    """Remove the locks of dead Pulumi processes, and return the locks' owners.

    Raises StateError if an owner is still running on this machine.
    """
    from sloth.pulumi.remove_stale_locks import unlock_all_stacks

    shelf, below = _open_state_storage(cluster, root, state)
    return unlock_all_stacks(shelf, _get_project_name(cluster), below)


def delete_pulumi_files(cluster: str, root: Path, state: str) -> None:
    """Delete the Pulumi files of a deleted cluster, such as its history. Raises StateError."""
    from sloth.pulumi.remove_stale_locks import purge_removed_stack_files

    shelf, below = _open_state_storage(cluster, root, state)
    purge_removed_stack_files(shelf, _get_project_name(cluster), below)


def read_pulumi_state(cluster: str, root: Path, state: str) -> dict[str, bytes]:
    """Return the files of the cluster's stacks. Raises StateError."""
    from sloth.pulumi.copy_stack_state import read_stacks

    shelf, below = _open_state_storage(cluster, root, state)
    with explain_read_errors(root):
        return read_stacks(shelf, _get_project_name(cluster), below)


def write_pulumi_state(cluster: str, root: Path, state: str, stacks: Mapping[str, bytes], *, overwrites: bool = False) -> None:
    """Store the files of the cluster's stacks. Newer files are replaced only with `overwrites`. Raises StateError."""
    from sloth.pulumi import success_marker
    from sloth.pulumi.copy_stack_state import write_stacks

    shelf, below = _open_state_storage(cluster, root, state)
    with explain_write_errors(root):
        for name in write_stacks(shelf, _get_project_name(cluster), stacks, below, overwrites=overwrites):
            for work in (root / "clusters" / cluster / "engine").glob("*/"):
                success_marker.clear_success_marker(work, name.partition(".")[0])  # it is about the state that was replaced


def _has_had_stack(cluster: str, root: Path, state: str, stack: str) -> bool:
    from sloth.pulumi.copy_stack_state import has_had_stack

    shelf, below = _open_state_storage(cluster, root, state)
    return has_had_stack(shelf, _get_project_name(cluster), stack, below)


def _remove_dead_locks(cluster: str, root: Path, state: str, stack: str) -> list[str]:
    from sloth.pulumi.remove_stale_locks import remove_dead_locks

    shelf, below = _open_state_storage(cluster, root, state)
    return remove_dead_locks(shelf, _get_project_name(cluster), stack, below)


def _open_state_storage(cluster: str, root: Path, state: str) -> tuple[StateStorage, str]:
    """Return the storage that holds Pulumi's state, and the prefix of Pulumi's paths in that storage."""
    from sloth.object_store.parse_state_url import parse_url
    from sloth.pulumi.remove_stale_locks import DirectoryStorage

    if not state:
        return DirectoryStorage(root / "clusters" / cluster / "engine" / "state"), ""
    location = parse_url(state)
    if location.scheme == "file":
        return DirectoryStorage(location.folder / "engine"), ""
    from sloth.object_store.compare_and_swap_store import connect

    return connect(location), "engine/"


def _get_project_name(cluster: str) -> str:
    return f"sloth-{cluster}"


def _prepare_backend(state: str, folder: Path, login: Mapping[str, Secret | str]) -> tuple[str, Mapping[str, Secret | str]]:
    """Return the URL of Pulumi's state, and the environment that it needs besides the cloud's.

    The state is next to the shared records, or in the cluster's directory.
    """
    from sloth.object_store.parse_state_url import build_pulumi_backend
    from sloth.object_store.pulumi_login import keep_shell_login

    url, variables = build_pulumi_backend(state) if state else (f"file://{folder}", {})
    if url.startswith("file://"):
        private(Path(url.removeprefix("file://")))
    if url.startswith("s3://"):
        return keep_shell_login(url, login)
    return url, variables


def _build_user_data(cloud: Cloud, spec: ClusterSpec, request: MachineRequest) -> Secret:
    from sloth.clouds.user_data import render_user_data
    from sloth.mesh.wireguard_setup_steps import PACKAGES
    from sloth.pulumi.assign_servers_to_stacks import build_server_plan

    volumes = build_server_plan(request.name, request.placement, None).volumes if request.placement else ()
    packages = (*PACKAGES, *registry.distribution(spec.kubernetes.distribution).packages)
    if spec.network.proxy:  # its password must not be in user data, which pods can read: packages come later, over SSH
        packages = ()
    return render_user_data(request, packages, volumes, cloud.user, files=cloud.files, way_out=cloud.way_out(spec))


def query_catalogue(cloud: Cloud, spec: ClusterSpec) -> Catalogue:
    """Query the cloud's catalogue for this account through Pulumi.

    A long catalogue is limited to what the spec (or the example) names.

    Leaves nothing behind. Raises MachinesError or CredentialsError.
    """
    from tempfile import TemporaryDirectory

    from sloth.clouds.choose_size_location_image import catalogue_request
    from sloth.pulumi.cloud_queries import query_cloud

    request = catalogue_request(cloud, spec)
    request = Wanted(
        sizes=request.sizes or (cloud.example["size"],),
        locations=request.locations or (cloud.example["location"],),
        images=request.images or (cloud.default_image, *cloud.fallback_images),
    )
    with TemporaryDirectory(prefix="sloth-") as folder:
        offer = query_cloud(
            build_pulumi_settings(cloud, spec, Path(folder), lambda _event: None), lambda: cloud.catalogue(spec, request)
        )
    return replace(offer, listed=query_prices(cloud, spec, request))


def query_prices(cloud: Cloud, spec: ClusterSpec, wanted: Wanted, emit: Emit = lambda _event: None) -> PriceList:
    """Read the cloud's price list, logging in through Pulumi if the list requires that. A failure causes only a note."""
    from tempfile import TemporaryDirectory

    from sloth.pulumi.cloud_queries import query_cloud
    from sloth.runtime.fetch_cloud_prices import find_prices

    def log_in() -> str:
        with TemporaryDirectory(prefix="sloth-") as folder:
            return query_cloud(build_pulumi_settings(cloud, spec, Path(folder), lambda _event: None), cloud.access_token)

    prices = find_prices(cloud, spec, wanted, log_in if cloud.prices_need_login else str)
    if prices.failure:
        emit(Event(kind="note", title=prices.failure))
    return prices
