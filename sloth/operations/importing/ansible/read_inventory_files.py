"""Finds and reads the files of an inventory: its hosts, `group_vars` and `host_vars`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

from sloth.operations.importing.ansible.ini import is_ini, read_ini
from sloth.operations.importing.ansible.inventory_model import Inventory, Member
from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.yaml_reader import ENCRYPTED, read_documents, read_text

_SUFFIXES = ("", ".yml", ".yaml", ".json")  # in the order in which Ansible tries them
_GROUP_KEYS = ("hosts", "children", "vars")
_FOLDERS = ("group_vars", "host_vars")


def is_yaml_inventory(document: Setting) -> bool:
    """Whether a document is a map of groups."""
    return any(group["hosts"].fields or group["children"].fields for group in document.fields.values())


def read_inventory(
    texts: dict[str, str], folder: Path | None, add_groups: Callable[[Inventory], None] | None = None
) -> Inventory:
    """Read an inventory from `texts`, which maps file names to contents, and the variables in `folder`. Raises ConfigError.

    `add_groups` adds the groups that a playbook makes when it runs, so that their variables are read too.
    """
    inventory = Inventory()
    for file, text in texts.items():
        if is_ini(text):
            read_ini(inventory, text, file)
            continue
        for document in read_documents(text, file, ansible=True):
            if is_yaml_inventory(document):
                _read_groups(inventory, document, None)
            else:
                inventory.unread.append(Setting(file=file, line=document.line, unknown="it is not an inventory"))
    ungrouped = inventory.add_group("ungrouped", Setting())
    for host in inventory.hosts.values():
        if host.parents == [inventory.groups["all"]]:
            host.parents.append(ungrouped)
            ungrouped.hosts.append(host)
    if add_groups:
        add_groups(inventory)
    if folder:
        _read_variables(inventory, folder / "group_vars", inventory.groups)
        _read_variables(inventory, folder / "host_vars", inventory.hosts)
        inventory.unread.extend(_find_playbook_variables(folder))
    return inventory


def list_inventory_files(folder: Path) -> list[Path]:
    """List the files of a folder that may have hosts."""
    files = [path for path in sorted(folder.iterdir()) if path.is_file() and not _is_ignored(path)]
    return [path for path in files if path.suffix in (*_SUFFIXES, ".ini")]


def _read_groups(inventory: Inventory, groups: Setting, parent: Member | None) -> None:
    for name, body in _list_members(inventory, groups):
        group = inventory.add_group(name, body, parent)
        inventory.unread += [value for key, value in body.fields.items() if key not in _GROUP_KEYS]
        inventory.define(group.inline, body["vars"])
        for pattern, variables in _list_members(inventory, body["hosts"]):
            inventory.add_hosts(pattern, variables, group, variables.fields)
        _read_groups(inventory, body["children"], group)


def _list_members(inventory: Inventory, members: Setting) -> Iterator[tuple[str, Setting]]:
    """Yield the name and the map of each host or group. Entries of another form are kept for the report."""
    inventory.unread += members.replaced
    if members.text:
        yield members.text, Setting(file=members.file, line=members.line)
    elif members and not members.fields:
        inventory.unread.append(members)
    for name, body in members.fields.items():
        inventory.unread += [body] if body and not body.fields else body.replaced
        yield name, body


def _read_variables(inventory: Inventory, folder: Path, members: dict[str, Member]) -> None:
    if not folder.is_dir():
        return
    unread = {path for path in folder.rglob("*") if path.is_file() and not _is_ignored(path)}
    for name, member in members.items():
        candidates = [folder / f"{name}{ending}" for ending in _SUFFIXES if "/" not in name and name != ".."]
        first = next((path for path in candidates if path.exists()), None)
        for path in _list_files(first) if first else ():
            unread.discard(path)
            text = read_text(str(path))
            if text.startswith("$ANSIBLE_VAULT"):
                inventory.unread.append(Setting(name="the file", file=str(path), line=1, unknown=ENCRYPTED))
                continue
            for document in read_documents(text, str(path), ansible=True):
                inventory.define(member.from_files, document)
    why = "Ansible reads it for no host or group of this inventory"
    inventory.unread += [Setting(name="the file", file=str(path), line=1, unknown=why) for path in sorted(unread)]


def _list_files(path: Path) -> Iterator[Path]:
    if not path.is_dir():
        yield path
        return
    for inner in sorted(path.iterdir()):
        if not _is_ignored(inner) and inner.suffix in (("",) if inner.is_dir() else _SUFFIXES):
            yield from _list_files(inner)


def _find_playbook_variables(folder: Path) -> Iterator[Setting]:
    """Yield the variable directories next to a playbook, usually one or two levels above the inventory.

    Whether these variables apply depends on how Ansible is run.
    """
    why = "only variables beside the inventory are read; copy these there if your playbook uses them"
    for parent in folder.resolve().parents[:2]:
        for name in _FOLDERS:
            if (parent / name).is_dir() and (parent / name).resolve() != (folder / name).resolve():
                yield Setting(name="the directory", file=str(parent / name), line=1, unknown=why)


def _is_ignored(path: Path) -> bool:
    return path.name.startswith(".") or path.name.endswith("~")
