"""Keeps a note on the host for each applied entry of the host set-up, and builds the steps that undo these entries.

Machines that sloth created also have these notes, because an entry can be removed from the spec. `files/host-setup.sh` describes
the format.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from dataclasses import dataclass
from shlex import join

from sloth.model.node_step_types import Ask, Do, Put, Step
from sloth.node_setup.file_templates import HOSTING
from sloth.node_setup.prepare_operating_system import HOST_TOOLS
from sloth.node_setup.restart_wait import READ_BOOT
from sloth.node_setup.track_and_undo_host_changes import LIST, SETUP_FOLDER

SCRIPT = f"{SETUP_FOLDER}/host-setup"
ENTRIES = f"{SETUP_FOLDER}/entries"
# What sloth may find installed for an entry, and then relies on. These go only when the host leaves.
OWN_PACKAGES = (*HOST_TOOLS.values(), "age", "jq", "keepalived", "openssl", "runc", "wireguard-go", "wireguard-tools", "zstd")
# Kind -> what undoing it does, in the order of undoing: a command may need a file, and a file its package.
_UNDO_TITLES = {
    "command": "undo the command {}",
    "key": "remove the key {}",
    "timezone": "restore the time zone",
    "sysctl": "restore {}",
    "module": "unload the module {}",
    "file": "restore or remove {}",
    "package": "remove the package {}, unless the host had it",
}
ASK_NOTES = Ask(title="read the applied host set-up", run=f"test ! -e {ENTRIES} || cat {ENTRIES}")
UNDO_ALL = Do(title="undo the host set-up", unless=f"[ ! -e {ENTRIES} ]", run=f"sh {SCRIPT} undo-all", timeout=1800.0)


@dataclass(frozen=True)
class Note:
    """The line in a host's undo log that records one applied entry of the host set-up."""

    id: str
    kind: str
    name: str

    @property
    def folder(self) -> str:
        return f"{SETUP_FOLDER}/{self.id}"

    @property
    def exists(self) -> str:
        """Shell condition: the host has this note."""
        return f"grep -qs '^{self.id} ' {ENTRIES}"

    @property
    def undo_title(self) -> str:
        return _UNDO_TITLES[self.kind].format(self.name)

    def call(self, verb: str, *arguments: str) -> str:
        """Return the shell command that runs the subcommand `verb` of the host's set-up script for this entry."""
        return join(["sh", SCRIPT, verb, self.id, *arguments])

    def undo(self, wanted_packages: Iterable[str]) -> Do:
        """Return the step that restores what the entry changed. It prints a line for each thing that stays."""
        staying = sorted({*wanted_packages, *OWN_PACKAGES}) if self.kind == "package" else []
        return Do(title=self.undo_title, run=self.call("undo", *staying), timeout=1800.0)


def make_note(kind: str, name: str, identity: str = "") -> Note:
    """Return the note of an entry. Its id is derived from `identity`, or else from `name`."""
    return Note(hash_text(f"{kind} {identity or name}")[:16], kind, name)


def hash_text(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def parse_notes(text: str) -> list[Note]:
    """Parse the output of `ASK_NOTES` into notes, in the order in which they are undone."""
    lines = [line.split(" ") for line in reversed(text.split("\n")) if " " in line]
    notes = [Note(words[0], words[1], " ".join(words[2:])) for words in lines]
    return [note for kind in _UNDO_TITLES for note in notes if note.kind == kind]


def install_script_steps() -> list[Step]:
    """Return the steps that install the host's set-up script. They must precede the steps of any entry."""
    values = {"UNDO_ORDER": " ".join(_UNDO_TITLES), "OWN_PACKAGES": " ".join(OWN_PACKAGES)}
    script = HOSTING.text("host-setup.sh", FOLDER=SETUP_FOLDER, LIST=LIST, BOOT=READ_BOOT, **values)
    return [
        Do(title="begin notes", unless=f"[ -d {SETUP_FOLDER} ]", run=f"mkdir -p -m 0700 {SETUP_FOLDER}"),
        Put(path=SCRIPT, content=script, mode=0o700),
    ]
