"""Converts the user's host set-up to entries. Each entry has a read-only check, and the steps that make the check pass."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from shlex import join, quote

from sloth.model.host_files_and_commands_spec import HostCommand, HostFile, HostSetup
from sloth.model.mask_guessable_secrets import work_for_owner
from sloth.model.node import Node
from sloth.model.node_step_types import Do, Put, Step
from sloth.model.redaction import redact
from sloth.model.secret import Reference, Secret
from sloth.node_setup.custom.undo_log import Note, hash_text, make_note
from sloth.node_setup.packages import install_named_packages
from sloth.node_setup.prepare_operating_system import OWN_SYSCTL
from sloth.node_setup.track_and_undo_host_changes import SETUP_FOLDER

ReadReference = Callable[[Reference], Secret]
_APT_FOLDERS = ("/etc/apt/", "/usr/share/keyrings/")
_SYSCTL_FILE = "/etc/sysctl.d/zy-sloth-host.conf"  # after the host's files, before the settings for Kubernetes
_MODULES_FILE = "/etc/modules-load.d/sloth-host.conf"
_NAMESPACED_SYSCTLS = ("net.", "kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.")  # the sysctls that have namespaces
# Members have these modules anyway, but a new host does not, nor one that reads its sysctls at boot (sysctl.d(5)).
_SYSCTLS_OF_MODULE = {"br_netfilter": ("net.bridge.",), "nf_conntrack": ("net.netfilter.nf_conntrack_", "net.nf_conntrack_")}
_MAX_TITLE = 60  # characters of a command


@dataclass(frozen=True, kw_only=True)
class Entry:
    """One item that the spec wants on a host, such as a file, package or command, with its check and its steps."""

    title: str
    notes: Sequence[Note]
    holds: str  # shell condition: the steps have nothing to do
    steps: Sequence[Step]
    after_join: bool = False
    after_reboot: Sequence[Step] = ()  # if there are any, a change by the last of `steps` calls for a reboot


def list_entries(setup: HostSetup, node: Node, read: ReadReference) -> list[Entry]:
    """List the entries in the order in which they are applied. Raises CredentialsError."""
    sources = [file for file in setup.files if file.path.startswith(_APT_FOLDERS)]
    others = [file for file in setup.files if file not in sources]
    packages = list_packages(setup)
    commands = sorted(setup.commands, key=lambda command: command.after_join)
    return [
        *(_make_file_entry(file, read) for file in sources),
        *([_make_packages_entry(packages)] if packages else []),
        *(_make_file_entry(file, read) for file in others),
        *_list_kernel_entries(setup, read, is_container=node.machine.profile.shared_kernel),
        *([_make_timezone_entry(setup.timezone)] if setup.timezone else []),
        *(_make_ssh_key_entry(line, node.machine.user) for line in setup.authorized_keys),
        *(_make_command_entry(command, read) for command in commands),
    ]


def list_packages(setup: HostSetup) -> list[str]:
    """List the packages that the set-up names or needs."""
    return sorted({*setup.packages, *(["tzdata"] if setup.timezone else [])})


def _join_unless_conditions(*steps: Do) -> str:
    return " && ".join(f"{{ {step.unless}; }}" for step in steps)


def _make_entry(note: Note, step: Do) -> Entry:
    return Entry(title=step.title, notes=[note], holds=step.unless, steps=[step])


def _undo_stored_condition(note: Note, text: str) -> str:
    return f"{note.exists} && printf %s {quote(text)} | cmp -s - {note.folder}/undo"


def _make_packages_entry(packages: Sequence[str]) -> Entry:
    notes = [make_note("package", name) for name in packages]
    noting = Do(
        title="begin packages",
        unless=" && ".join(note.exists for note in notes),
        run=" && ".join(note.call("note_package", note.name) for note in notes),
    )
    install = install_named_packages(packages, SETUP_FOLDER)
    return Entry(title=install.title, notes=notes, holds=_join_unless_conditions(noting, install), steps=[noting, install])


def _make_file_entry(file: HostFile, read: ReadReference) -> Entry:
    note = make_note("file", file.path)
    content = read(file.content) if isinstance(file.content, Reference) else file.content
    digest = hash_text(content.reveal() if isinstance(content, Secret) else content)
    is_announced = f"case $(cat {note.folder}/file.written) in *{digest}*) ;; *) false ;; esac"
    noting = Do(
        title=f"begin {file.path}",
        unless=f"{_undo_stored_condition(note, file.on_change)} && {is_announced}",
        run=note.call("note_file", file.path, file.on_change),
        env={"DIGEST": Secret(digest, known=False)},
    )
    then = join(["sh", "-ec", file.on_change]) if file.on_change else ""
    put = Put(path=file.path, content=content, mode=file.mode, owner=file.owner, then=then, timeout=300.0)
    return Entry(
        title=put.title, notes=[note], holds=f"{noting.unless} && {_file_written_condition(file, digest)}", steps=[noting, put]
    )


def _file_written_condition(file: HostFile, digest: str) -> str:
    path = quote(file.path)
    user, group = file.owner.split(":")
    shape = f"%a {'%u' if user.isdigit() else '%U'}:{'%g' if group.isdigit() else '%G'}"
    return (
        f"[ -f {path} ] && [ \"$(stat -c '{shape}' {path})\" = '{file.mode:o} {file.owner}' ] && "
        f"[ \"$(sha256sum <{path})\" = '{digest}  -' ]"
    )


def _list_kernel_entries(setup: HostSetup, read: ReadReference, *, is_container: bool) -> list[Entry]:
    """List the entries for kernel modules and sysctls.

    Each boot-time file is written after its settings are applied, so that it never contains a setting that the kernel refused.
    """
    modules = [name.replace("-", "_") for name in setup.modules]
    for name, prefixes in _SYSCTLS_OF_MODULE.items():
        is_needed = any(key.startswith(prefixes) and key not in OWN_SYSCTL for key in setup.sysctl)
        if is_needed and name not in modules and not is_container:
            modules.append(name)
    entries = [_make_module_entry(name, is_container=is_container) for name in modules]
    if modules and not is_container:
        entries.append(_make_file_entry(HostFile(path=_MODULES_FILE, content="".join(f"{name}\n" for name in modules)), read))
    lines = []
    for key, value in sorted(setup.sysctl.items()):
        if key in OWN_SYSCTL:  # the node has this value anyway, and must keep it when the entry goes
            continue
        note = make_note("sysctl", key)
        is_set = f"[ \"$(sysctl -n {key} | tr -s '\\t ' ' ')\" = {quote(value)} ]"
        step = Do(title=f"set {key} to {value}", unless=is_set, run=note.call("set_sysctl", key, value))
        if is_container and not key.startswith(_NAMESPACED_SYSCTLS):
            step = _refuse_in_container(step, join(["sysctl", "-w", f"{key}={value}"]))
        else:
            lines.append(f"{key} = {value}\n")
        entries.append(_make_entry(note, step))
    if lines:
        entries.append(_make_file_entry(HostFile(path=_SYSCTL_FILE, content="".join(lines)), read))
    return entries


def _make_module_entry(name: str, *, is_container: bool) -> Entry:
    note = make_note("module", name)
    # An alias, or a module that is built in, need not appear in /sys/module.
    is_loaded = f'[ -d /sys/module/{name} ] || {{ actions=$(modprobe -nv {name}) && [ -z "$actions" ]; }}'
    step = Do(title=f"load the module {name}", unless=is_loaded, run=note.call("load_module", name))
    return _make_entry(note, _refuse_in_container(step, f"modprobe {name}") if is_container else step)


def _refuse_in_container(step: Do, command: str) -> Do:
    """Replace `step` with a refusal, for a kernel change that would reach beyond a container and outlast the container."""
    refusal = "echo 'this node is a container, and shares the kernel of the machine that runs Docker' >&2; exit 1"
    return replace(step, run=refusal, hint=f"on the machine that runs Docker: sudo {command}")


def _make_timezone_entry(zone: str) -> Entry:
    note = make_note("timezone", "")
    is_set = f"case $(readlink /etc/localtime) in */zoneinfo/{zone}) ;; *) false ;; esac"
    return _make_entry(note, Do(title=f"set the time zone to {zone}", unless=is_set, run=note.call("set_timezone", zone)))


def _make_ssh_key_entry(line: str, user: str) -> Entry:
    """Return the entry that authorizes an SSH key. A key that the host already has keeps its options, and gets no undo note."""
    blob = re.findall(r" (AAAA[A-Za-z0-9+/=]{32,})", line)[0]
    name = line.partition(blob)[2].strip() or f"...{blob[-12:]}"
    note = make_note("key", name, f"{user} {line}")
    has_key = f"grep -v '^ *#' \"$(getent passwd {quote(user)} | cut -d: -f6)/.ssh/authorized_keys\" | grep -qF {blob}"
    step = Do(title=f"let the key {name} log in as {user}", unless=has_key, run=note.call("add_key", name, user, line))
    return _make_entry(note, step)


@work_for_owner()  # no member writes commands
def _describe_command(command: HostCommand) -> str:
    if command.name:
        return command.name
    text = " ".join(redact(command.run).split())
    return f"`{text[:_MAX_TITLE]}{'...' if len(text) > _MAX_TITLE else ''}`"


def _make_command_entry(command: HostCommand, read: ReadReference) -> Entry:
    note = make_note("command", _describe_command(command), command.name or command.run)
    digest = hash_text(f"{command.run}\0{command.unless}")[:16]
    # A plan runs guards but writes no notes, so it never runs the text of a spec that nobody has applied.
    is_applied = f"grep -qsx {hash_text(command.unless)} {note.folder}/unless"
    is_done = f"{is_applied} && sh -ec {quote(command.unless)}" if command.unless else f"grep -qsx {digest} {note.folder}/ran"
    noting = Do(
        title="begin command",
        unless=f"{_undo_stored_condition(note, command.undo)} && {is_applied}",
        run=note.call("note_command", note.name, command.undo, hash_text(command.unless)),
    )
    run = Do(
        title=f"run the command {note.name}",
        unless=f"[ ! -e {note.folder}/reboot ] && {is_done}" if command.reboot else is_done,
        run=note.call("run_command", command.run, digest, "yes" if command.reboot else "no"),
        env={name: read(reference) for name, reference in command.env.items()},
        timeout=command.timeout,
        exact=True,
    )
    complaint = "echo 'the command has run, but its `unless` still fails' >&2; exit 1"
    check = Do(
        title=f"check the command {note.name}",
        unless=f"[ ! -e {note.folder}/begun ] && {is_done}",
        run=f"rm -f {note.folder}/reboot; {is_done} || {{ {complaint}; }}; rm -f {note.folder}/begun",
    )
    entry = Entry(
        title=run.title,
        notes=[note],
        holds=_join_unless_conditions(noting, run),
        steps=[noting, run],
        after_join=command.after_join,
    )
    return replace(entry, after_reboot=[check]) if command.reboot else replace(entry, steps=[noting, run, check])
