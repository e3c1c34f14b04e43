"""Opens the backup location for commands that read backups.

Without `spec.backup.to`, the location includes the backups on the control-plane nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

from sloth.backup.catalogue import open_backup_location
from sloth.backup.control_plane_storage import ControlPlaneLocation, build_listing_command, is_on_control_plane
from sloth.backup.location import BackupLocation
from sloth.backup.state_entries import get_keyring
from sloth.backup.storage import DECRYPTED_PREFIX, DirectoryLocation
from sloth.config.load import Loaded
from sloth.errors import Interrupted, ManyErrors, SlothError, StepError, flat
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.files.directory_helpers import private
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.command_preconditions import LOOKUP
from sloth.model.common_command_options import Options
from sloth.model.node import Login
from sloth.model.node_step_types import Ask, run_step
from sloth.model.phase_and_request_types import PhaseRun
from sloth.model.text_formatting import format_short_list
from sloth.phases.discovery import connect_phases
from sloth.phases.unreachable import run_on_reachable_nodes
from sloth.runtime.load_spec_and_state import data_root, peek_record
from sloth.runtime.run_context import run_context

_HEAD_SIZE = 4096  # bytes; more than the encryption header of a volume backup


def open_location(options: Options, loaded: Loaded) -> BackupLocation:
    """Open the backup location that holds all backups of a cluster. Raises SlothError."""
    location = open_backup_location(options, loaded.spec)
    if not is_on_control_plane(loaded.spec):
        return location
    nodes = _ControlPlaneBackups(options, loaded)
    return ControlPlaneLocation(location, nodes.list_files, nodes.download)


@dataclass(frozen=True)
class _ListStoredBackups:
    by_node: dict[str, str] = field(default_factory=dict)
    title: str = "List the backups on the control plane"

    def run(self, cluster: Cluster) -> PhaseRun:
        ask = Ask(title="list the stored backups", run=build_listing_command(_HEAD_SIZE))
        cluster, answers = yield from run_on_reachable_nodes(
            cluster, self.title, {x.name: run_step(ask) for x in cluster.control_plane}
        )
        self.by_node.update({name: answer.out for name, answer in answers.items()})
        return cluster


@dataclass(frozen=True)
class _ControlPlaneBackups:
    options: Options
    loaded: Loaded
    logins: dict[str, Login] = field(default_factory=dict)

    def list_files(self) -> list[tuple[str, str]]:
        """List the backup files on each control-plane node.

        An unreachable node causes only a warning, because it may be the reason for a restore.
        """
        record = peek_record(self.options, self.loaded.spec.name)
        if record is None or not get_keyring(record):
            return []
        servers = {lease.name for lease in record.leases if lease.role == "control-plane" and record.node(lease.name).joined}
        if not servers:
            return []
        phase, cause = _ListStoredBackups(), "no response"
        try:
            with run_context(self.options, self.loaded, LOOKUP, lock=False, quiet=True) as context:
                cluster = context.attempt([*connect_phases(context.tools), phase], context.cluster(as_recorded=True))
                self.logins.update({name: context.login(cluster.node(name), cluster) for name in phase.by_node})
        except Interrupted:
            raise
        except (SlothError, ManyErrors) as error:
            cause = flat([error])[0].summary
        if unreachable := sorted(servers - set(self.logins)):
            self.options.user.warn(f"the backups on {format_short_list(unreachable)} cannot be used: {cause}")
        return [(name, phase.by_node[name]) for name in self.logins]

    def download(self, node: str, path: str) -> Iterator[bytes]:
        """Yield a file of a node in chunks. Raises SlothError."""
        from sloth.ssh.download import save_output  # slow to import

        parent = cluster_dir(data_root(self.options), self.loaded.spec.name)
        private(parent)
        with TemporaryDirectory(prefix=DECRYPTED_PREFIX, dir=parent) as folder:
            done = save_output(self.logins[node], 'cat -- "$1"', f"fetch {path}", Path(folder, "file"), path=path)
            if done.exit:
                raise StepError(
                    "backup/fetch", f"{node}: cannot read {path}", detail=done.err, where=node, hint="sloth backup list"
                )
            yield from DirectoryLocation(Path(folder)).pieces("file")
