"""Supplies `sloth.phases.maintenance.install` with the running sloth's code, its libraries and the operator's secrets."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property, partial

from sloth import registry
from sloth.artifacts.blob_store import Store
from sloth.artifacts.disk_full import explain_full_disk
from sloth.artifacts.find_python_wheels import Pin, WheelFinder, read_pip_settings
from sloth.clouds.resolve_firewall_sources import list_node_managed_clouds
from sloth.config.load import Loaded
from sloth.errors import ConfigError, CredentialsError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.autoscaler_server_placement import is_autoscaler_served_on_nodes
from sloth.model.node_binary_and_image_types import Artifact
from sloth.model.node_step_types import Upload
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import ClusterSpec
from sloth.node_setup.maintenance.install_and_remove_steps import DOWNLOADS
from sloth.phases.maintenance.install import InstallMaintenance
from sloth.runtime.fetch_node_artifacts import uses_node_downloads
from sloth.runtime.maintenance.pack_sloth_code import digest_code, pack_code, select_pins
from sloth.runtime.maintenance.select_secrets_for_nodes import (
    Content,
    list_inherited_files,
    list_secret_readers,
    read_backup_keys,
)

_PARALLEL_DOWNLOADS = 6  # libraries


class NodeInstaller:
    """Implements `Installer` for one run."""

    def __init__(self, loaded: Loaded, *, rehearses: bool) -> None:
        self.rehearses = rehearses
        only_scales = any(pool.autoscale for pool in loaded.spec.pools) and not loaded.spec.has_rounds
        self.title = "Serve the autoscaler" if only_scales else InstallMaintenance.title
        self.inherited = list_inherited_files(loaded)
        self._loaded = loaded
        self._archives: dict[tuple[str, int], list[Upload]] = {}
        self._mutex = threading.Lock()

    def name_release(self, architecture: str, python: int) -> str:
        return hashlib.sha256(repr((digest_code(), self._pins, architecture, python)).encode()).hexdigest()[:16]

    def list_archives(self, architecture: str, python: int) -> list[Upload]:
        if self.rehearses:
            return []
        with self._mutex, explain_full_disk():
            if (architecture, python) not in self._archives:
                store = Store(cache_dir())
                finder = WheelFinder(store, read_pip_settings(), self._loaded.spec.network.authorities_pem())
                with ThreadPoolExecutor(_PARALLEL_DOWNLOADS, thread_name_prefix="wheels") as pool:
                    wheels = list(pool.map(partial(self._prepare_wheel_upload, finder, architecture, python), self._pins))
                code = store.put([pack_code()])
                own = Upload(path=f"{DOWNLOADS}/sloth.zip", source=str(code.path), sha256=code.sha256, mode=0o600)
                self._archives[architecture, python] = [*wheels, own]
            return self._archives[architecture, python]

    def read_secrets(self, record: Record) -> dict[str, Content | CredentialsError]:
        keys = (
            {"backup-keys": _read_or_return_error(partial(read_backup_keys, record))}
            if self._loaded.spec.prunes_in_rounds
            else {}
        )
        return self._secrets | keys

    @cached_property
    def _pins(self) -> list[Pin]:
        return _select_pins(self._loaded.spec)

    @cached_property
    def _secrets(self) -> dict[str, Content | CredentialsError]:
        return {name: _read_or_return_error(read) for name, read in list_secret_readers(self._loaded).items()}

    def _prepare_wheel_upload(self, finder: WheelFinder, architecture: str, python: int, pin: Pin) -> Upload:
        wheel = finder.find(pin, architecture, python)
        upload = partial(Upload, path=f"{DOWNLOADS}/{wheel.name}", sha256=wheel.sha256, mode=0o600)
        if not (uses_node_downloads(self._loaded.spec) and finder.is_public(wheel)):
            return upload(source=str(finder.fetch(wheel).path))
        file = Artifact(
            name=pin.name, version=pin.version, kind="binary", sha256=wheel.sha256, size=0, file=wheel.name, url=wheel.url
        )
        return upload(source="", download=file)


def _select_pins(spec: ClusterSpec) -> list[Pin]:
    foreign = {pool.provider for pool in spec.pools} - registry.list_bundled("providers")
    foreign |= {spec.kubernetes.distribution} - registry.list_bundled("distributions")
    if foreign:
        summary = f"nodes cannot run sloth with a plugin from another package: {', '.join(sorted(foreign))}"
        hint = "remove spec.maintenance and spec.notify" if spec.has_rounds else "give the addon `autoscaler` the value `address`"
        raise ConfigError("config/maintenance", summary, hint=hint)
    extras = {"state": spec.prunes_in_rounds, "autoscaler": is_autoscaler_served_on_nodes(spec)}
    return select_pins(
        [*(cloud.sdk.extra for cloud in list_node_managed_clouds(spec)), *(name for name in extras if extras[name])]
    )


def _read_or_return_error(read: Callable[[], Content]) -> Content | CredentialsError:
    try:
        return read()
    except CredentialsError as error:
        return error
