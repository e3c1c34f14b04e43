"""Prepares the autoscaler to use the spec and pinned versions of the last `sloth up`, never a file being edited."""

from __future__ import annotations

from sloth import registry
from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.config.load import Loaded
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.contracts.state_backend_protocols import State
from sloth.errors import MachinesError, UsageError
from sloth.model.maintenance_settings import get_local_node_name
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.runtime.find_version_lock_file import lock_path


def require_record(state: State, name: str) -> Record:
    """Load the state of a cluster that has been created. Raises UsageError, StateError."""
    record = state.load()
    if record is None or not (record.founded and record.document and record.mesh_seed):
        raise UsageError("usage/unknown-cluster", f"cluster `{name}` not found in the state", hint="sloth state list")
    return record


def list_required_clouds(spec: ClusterSpec) -> list[Cloud]:
    """List the clouds for which this computer needs Pulumi."""
    if get_local_node_name():
        return list_node_managed_clouds(spec)
    plugins = map(registry.provider, dict.fromkeys(pool.provider for pool in spec.pools))
    return [plugin for plugin in plugins if isinstance(plugin, Cloud)]


def ensure_pulumi_installed(loaded: Loaded) -> None:
    """Install Pulumi and its plugins if they are missing, as in a new pod. Raises SlothError."""
    from sloth.files.data_and_cache_directories import cache_dir
    from sloth.pulumi import cli_binary, install, plugins

    for cloud in list_required_clouds(loaded.spec):
        try:
            cli_binary.find_cli(cache_dir())
        except MachinesError:
            install.install_pulumi_cli(authorities=loaded.spec.network.authorities_pem())
        if not plugins.is_plugin_available(install.get_pulumi_home(), cloud.sdk):
            locks = [path] if (path := lock_path(loaded)) else []
            install.install_plugin(cloud.sdk, locks=locks, authorities=loaded.spec.network.authorities_pem())
