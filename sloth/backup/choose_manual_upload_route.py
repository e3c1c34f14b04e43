"""Determines whether a node can upload a manual backup directly, and starts the node's backup job accordingly."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from sloth.backup.catalogue import build_upload_settings, mark
from sloth.backup.location import BackupLocation
from sloth.backup.names import MARK, build_backup_name, build_volume_filename
from sloth.backup.remove_systemd_timer import SEND
from sloth.backup.scripts import JOB, MANUAL, UploadSettings, render_template
from sloth.backup.state_entries import get_installed_schedule
from sloth.errors import SlothError
from sloth.model.node_step_types import Do, Put, Script, Step, run_steps
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import ClusterSpec

_AS_SCHEDULED = UploadSettings(f'exec sh {SEND} "$@"\n')


@dataclass(frozen=True)
class UploadRoute:
    """How a node may upload directly to the backup location, or the `obstacle` that prevents a direct upload."""

    sending: UploadSettings | None = None
    probe: str = ""  # the file for the sender's `--check`
    obstacle: str = ""


@contextmanager
def prepare_upload_route(spec: ClusterSpec, record: Record, location: BackupLocation) -> Iterator[UploadRoute]:
    """Yield the upload route, which a node can test until the block ends. Raises StateError."""
    mark(location)
    route = _find_upload_route(spec, record)
    if route.sending is None or not spec.backup.to.startswith("file:"):
        yield route
        return
    # A node may have another disk at that path.
    probe = f"{MARK}.{secrets.token_hex(8)}"
    location.write(probe, b"")
    try:
        yield UploadRoute(route.sending, probe)
    finally:
        location.delete(probe)


def check_upload_route(route: UploadRoute) -> Script[str]:
    """Return why the node cannot reach the backup location, or "" if the node can."""
    if route.sending is None:
        return route.obstacle
    check = Do(
        title="test the backup location",
        run=f"! sh {MANUAL} check {route.probe} || echo reached",
        env=_build_credentials_env(route.sending),
    )
    _, tried = yield from run_steps([put_job_file("send", route.sending.program), check])
    if tried.out == "reached":
        return ""
    cause = tried.err.strip().rpartition("\n")[2].removeprefix("backup: ")
    return f"the node cannot store them ({cause or 'the backup location gave no response'})"


def start_backup_job_steps(sending: UploadSettings | None, addresses: Mapping[str, str]) -> list[Step]:
    """Start the backup job for the volumes of the nodes in `addresses`.

    Without `sending`, the job relays the volume backups through this machine.
    """
    start = f"sh {MANUAL} start" if sending else f"sh {MANUAL} start relay"
    sending = sending or UploadSettings(render_template("send_relay.sh"))
    return [
        put_job_file("send", sending.program),
        put_job_file("nodes", "".join(f"{name} {address}\n" for name, address in addresses.items())),
        Do(title="start the job", run=start, env=_build_credentials_env(sending)),
    ]


def put_job_file(name: str, content: str) -> Put:
    """Write a file into the job's folder."""
    return Put(path=f"{JOB}/{name}", content=content, mode=0o600)


def _build_credentials_env(sending: UploadSettings) -> dict[str, Secret]:
    return {"PLACE_KEY": sending.curl} if sending.curl else {}


def _find_upload_route(spec: ClusterSpec, record: Record) -> UploadRoute:
    probe = build_volume_filename(build_backup_name(spec.name, 0), 0)  # a name that the policy of the nodes' key allows
    schedule, to = get_installed_schedule(record)
    is_scheduled = bool(schedule and to) and to == spec.backup.to
    # The key of this machine can read and delete backups. Only a schedule gives it to nodes, after a warning.
    if spec.backup.to.startswith("s3:") and not (spec.backup.node_access_key or is_scheduled):
        return UploadRoute(obstacle="the nodes have no key for the bucket; set spec.backup.nodeAccessKey")
    try:
        return UploadRoute(build_upload_settings(spec), probe)
    except SlothError as error:  # a colleague may lack the key that the nodes have
        return UploadRoute(_AS_SCHEDULED, probe) if is_scheduled else UploadRoute(obstacle=error.summary)
