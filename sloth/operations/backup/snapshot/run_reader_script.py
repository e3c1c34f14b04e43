"""Opens backups with the script `reader.sh`, on a control-plane node, or on this machine if the cluster is gone.

Decrypted data goes straight to the script. The script deletes the data when sloth exits for any reason.
"""

from __future__ import annotations

import io
import json
import secrets
import tarfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from importlib.resources import files
from shlex import quote

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from sloth import registry
from sloth.backup.location import BackupLocation
from sloth.backup.manifest import Manifest
from sloth.backup.names import ARCHIVE
from sloth.backup.scripts import RUN
from sloth.contracts.distribution_backup_protocol import HasApiServerProgram, SealsSecretKeys, require_backups
from sloth.contracts.lifecycle import KeepsSecretKeys
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError, flat
from sloth.model.architecture import get_local_platform
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.kubernetes_version_rules import minor
from sloth.model.progress_event_types import Activity
from sloth.model.redaction import redact
from sloth.model.timeout_factor import stretched
from sloth.operations.backup.snapshot.fetch_etcd_and_apiserver import ETCD, SERVER, fetch_programs
from sloth.operations.backup.snapshot.read_kubernetes_objects import Snapshot
from sloth.phases.discovery import find_server_phases
from sloth.phases.find_control_plane_node import require_working_server
from sloth.runtime.load_spec_and_state import data_root
from sloth.runtime.open_backup_files import read_decrypted
from sloth.runtime.run_context import RunContext
from sloth.runtime.volume_backups import require_backup_key
from sloth.ssh.request_response_script import Ended, InteractiveScript, start_here, start_script_on_node

_PIECE = 4 << 20  # bytes of one request
_SPARE_KIB = 400 * 1024  # for programs, and etcd's log
_NO_PROGRAM = (":", ":")
# Webhooks and aggregated APIs are dialled through this, where nobody listens (kubernetes.io, "Set up Konnectivity service").
_DEAD_END = {"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": "/dev/null"}}}
_EGRESS = {
    "apiVersion": "apiserver.k8s.io/v1beta1",
    "kind": "EgressSelectorConfiguration",
    "egressSelections": [{"name": name, "connection": _DEAD_END} for name in ("cluster", "controlplane")],
}


@dataclass
class Reader:
    """A running `reader.sh`. It serves one backup at a time."""

    context: RunContext
    place: BackupLocation
    dialogue: InteractiveScript
    where: str
    architecture: str
    lacking: set[str] = field(default_factory=set)  # programs that it has yet to be sent

    def open(self, manifest: Manifest) -> Snapshot:
        """Open a backup instead of the previous backup. The API server starts with the first request. Raises SlothError."""
        self.context.options.user.notify(Activity(f"reading {manifest.name} on {self.where}"))
        self._ask(f"open_backup {3 * manifest.data_size // 1024 + _SPARE_KIB}")
        file, title = manifest.name + ARCHIVE, f"the archive of {manifest.name}"
        key = require_backup_key(self.context, manifest)
        self._send(
            "archive", read_decrypted(self.context, self.place, file, sha256=manifest.archive_sha256, key=key, title=title)
        )
        self._send_programs(manifest, ETCD)
        self._ask(f"start_etcd {manifest.data_sha256}")
        keys = self._ask("list_keys").decode(errors="replace").split("\n")
        return Snapshot(keys, start=lambda: self._start_server(manifest), get=lambda path: self._ask(f"get {path}"))

    def _start_server(self, manifest: Manifest) -> None:
        self._send_programs(manifest, [SERVER])
        token = secrets.token_hex(32)
        key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            Encoding.PEM, PrivateFormat.TraditionalOpenSSL, NoEncryption()
        )
        self._send("key", [key])
        self._send("tokens", [f"{token},reader,reader\n".encode()])
        self._send("login", [f'header = "Authorization: Bearer {token}"\n'.encode()])
        self._send("egress", [json.dumps(_EGRESS).encode()])
        self._send("encryption", [self._read_encryption(manifest)])
        self._ask(f"start_server {self.context.loaded.spec.network.services}")

    def _read_encryption(self, manifest: Manifest) -> bytes:
        """Return the Secrets' encryption keys from the time of the backup. The cluster's current keys may differ."""
        distribution = registry.distribution(manifest.distribution)
        read_file = _make_tar_reader(self._ask("print_files"))
        if isinstance(distribution, KeepsSecretKeys):
            return read_file(distribution.encryption_file())
        if isinstance(distribution, SealsSecretKeys):
            return distribution.unseal_encryption(read_file, lambda prefix: self._ask(f"list_values {prefix}").split())
        return b""

    def _send_programs(self, manifest: Manifest, names: Iterable[str]) -> None:
        wanted = self.lacking.intersection(names)
        for program in fetch_programs(self.context, manifest, wanted, self.architecture) if wanted else ():
            self._send(f"../bin/{program.name}", program.read())
        self.lacking -= wanted

    def _send(self, file: str, pieces: Iterable[bytes]) -> None:
        waiting = bytearray()
        for piece in pieces:
            waiting += piece
            if len(waiting) >= _PIECE:
                self._ask(f"append {file} {len(waiting)}", bytes(waiting))
                waiting.clear()
        self._ask(f"append {file} {len(waiting)}", bytes(waiting))

    def _ask(self, request: str, data: bytes = b"") -> bytes:
        code, output = self.dialogue.ask(request, data)
        if code:
            # What `get` has printed before it failed is a part of an object.
            said = f"curl ended with {code}" if request.startswith("get ") else output.decode(errors="replace")[-2000:]
            raise _not_readable_error(self.where, f"{request.split(maxsplit=1)[0]}: {said}")
        return output


@contextmanager
def open_reader(context: RunContext, location: BackupLocation, newest: Manifest) -> Iterator[Reader]:
    """Start a reader that can open `newest` and older backups. Raises SlothError."""
    cluster, problem = _find_server(context, newest)
    where = require_working_server(cluster).name if cluster else "this machine"
    try:
        with ExitStack() as stack:
            if cluster:
                yield _start_on_server(stack, context, location, cluster)
            else:
                yield _start_locally(stack, context, location, problem)
    except Ended as cause:
        raise _not_readable_error(where, str(cause)) from cause


def _find_server(context: RunContext, newest: Manifest) -> tuple[Cluster | None, str]:
    """Return the cluster if a control-plane node can read the backup. Otherwise return the reason why no node can."""
    if not any(known.joined for known in context.record.nodes.values()):
        return None, "the cluster has no nodes"
    try:
        cluster = context.attempt(find_server_phases(context.tools), context.cluster(as_recorded=True))
    except Interrupted:
        raise
    except (SlothError, ManyErrors) as error:
        return None, flat([error])[0].summary
    if minor(newest.kubernetes) > minor(cluster.version):
        return None, f"{newest.name} is of a newer Kubernetes than the cluster"
    return cluster, ""


def _start_on_server(stack: ExitStack, context: RunContext, location: BackupLocation, cluster: Cluster) -> Reader:
    node, distribution = require_working_server(cluster), context.tools.distribution
    etcd = require_backups(distribution).scratch_etcd(cluster)
    server = distribution.scratch_api_server() if isinstance(distribution, HasApiServerProgram) else _NO_PROGRAM
    dialogue = stack.enter_context(start_script_on_node(context.login(node, cluster), write_script(RUN, etcd, server)))
    lacking = {SERVER} if server is _NO_PROGRAM else set()
    return Reader(context, location, dialogue, node.name, cluster.architecture(node.name), lacking)


def _start_locally(stack: ExitStack, context: RunContext, location: BackupLocation, problem: str) -> Reader:
    system, architecture = get_local_platform()
    if system != "linux":
        summary = "reading a backup needs a control-plane node or Linux: kube-apiserver is not released for this system"
        raise KubernetesError("backup/not-readable", summary, detail=problem, hint="sloth backup drill --keep")
    context.options.user.notify(f"no node can read the backup: {problem}")
    root = data_root(context.options).resolve() / "clusters" / context.loaded.spec.name
    dialogue = stack.enter_context(start_here(write_script(str(root), _NO_PROGRAM, _NO_PROGRAM)))
    return Reader(context, location, dialogue, "this machine", architecture, {SERVER, *ETCD})


def write_script(root: str, etcd: tuple[str, str], server: tuple[str, str]) -> str:
    """Return `reader.sh`, completed with its directory and the shell functions that find and release each program."""
    head = [
        f"root={quote(root)} factor={max(1, round(stretched(1.0)))}",
        f"find_etcd() {{\n{etcd[0]}\n}}",
        f"find_server() {{\n{server[0]}\n}}",
        f"release_programs() {{\n{etcd[1]}\n{server[1]}\n}}",
    ]
    return "\n".join([*head, files(__package__).joinpath("reader.sh").read_text(encoding="utf-8")])


def _make_tar_reader(archive: bytes) -> Callable[[str], bytes]:
    """Return a function that reads a path from `files.tar`. The function returns b"" for a missing path."""
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        contents = {f"/{entry.name}": stream.read() for entry in tar if entry.isfile() and (stream := tar.extractfile(entry))}
    return lambda path: contents.get(path, b"")


def _not_readable_error(where: str, detail: str) -> KubernetesError:
    summary = f"the backup could not be read on {where}"
    return KubernetesError("backup/not-readable", summary, detail=redact(detail.strip()), hint="sloth backup verify")
