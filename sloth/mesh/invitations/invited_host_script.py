"""Builds the script that an invited host runs, and the steps that end the host's wait for adoption. Pure functions."""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote

from sloth.mesh.invitations.entry_node_steps import PORT, TEXTS
from sloth.mesh.wireguard_setup_steps import HAS_WIREGUARD
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.host_invitation import Invitation
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.secret import Secret
from sloth.node_setup import track_and_undo_host_changes
from sloth.node_setup.packages import BEGUN, install_packages

HEADER = "#!/bin/sh\n# Written by `sloth nodes invite`"
SCRIPT = "/usr/local/lib/sloth/invited"
FOLDER = "/etc/wireguard/sloth-join"  # Ubuntu's AppArmor profile lets `wg` use no other parent
_UNITS = ("sloth-login.service", "sloth-join.service")
_TOOLS = {"wg": "wireguard-tools", "ip": "iproute2", "socat": "socat"}  # command -> package
_STAGE = "invitation"  # not `mesh`, whose note says that `up` has found the host fit


def render_invitation_script(invitation: Invitation, private_key: Secret, node: Node, cluster: Cluster, endpoint: str) -> str:
    """Return the script for the host, which calls the entry node at `endpoint`."""
    values = {
        "CLUSTER": cluster.spec.name,
        "NODE": node.name,
        "OWNER": track_and_undo_host_changes.format_owner_line(node, cluster),
        "EXPIRES": str(invitation.expires),
        "UNTIL": invitation.until,
        "USER": node.machine.other_user or node.machine.user,  # `user` is a guess where there is another
        "SSH_PORT": str(node.machine.port),
        "EXPECTED": " ".join(invitation.fingerprints),
        "LOGIN_KEY": invitation.login_key,
        "ENTRY": invitation.entry,
        "ENTRY_KEY": invitation.entry_key,
        "ENTRY_ADDRESS": cluster.node(invitation.entry).mesh_address,
        "ENDPOINT": endpoint,
        "CALLER": invitation.caller_address,
        "WAITING": invitation.waiting_address,
        "PORT": str(PORT),
        "ID": invitation.key,
        "SECRET": "",
        "FOLDER": FOLDER,
        "SCRIPT": SCRIPT,
        "INVENTORY": track_and_undo_host_changes.FOLDER,
    }
    quoted = {name: value.replace("'", "'\\''") for name, value in values.items()}
    bodies = _render_function_bodies(node, cluster)
    title = f"{HEADER.partition('# ')[2]}: makes a host {node.name} of cluster {cluster.spec.name}, until {invitation.until}."
    text = TEXTS.text("invitation.sh", TITLE=title, **quoted, **{name: name for name in bodies})
    # Apart from the other values, because templates are cached.
    text = text.replace("one_time_key=''", f"one_time_key='{private_key.reveal()}'")
    for name, body in bodies.items():
        text = text.replace(f"  : '{name}'", body)
    return text


def _render_function_bodies(node: Node, cluster: Cluster) -> dict[str, str]:
    """Return the bodies of the script's functions that repeat steps of `up`, by placeholder."""
    invited = TEXTS.text("invited.sh", FOLDER=FOLDER, PORT=str(PORT), INVENTORY=track_and_undo_host_changes.FOLDER)
    files = [
        Put(path=SCRIPT, content=invited, mode=0o755),
        *(Put(path=f"/etc/systemd/system/{unit}", content=TEXTS.text(unit, SCRIPT=SCRIPT)) for unit in _UNITS),
    ]
    paths = [SCRIPT.rpartition("/")[0], FOLDER, BEGUN, *track_and_undo_host_changes.list_written_paths(files)]
    *first_notes, note = track_and_undo_host_changes.begin_inventory_steps(_STAGE, node, cluster, paths, ())
    install = install_packages("install the WireGuard tools", _TOOLS, more=f"{HAS_WIREGUARD} || echo wireguard-go")
    return {
        "TAKE_INVENTORY": _steps_to_shell(first_notes),
        "NOTE_PATHS": _steps_to_shell([note]),
        "WRITE_FILES": _steps_to_shell(files),
        "INSTALL_TOOLS": f'  if {install.unless}; then exit 0; fi\n  echo "installing WireGuard\'s tools"\n{install.run}',
    }


def _steps_to_shell(steps: Sequence[Step]) -> str:
    lines = []
    for step in steps:
        if isinstance(step, Put) and isinstance(step.content, str):
            lines.append(f"  put {quote(step.path)} {step.mode:o} <<'END_OF_FILE' || return\n{step.content}END_OF_FILE")
        elif isinstance(step, Do):
            lines.append(f"  {step.run} || return")
        else:
            raise TypeError(f"an invitation cannot hold the step `{step.title}`")
    return "\n".join(lines)


def end_adoption_wait() -> Do:
    """Return the step that marks the host as adopted.

    The host closes its tunnel by itself some seconds later, because the step's response still needs the tunnel.
    """
    return Do(
        title="end the wait for the adoption",
        run=f": >{FOLDER}/adopted",
        unless=f"[ -e {FOLDER}/adopted ] || [ ! -d {FOLDER} ]",
    )


def keep_tunnel_during_cleanup() -> Do:
    """Hide the tunnel's unit from the host cleanup, which would cut its own session. The tunnel ends after the cleanup."""
    unit = "/etc/systemd/system/sloth-join.service"
    return Do(
        title="keep the tunnel until the host is clean",
        run=f"systemctl disable -q sloth-join && rm {unit}",
        unless=f"[ ! -e {unit} ]",
    )
