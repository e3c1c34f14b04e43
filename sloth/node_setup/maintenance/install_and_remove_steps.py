"""Steps that install and remove maintenance on nodes: its SSH server, sloth itself, secrets, timer and autoscaler service."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from shlex import join, quote

from sloth.model.autoscaler_server_placement import has_sloth_on_nodes, is_autoscaler_served_on_nodes
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.maintenance_settings import (
    AUTOSCALER_ADDRESS,
    AUTOSCALER_SERVICE,
    MAINTENANCE_INTERVAL,
    MAINTENANCE_SSH_PORT,
    MAINTENANCE_STATE_FILE,
    MAINTENANCE_TIMER,
)
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Step, Upload
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.node_markers import mark_path
from sloth.node_setup.packages import install_packages
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory

_SETTINGS = "/etc/sloth/maintain"
_RELEASES = "/usr/local/lib/sloth/maintain"  # not below /var, which may forbid programs
_DATA = MAINTENANCE_STATE_FILE.rpartition("/")[0]
_SSH = f"{_SETTINGS}/ssh"
_SCRIPT = f"{_SETTINGS}/run"
_UNITS = "/etc/systemd/system"
_SSH_SERVICE, _SERVICE, _TIMER = "sloth-maintain-ssh.service", "sloth-maintain.service", MAINTENANCE_TIMER
_PATHS = (_SETTINGS, _RELEASES, _DATA, *(f"{_UNITS}/{unit}" for unit in (_SSH_SERVICE, _SERVICE, _TIMER, AUTOSCALER_SERVICE)))
SECRETS = f"{_SETTINGS}/secrets"
DOWNLOADS = f"{_DATA}/downloads"
HOME = f"{_DATA}/home"
_AUTOSCALER_HOMES = f"{_DATA}/autoscaler"  # one for each release, since rounds empty their own cache
SSH_STAMP, TIMER_STAMP = "maintain-ssh", "maintain"
_STOP_SECONDS = 360.0  # more than the autoscaler's TimeoutStopSec
_UNPACK = "import sys, zipfile\nfor name in sys.argv[2:]: zipfile.ZipFile(name).extractall(sys.argv[1])"
_TEXTS = Texts(__package__)


def build_maintenance_query(cluster: Cluster) -> str:
    """Return the part of the inspection that prints the facts `maintain.*`."""
    return ask_maintenance_facts().run if has_sloth_on_nodes(cluster.spec) or cluster.record.round_key else ""


def ask_maintenance_facts() -> Ask:
    return Ask(title="inspect the maintenance set-up", run=_TEXTS.text("inspect.sh", SSH=_SSH, SECRETS=SECRETS))


def install_ssh_server_steps(node: Node, cluster: Cluster) -> list[Step]:
    """Return the steps after which the control plane can log in to this node, whatever its own SSH server allows."""
    servers = sorted(lease.mesh_address for lease in cluster.record.leases if lease.role == "control-plane")
    key, serve = f"{_SSH}/host_key", f"{_SSH}/serve"
    unit = _TEXTS.text(
        _SSH_SERVICE, PORT=str(MAINTENANCE_SSH_PORT), ADDRESS=node.mesh_address, MESH=cluster.spec.mesh.cidr, SERVE=serve
    )
    admitted = f'from="{",".join(servers)}",restrict,port-forwarding {cluster.record.round_public_key}\n'
    return [
        *add_paths_to_inventory("maintain", node, _PATHS),
        install_packages("install socat", {"socat": "socat"}),
        Do(
            title="generate a host key for maintenance runs",
            unless=f"[ -s {key} ] && [ -s {key}.pub ]",
            run=f"install -d -m 700 {_SETTINGS} {_SSH} && rm -f {key} && ssh-keygen -q -t ed25519 -N '' -C '' -f {key}",
        ),
        Put(path=f"{_SSH}/authorized_keys", content=admitted, mode=0o600),
        Put(path=f"{_SSH}/sshd_config", content=_TEXTS.text("sshd_config", FOLDER=_SSH), mode=0o600),
        Put(path=serve, content=_TEXTS.text("serve-ssh.sh", SERVERS=" ".join(servers), FOLDER=_SSH), mode=0o700),
        Put(path=f"{_UNITS}/{_SSH_SERVICE}", content=unit),
        _start_unit_step(_SSH_SERVICE, "let the control plane log in over the mesh"),
    ]


def install_python() -> Do:
    # python3-minimal has the program, and lacks most of the standard library.
    return install_packages("install Python", {"pydoc3": "python3"})


def install_service_steps(node: Node, cluster: Cluster, release: str, python: int) -> list[Step]:
    """Return the steps that make a node run this release of sloth, for maintenance runs and the autoscaler as the spec says."""
    scales, has_rounds = is_autoscaler_served_on_nodes(cluster.spec), cluster.spec.has_rounds
    # A running round still imports from its own release. The cache may hold an engine that is no longer wanted.
    is_running = f'[ "$(systemctl show --value -p MainPID {_SERVICE})" != 0 ]'
    return [
        *(
            _list_autoscaler_steps(node, cluster, release, python)
            if scales
            else [_remove_units_step(_AUTOSCALER_HOMES, AUTOSCALER_SERVICE)]
        ),
        *(_list_timer_files(node, cluster, release, python) if has_rounds else [_remove_units_step(_SCRIPT, _TIMER, _SERVICE)]),
        Do(
            title="remove earlier versions of sloth",
            unless=is_running,
            run=f"{_build_prune_command(_RELEASES, [release])} && rm -rf {HOME}/.cache",
        ),
        *([_start_unit_step(_TIMER, "start the timer of sloth maintain")] if has_rounds else []),
    ]


def _list_autoscaler_steps(node: Node, cluster: Cluster, release: str, python: int) -> list[Step]:
    home = f"{_AUTOSCALER_HOMES}/{release}"
    unit = _TEXTS.text(
        AUTOSCALER_SERVICE,
        NODE=node.name,
        CLUSTER=cluster.spec.name,
        ADDRESS=AUTOSCALER_ADDRESS,
        HOME=home,
        RELEASE=f"{_RELEASES}/{release}",
        PYTHON=_locate_python(python),
    )
    start = _start_unit_step(AUTOSCALER_SERVICE, "start the autoscaler's server")
    run = f"install -d -m 700 {_AUTOSCALER_HOMES} {home} && {start.run} && {_build_prune_command(_AUTOSCALER_HOMES, [release])}"
    return [Put(path=f"{_UNITS}/{AUTOSCALER_SERVICE}", content=unit), replace(start, run=run, timeout=_STOP_SECONDS)]


def _list_timer_files(node: Node, cluster: Cluster, release: str, python: int) -> list[Step]:
    """Return the steps that write the maintenance script, service and timer. The nodes' start times are spread evenly."""
    servers = sorted(lease.name for lease in cluster.record.leases if lease.role == "control-plane")
    gap = MAINTENANCE_INTERVAL // len(servers)
    minute, second = divmod(servers.index(node.name) * gap, 60)
    script = _TEXTS.text(
        "run-round.sh",
        ROUND_FILE=MAINTENANCE_STATE_FILE,
        FRESH=str(MAINTENANCE_INTERVAL - gap + 5),  # until the last of the other nodes has had its turn
        PERIOD=str(MAINTENANCE_INTERVAL),
        NODE=quote(node.name),
        HOME=HOME,
        RELEASE=f"{_RELEASES}/{release}",
        PYTHON=_locate_python(python),
    )
    calendar = f"*:{minute:02}/{MAINTENANCE_INTERVAL // 60}:{second:02} UTC"
    return [
        Put(path=_SCRIPT, content=script, mode=0o600),
        Put(path=f"{_UNITS}/{_SERVICE}", content=_TEXTS.text(_SERVICE, SCRIPT=_SCRIPT)),
        Put(path=f"{_UNITS}/{_TIMER}", content=_TEXTS.text(_TIMER, CALENDAR=calendar)),
    ]


def ask_release_installed(release: str) -> Ask:
    """Return a step that succeeds if this release of sloth is installed on the node."""
    return Ask(title="check whether sloth is installed", run=f"test -e {get_release_marker_path(release)}", check=False)


def get_release_marker_path(release: str) -> str:
    """Return the path of a file that exists if this release of sloth is installed on a node."""
    return f"{_RELEASES}/{release}/sloth/__init__.py"


def unpack_release(release: str, python: int, archives: Sequence[Upload]) -> Do:
    """Return the step that installs a release of sloth beside the one in use. It is moved into place only if it can start."""
    new, program, paths = f"{_RELEASES}/new", _locate_python(python), [archive.path for archive in archives]
    commands = [
        f"rm -rf {new} {_RELEASES}/{release}",
        f"install -d -m 700 {_DATA} {HOME} {new}",
        f": >>{MAINTENANCE_STATE_FILE}",  # rounds claim their turn by its time
        join([program, "-I", "-c", _UNPACK, new, *paths]),
        f"PYTHONPATH={new} {program} -SP -c 'import paramiko, sloth.cli.main, sloth.cli.node_round'",
        f"sync -f {new}",
        f"mv -T {new} {_RELEASES}/{release}",
        _build_prune_command(DOWNLOADS, [path.rpartition("/")[2] for path in paths]),  # the next version needs most of them again
    ]
    return Do(title="install sloth", run=" && ".join(commands), timeout=900.0, hint=f"df -h {_RELEASES}")


def remove_maintenance() -> Do:
    paths = [mark_path(SSH_STAMP), mark_path(TIMER_STAMP), *reversed(_PATHS)]  # the inspection looks for the last one
    run = _build_uninstall_command((_TIMER, _SERVICE, AUTOSCALER_SERVICE, _SSH_SERVICE), paths)
    return Do(title="remove sloth maintain and its keys", run=run, timeout=_STOP_SECONDS)


def _remove_units_step(path: str, *units: str) -> Do:
    files = [f"{_UNITS}/{unit}" for unit in units]
    return Do(
        title=f"remove {units[0]}",
        unless=f"[ ! -e {files[-1]} ]",
        run=_build_uninstall_command(units, [path, *files]),
        timeout=_STOP_SECONDS,
    )


def _build_uninstall_command(units: Sequence[str], paths: Sequence[str]) -> str:
    stop = f"for unit in {join(units)}; do [ ! -e {_UNITS}/$unit ] || systemctl disable -q --now --no-reload $unit || exit; done"
    return f"{stop}; rm -rf {join(paths)} && systemctl daemon-reload"


def _locate_python(minor: int) -> str:
    return f"/usr/bin/python3.{minor}"


def _build_prune_command(folder: str, names: Sequence[str]) -> str:
    kept = "".join(f" ! -name {quote(name)}" for name in names)
    return f"find {folder} -mindepth 1 -maxdepth 1{kept} -exec rm -rf {{}} +"


def _start_unit_step(unit: str, title: str) -> Do:
    return Do(title=title, run=f"systemctl enable -q {unit} && systemctl restart {unit}", hint=f"systemctl status {unit}")
