"""Builds the steps that install and remove the backup programs, keys and systemd units on nodes."""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote

from sloth.backup import scripts
from sloth.backup.read_key_certificate import list_replaced_fingerprints
from sloth.backup.remove_systemd_timer import CURL, OWN, PRUNE, SEND, UNIT, UNITS, WAL_UNIT
from sloth.backup.render_pvc_mount_scripts import render_mount_script
from sloth.backup.scripts import (
    CERTIFICATE,
    MANUAL,
    PROGRAM,
    REPLACED_IN_ETCD,
    RUN,
    SIGNING_KEY,
    Origin,
    UploadSettings,
    render_template,
)
from sloth.backup.state_entries import Keys
from sloth.backup.volume_selection import ABSENT, render_selection_json
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Script, Step, run_step, run_steps
from sloth.model.spec import BackupSpec, BackupVolumesSpec
from sloth.node_setup.packages import install_packages
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory

# Below 1024, so that only root can listen in its place, and below the ports of NFS clients, which begin at 665.
VOLUMES_PORT = 659
HOLD = f"{OWN}/hold"
COPY_VOLUMES = f"{OWN}/volumes"
_SERVER = f"{UNIT}-volumes.service"
_SIGNER = f"{OWN}/signer.pem"
_RELEASE = f"{UNIT}-release"
_RELOAD = "systemctl daemon-reload"
# `hold` and `pause` are never removed with these files, because they may still have to release a workload.
_VOLUME_FILES = (
    "volumes",
    "volumes.json",
    "select.jq",
    "mount",
    "serve",
    "pack",
    "upload",
    "find-mount",
    "signer.pem",
    "wal",
    "read-base",
    "ship",
)
_BASE_UNIT = f"{UNIT}-base.service"  # of wal/ship_log.sh
_MAKE_FOLDER = Do(title=f"create {OWN}", unless=f"[ -d {OWN} ]", run=f"mkdir -p -m 0700 {OWN}")


def install_backup_program_steps(origin: Origin, keys: Keys) -> list[Step]:
    """Return the steps that install the backup program and its keys on a control-plane node."""
    return [
        _MAKE_FOLDER,
        Put(path=CERTIFICATE, content=keys.certificate, mode=0o600),
        Put(path=SIGNING_KEY, content=keys.signing_key, mode=0o600),
        Put(path=PROGRAM, content=scripts.program(origin, list_replaced_fingerprints(keys.certificate)), mode=0o700),
    ]


def update_upload_script() -> Script[None]:
    """Update the upload script of an installed schedule, which the other programs call. The backup location stays the same."""
    installed = yield from run_step(Ask(title="read the upload script", run=f"cat {SEND}", check=False))
    program = scripts.rebuild_upload_script(installed.out)
    if program and program.strip() != installed.out.strip():
        yield Put(path=SEND, content=program, mode=0o700)


def timer_steps(on_calendar: str, sending: UploadSettings) -> list[Step]:
    """Install the backup timer on a control-plane node, and the script that uploads to the backup location."""
    key: Step = Do(title="remove the bucket's key", unless=f"[ ! -e {CURL} ]", run=f"rm -f {CURL}")
    if sending.curl:
        key = Put(path=CURL, content=sending.curl, mode=0o600)
    return [
        key,
        Put(path=SEND, content=sending.program, mode=0o700),
        Put(path=f"{UNITS}/{UNIT}.service", content=scripts.service(), then=_RELOAD),
        *_install_unit_steps(f"{UNIT}.timer", scripts.timer(on_calendar), "start the timer"),
    ]


def pruning_steps(cluster: str, backup: BackupSpec) -> list[Step]:
    """Let a control-plane node delete its scheduled backups according to `keep`."""
    return [
        install_jq(),
        Put(path=f"{PRUNE}.jq", content=render_template("prune.jq"), mode=0o600),
        Put(path=PRUNE, content=scripts.render_prune_script(cluster, backup), mode=0o700),
    ]


def disk_watcher_steps(node: Node, sending: UploadSettings) -> list[Step]:
    """Install the service that watches the free disk space of a node that stores backups.

    The service stays after the schedule is removed, as the backups do.
    """
    unit = f"{UNIT}-room.service"
    return [
        *add_paths_to_inventory("backup-room", node, [f"{UNITS}/{unit}"]),
        Put(path=f"{OWN}/room", content=sending.program, mode=0o700, then=f"systemctl try-restart {unit} 2>/dev/null || true"),
        *_install_unit_steps(unit, render_template(unit), "keep backups from filling the disk"),
    ]


def volume_server_steps(node: Node, keys: Keys, mesh: str) -> list[Step]:
    """Let a node serve encrypted backups of its volumes to the control plane. The node needs no secret for this."""
    return [
        *add_paths_to_inventory("backup", node, [f"{UNITS}/{_SERVER}"]),
        *_volume_server_file_steps(node, keys),
        *_install_unit_steps(_SERVER, _render_server_unit(node, mesh), "serve volume data to the control plane"),
    ]


def one_off_volume_server_steps(node: Node, keys: Keys, mesh: str) -> list[Step]:
    """Let a node serve its volumes until one manual backup has ended. The systemd unit of a schedule overrides this unit."""
    return [
        *_volume_server_file_steps(node, keys),
        Put(path=f"/run/systemd/system/{_SERVER}", content=_render_server_unit(node, mesh), then=_RELOAD),
        Do(title="serve volume data for this backup", run=f"systemctl start {_SERVER}"),
    ]


def prepare_manual_backup() -> Script[str]:
    """Clear the previous manual backup job. If that backup is still running, return its name instead."""
    install = Put(path=MANUAL, content=render_template("manual_backup.sh"), mode=0o700)
    results = yield from run_steps([_MAKE_FOLDER, install, Do(title="clear the last manual backup", run=f"sh {MANUAL} clear")])
    return results[-1].out


def public_key_steps(keys: Keys) -> list[Step]:
    """Install the keys of a node that serves volumes."""
    return [
        _MAKE_FOLDER,
        Put(path=CERTIFICATE, content=keys.certificate, mode=0o600),
        Put(path=_SIGNER, content=keys.signing_public, mode=0o600),
    ]


def check_volume_server_step() -> Ask:
    """Ask whether a node serves volumes."""
    return Ask(title="check whether the node serves volume data", run=f"test -e {UNITS}/{_SERVER}", check=False)


def revoke_backup_key_steps() -> list[Step]:
    """Remove a node's backup keys, and stop any backup that uses them. A backup with mixed keys could not be restored."""
    service = f"{UNIT}.service"
    return [
        Do(title="remove the old backup key", run=f"rm -f {SIGNING_KEY} {_SIGNER} {CERTIFICATE}"),
        Do(title="stop a running backup", unless=f"[ ! -e {UNITS}/{service} ]", run=f"systemctl stop {service}", timeout=240),
        Do(
            title="stop a full backup of a database",
            unless=f"[ ! -e {RUN}/wal ]",
            run=f"systemctl stop {_BASE_UNIT} 2>/dev/null || true",
            timeout=240,
        ),
        Do(title="stop a manual backup", unless=f"[ ! -e {MANUAL} ]", run=f"sh {MANUAL} stop", timeout=240),
    ]


def volume_collector_steps(node: Node, kubectl: str, wanted: BackupVolumesSpec, folder: str = OWN) -> list[Step]:
    """Let a control-plane node add volumes to the backups whose settings are in `folder`.

    Hooks need `workload_hold_steps` too.
    """
    program = render_template(
        "copy_volumes.sh", KUBECTL=kubectl, PORT=str(VOLUMES_PORT), ADDRESS=node.mesh_address, ABSENT=quote(ABSENT)
    )
    return [
        install_jq(),
        install_age_and_zstd(),  # for `verify` and `prune`
        Put(path=f"{folder}/select.jq", content=render_template("select_volumes.jq"), mode=0o600),
        Put(path=f"{folder}/volumes.json", content=render_selection_json(wanted), mode=0o600),
        Put(path=f"{folder}/mount", content=render_mount_script(kubectl), mode=0o700),
        Put(path=f"{folder}/volumes", content=program, mode=0o700),
    ]


def wal_shipper_steps(node: Node, cluster: str, kubectl: str, etcd_flags: str) -> list[Step]:
    """Return the steps that let a control-plane node upload the write-ahead log of databases.

    The node also needs `volume_collector_steps` and `timer_steps`.
    """
    service, timer = f"{WAL_UNIT}.service", f"{WAL_UNIT}.timer"
    program = render_template("wal/ship_log.sh", CLUSTER=cluster, KUBECTL=kubectl, ETCD=etcd_flags, REPLACED=REPLACED_IN_ETCD)
    return [
        *add_paths_to_inventory(WAL_UNIT, node, [f"{UNITS}/{service}", f"{UNITS}/{timer}"]),
        Put(path=f"{OWN}/ship", content=program, mode=0o700),
        Put(path=f"{UNITS}/{service}", content=render_template(f"wal/{service}"), then=_RELOAD),
        *_install_unit_steps(timer, render_template(f"wal/{timer}"), "start the timer that ships WAL"),
    ]


def workload_hold_steps(node: Node, kubectl: str) -> list[Step]:
    """Install the program that stops workloads for a backup, and the timer that releases them. An idle timer removes itself."""
    units = {f"{UNITS}/{name}": render_template(name) for name in (f"{_RELEASE}.service", f"{_RELEASE}.timer")}
    return [
        *add_paths_to_inventory("backup-release", node, units),
        install_jq(),
        _MAKE_FOLDER,
        Put(path=HOLD, content=render_template("hold.sh", KUBECTL=kubectl, NODE=quote(node.name)), mode=0o700),
        *(Put(path=path, content=text, then=_RELOAD) for path, text in units.items()),
        Do(title="start the timer that releases workloads", run=f"sh {HOLD} arm"),
    ]


def remove_volume_backup_step() -> Do:
    """Remove volume backups from a node's schedule."""
    units = (_SERVER, f"{WAL_UNIT}.timer", f"{WAL_UNIT}.service")
    files = [*(f"{UNITS}/{unit}" for unit in units), f"{RUN}/copied", f"{RUN}/wal", *(f"{OWN}/{name}" for name in _VOLUME_FILES)]
    return _remove_units_step("take volumes out of the schedule", units, files)


def remove_wal_shipper_step() -> Do:
    """Stop shipping the write-ahead log of databases."""
    units = (f"{WAL_UNIT}.timer", f"{WAL_UNIT}.service")
    return _remove_units_step("stop shipping WAL", units, [*(f"{UNITS}/{unit}" for unit in units), f"{RUN}/wal", f"{OWN}/ship"])


def _remove_units_step(title: str, units: Sequence[str], files: Sequence[str]) -> Do:
    paths = " ".join(files)
    stop = f"for unit in {' '.join(units)}; do systemctl disable -q --now $unit 2>/dev/null; done"
    return Do(
        title=title,
        unless=f"! ls -d {paths} 2>/dev/null | grep -q .",
        run=f"{stop}; rm -rf {paths} && {_RELOAD}",
    )


def install_age_and_zstd() -> Do:
    """Install age and zstd, which pack and unpack volume backups."""
    return install_packages("install age and zstd", {"age": "age", "zstd": "zstd"})


def volume_program_steps(node: Node, folder: str = OWN) -> list[Step]:
    """Install the programs that respond to requests for volume backups."""
    return [
        Put(path=f"{folder}/pause", content=render_template("pause_pods.sh"), mode=0o700),
        Put(path=f"{folder}/pack", content=render_template("pack_volume.sh"), mode=0o700),
        Put(path=f"{folder}/upload", content=scripts.render_parts_upload(), mode=0o700),
        Put(path=f"{folder}/find-mount", content=render_template("find_mount.sh"), mode=0o700),
        Put(path=f"{folder}/read-base", content=render_template("wal/read_base.pl"), mode=0o600),
        Put(path=f"{folder}/wal", content=render_template("wal/serve_log.sh"), mode=0o700),
        Put(path=f"{folder}/serve", content=render_template("serve_volume.sh", NODE=quote(node.name)), mode=0o700),
    ]


def _volume_server_file_steps(node: Node, keys: Keys) -> list[Step]:
    return [install_age_and_zstd(), *public_key_steps(keys), *volume_program_steps(node)]


def _render_server_unit(node: Node, mesh: str) -> str:
    return render_template(_SERVER, PORT=str(VOLUMES_PORT), ADDRESS=node.mesh_address, MESH=mesh)


def install_jq() -> Do:
    return install_packages("install jq", {"jq": "jq"})


def _install_unit_steps(name: str, text: str, title: str) -> list[Step]:
    is_running = f"systemctl is-active -q {name} && systemctl is-enabled -q {name}"
    return [
        Put(path=f"{UNITS}/{name}", content=text, then=f"{_RELOAD} && systemctl enable -q {name} && systemctl restart {name}"),
        Do(title=title, unless=is_running, run=f"systemctl enable -q --now {name}"),
    ]
