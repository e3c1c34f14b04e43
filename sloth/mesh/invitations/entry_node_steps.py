"""Builds the steps for the entry node, which accepts connections from invited hosts with `files/entry.sh`. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from sloth.mesh import client_and_link_setup_steps
from sloth.mesh.interface_name_and_paths import Layout
from sloth.model.detect_nftables_bypass import BYPASS_TEST
from sloth.model.host_invitation import RANGE, Invitation
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Step
from sloth.model.text_formatting import make_printable
from sloth.node_setup.file_templates import Texts
from sloth.node_setup.systemd_unit import Unit
from sloth.node_setup.track_and_undo_host_changes import add_paths_to_inventory

TEXTS = Texts(__package__)
SCRIPT = "/usr/local/lib/sloth/invitations"
FOLDER = "/var/lib/sloth/invitations"
PORT = 1021  # UDP, inside the tunnel; set aside for experiments (RFC 4727), and only root can bind it
UNIT = Unit(name="sloth-invitations", reads=(SCRIPT,), binary="/usr/sbin/nft", texts=TEXTS)
_LINE = re.compile(rf"^{FOLDER}/(\d+)/(offer|claim|paused):(.*)$", re.MULTILINE)
_APPLY = f"! systemctl is-active -q {UNIT.name} || {SCRIPT} apply"
_LOG = f"journalctl -u {UNIT.name} -n 50"


@dataclass(frozen=True)
class Call:
    """What a host reported about itself when it used an invitation, and the address from which it connected."""

    fingerprint: str  # of its SSH host key
    origin: str
    age: int  # seconds


@dataclass(frozen=True, kw_only=True)
class EntryInvitations:
    """The invitations that an entry node has, by number."""

    now: int  # its clock
    keys: Mapping[int, str]
    calls: Mapping[int, Call]
    paused: frozenset[int]  # unused at a reboot, and its clock is not known to be right yet
    is_bypassed: bool  # its pod network bypasses the filter, so it lets no invited host in
    is_outdated: bool  # its script for links and clients would drop the peers of invited hosts

    def has(self, invitation: Invitation) -> bool:
        return self.keys.get(invitation.number) == invitation.key


def read_invitations_step() -> Ask:
    script = client_and_link_setup_steps.SCRIPT
    run = f"date +%s && {{ grep -rsH '' {FOLDER}; grep -Ls invitations {script}; {BYPASS_TEST} && echo bypassed; true; }}"
    return Ask(title="read the invitations", run=run, expected="0")


def parse_invitations(output: str) -> EntryInvitations:
    """Parse the output of the step that reads the entry node's invitations."""
    files = [(int(number), name, make_printable(line).split()) for number, name, line in _LINE.findall(output)]
    lines = output.splitlines()
    now = int(lines[0]) if lines and lines[0].isdecimal() else 0
    claims = {number: words for number, name, words in files if name == "claim" and len(words) == 4 and words[3].isdecimal()}
    return EntryInvitations(
        now=now,
        keys={number: words[0] for number, name, words in files if name == "offer" and words},
        calls={number: Call(words[1], words[2], age=now - int(words[3])) for number, words in claims.items()},
        paused=frozenset(number for number, name, _ in files if name == "paused"),
        is_bypassed="bypassed" in lines,
        is_outdated=client_and_link_setup_steps.SCRIPT in lines,
    )


def open_invitation_steps(invitation: Invitation, entry: Node, layout: Layout, *, seconds: int, entry_now: int) -> list[Step]:
    """Return the steps that make the entry node accept the invited host for `seconds`. `entry_now` is the node's clock."""
    locations = {"INTERFACE": layout.interface, "FOLDER": FOLDER, "MESH_FOLDER": layout.folder, "LOADED": UNIT.loaded}
    script = TEXTS.text("entry.sh", RANGE=str(RANGE), PORT=str(PORT), BYPASS_TEST=BYPASS_TEST, **locations)
    folder = f"{FOLDER}/{invitation.number}"
    addresses = f"{invitation.caller_address} {invitation.waiting_address}"
    offer = f"{invitation.key} {entry_now + seconds} {addresses} {invitation.expires}\n"
    start = f"sync {folder}/offer {folder} {FOLDER} && {SCRIPT} open {invitation.number} {seconds}"
    return [
        *add_paths_to_inventory("invitations", entry, [FOLDER, SCRIPT, UNIT.path]),
        Put(path=SCRIPT, content=script, mode=0o755),
        Do(title="create the invitation's directory", run=f"umask 077; rm -rf {folder} && mkdir -p {folder}"),
        Put(path=f"{folder}/offer", content=offer, mode=0o600),  # before the unit, which ends when it finds none
        *UNIT.steps(SCRIPT=SCRIPT),
        Do(title=f"allow {invitation.node} to connect", run=start, hint=_LOG),
    ]


def close_invitation_step(invitation: Invitation) -> Do:
    """Return the step that closes the host's tunnel and tells later callers why.

    The invitation's number may belong to another invitation by now.
    """
    folder = f"{FOLDER}/{invitation.number}"
    write = f"echo {invitation.state} >{folder}/closed.new && mv {folder}/closed.new {folder}/closed && sync -f {FOLDER}"
    return Do(
        title=f"close the invitation of {invitation.node}",
        unless=f"! grep -qsF {invitation.key} {folder}/offer",
        run=f"{write} && {{ {_APPLY}; }}",
        hint=_LOG,
    )
