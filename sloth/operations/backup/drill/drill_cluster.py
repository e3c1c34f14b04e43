"""The throw-away cluster of a drill: its name, its private directory with a separate state, and its deletion."""

from __future__ import annotations

import hashlib
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from sloth import registry
from sloth.backup.manifest import Manifest
from sloth.backup.state_entries import get_keyring, with_merged_keys
from sloth.certificates.self_signed import create_self_signed
from sloth.config.load import Loaded, load_recorded_spec
from sloth.contracts.provider import Machines, MakesMachines
from sloth.errors import MachinesError, StateError
from sloth.files.atomic_write import explain_write_errors, hold_flock, replace_file
from sloth.files.data_and_cache_directories import find_existing_ancestor
from sloth.files.directory_helpers import private
from sloth.files.go_safe_yaml_writer import yaml_text
from sloth.model.common_command_options import Options
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.saved_cluster_state import Record
from sloth.model.text_formatting import format_size
from sloth.operations.backup.drill.drill_spec import PROVIDER, build_drill_spec, build_minimal_spec
from sloth.runtime.find_version_lock_file import LOCK, lock_path
from sloth.runtime.load_spec_and_state import data_root, state_of

_GIB = 1 << 30
_LEAST_MEMORY = 2 * _GIB  # of the copy
_NODE_DISK = 2 * _GIB  # for the node's image and its etcd


@dataclass(frozen=True)
class DrillCluster:
    """The throw-away copy of one cluster. The directory `home` outlives the copy, and holds the lock and the last drill's log."""

    home: Path

    @classmethod
    def of(cls, options: Options, cluster: str) -> DrillCluster:
        return cls(data_root(options).resolve() / "drills" / cluster)

    @property
    def name(self) -> str:
        """The drill cluster's name, which no user would choose.

        Every drill uses the same name, so that a drill finds the leftovers of a killed drill.
        """
        return f"drill-{hashlib.sha256(os.fsencode(self.home)).hexdigest()[:12]}"

    @property
    def folder(self) -> Path:
        return self.home / "copy"

    @property
    def kubeconfig(self) -> Path:
        return self.folder / "kubeconfig"

    @property
    def certificate(self) -> Path:
        """The file with the client certificate and its key.

        The API's port requires this certificate, because the drill cluster accepts logins that production has since revoked.
        """
        return self.folder / "entry.pem"

    @property
    def log(self) -> Path:
        return self.home / "drill.log"

    def options(self, given: Options) -> Options:
        """Return the options for runs on the drill cluster. No option selects the real cluster or its state."""
        files = (self.folder / "sloth.yaml",)
        return replace(given, files=files, env="", cluster="", state="", state_dir=self.folder / "data", log_name="")

    @contextmanager
    def alone(self) -> Iterator[None]:
        """Lock out other drills of this cluster. The system releases the lock when the process ends. Raises StateError."""

        def refuse() -> None:
            summary = f"another drill of {self.home.name} is running on this machine"
            raise StateError(
                "backup/drill-running", summary, hint="wait for that drill, or stop it with Ctrl-C where it is running"
            )

        with hold_flock(self.home / "lock", refuse):
            yield

    def prepare(self, options: Options, source: Loaded, record: Record) -> None:
        """Write the drill cluster's spec, pins and state. The state has only what opens the backups, as after `sloth down`."""
        document = build_drill_spec(self.name, source, choose_memory_limit() >> 20, self.certificate)
        pins = lock_path(source)
        with explain_write_errors(self.folder):
            replace_file(private(self.folder) / "sloth.yaml", yaml_text(document).encode())
            replace_file(self.certificate, b"".join(create_self_signed(self.name, ["127.0.0.1"], mutual=True)))
            if pins and pins.is_file():
                replace_file(self.folder / LOCK, pins.read_bytes())
        seed = with_merged_keys(Record(cluster=self.name, components=record.components), get_keyring(record))
        state = state_of(self.options(options), self.name)
        state.lock("drill")
        try:
            state.save(seed)
        finally:
            state.unlock()

    def exists(self) -> bool:
        """Return whether anything is left of the drill cluster. Raises MachinesError if Docker does not respond."""
        return bool(self._machines().leftovers()) or self.folder.exists()

    def save_log(self) -> None:
        """Save the log of the drill cluster's last run next to its directory."""
        for log in sorted(self.folder.glob("data/logs/*/*.log"))[-1:]:
            with explain_write_errors(self.home):
                replace_file(self.log, log.read_bytes())

    def delete(self) -> None:
        """Delete the containers and the directory. Needs neither the spec nor the state. Raises MachinesError, StateError."""
        machines = self._machines()
        try:
            machines.destroy()
        finally:  # the folder may have decrypted data
            if self.folder.exists():
                with explain_write_errors(self.folder):
                    shutil.rmtree(self.folder)
        left = machines.leftovers()
        if left:
            summary = "the copy was not deleted completely"
            raise MachinesError("backup/drill-leftovers", summary, detail="\n".join(left), hint="sloth backup drill --delete")

    def _machines(self) -> Machines:
        provider = registry.provider(PROVIDER)
        assert isinstance(provider, MakesMachines)  # noqa: S101  it is part of sloth
        return provider.machines(load_recorded_spec(build_minimal_spec(self.name)).spec, lambda _event: None, Delivery())


def choose_memory_limit() -> int:
    """Return the drill cluster's memory limit in bytes: half of this machine's, so a large cluster's pods cannot take it all."""
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2


def require_disk_and_memory(copy: DrillCluster, manifest: Manifest) -> None:
    """Raise MachinesError if this machine is certainly too small. Volumes need more than their compressed size."""
    sizes = [manifest.data_size, *(volume.total_size for volume in manifest.volumes)]
    disk = _NODE_DISK + sum(sizes) + 2 * max(sizes)  # one file at a time lies here, encrypted and decrypted
    free = shutil.disk_usage(find_existing_ancestor(copy.home)).free
    problems = []
    if free < disk:
        problems.append(f"it needs at least {format_size(disk)} of disk, and {copy.home.parent} has {format_size(free)}")
    if choose_memory_limit() < _LEAST_MEMORY:
        problems.append(f"it needs a machine with {format_size(2 * _LEAST_MEMORY)} of memory")
    if problems:
        summary = f"this machine is too small to drill {manifest.name}"
        raise MachinesError(
            "backup/drill-no-room", summary, detail="\n".join(problems), hint=f"sloth backup verify {manifest.name}"
        )
