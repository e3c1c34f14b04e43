"""Hosts, groups and their variables, with Ansible's order of precedence."""

from __future__ import annotations

import re
import string
from dataclasses import dataclass, field

from sloth.operations.importing.setting_with_file_and_line import Setting
from sloth.operations.importing.yaml_reader import unreadable_file_error

_MAX_HOSTS = 5000  # of one pattern
_RANGE = re.compile(r"\[(?:([0-9]{0,9}):([0-9]{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9][0-9]{0,8}))?\]")
_WITH_PORT = re.compile(r"\[([0-9a-fA-F:.]+)\]:([0-9]{1,5})|((?:[^:\[\]]|\[[^\]]*\])+):([0-9]{1,5})")


@dataclass(eq=False)
class Member:
    """A host or a group."""

    name: str
    mention: Setting  # where it first appears
    parents: list[Member] = field(default_factory=list)
    hosts: list[Member] = field(default_factory=list)
    children: list[Member] = field(default_factory=list)
    inline: dict[str, Setting] = field(default_factory=dict)  # variables in the inventory itself
    from_files: dict[str, Setting] = field(default_factory=dict)  # those of group_vars or host_vars

    def list_ancestors(self) -> list[Member]:
        """List the groups that contain this host or group, directly or through other groups."""
        found = list(self.parents)
        for group in found:
            found.extend(parent for parent in group.parents if parent not in found)
        return found

    def measure_depth(self) -> int:
        """Count the groups on the longest way up to `all`."""
        return 0 if self.name == "all" else 1 + max((parent.measure_depth() for parent in self.parents), default=0)


class Inventory:
    """The hosts, groups and variables that the files of an Ansible inventory define."""

    def __init__(self) -> None:
        self.hosts: dict[str, Member] = {}
        self.groups = {"all": Member("all", Setting())}
        self.definitions: list[Setting] = []  # of variables, also those that others override
        self.unread: list[Setting] = []

    def add_group(self, name: str, where: Setting, parent: Member | None = None) -> Member:
        """Return the group `name`, and create the group if needed. Raises ConfigError if the group would contain itself."""
        group = self.groups.setdefault(name, Member(name, Setting(name, f"group {name}", where.file, where.line)))
        if parent and parent not in group.parents:
            if group is parent or name == "all" or group in parent.list_ancestors():
                raise unreadable_file_error(where.file, where.line, "a group contains itself")
            group.parents.append(parent)
            parent.children.append(group)
        return group

    def add_hosts(self, pattern: str, where: Setting, group: Member, variables: dict[str, Setting]) -> None:
        """Add the hosts of a pattern such as `node[01:03]:2222`. Raises ConfigError."""
        port = {}
        if found := _WITH_PORT.fullmatch(pattern):
            pattern = found[1] or found[3]
            port["ansible_port"] = Setting(int(found[2] or found[4]), "ansible_port", where.file, where.line)
        self.definitions += [*port.values(), *variables.values()]
        for name in _expand_host_pattern(pattern, where):
            mention = Setting(name, f"host {name}", where.file, where.line)
            host = self.hosts.setdefault(name, Member(name, mention, inline=dict(port)))
            host.inline.update(variables)
            if group not in host.parents:
                host.parents.append(group)
                group.hosts.append(host)

    def add_hosts_to_group(self, name: str, hosts: list[Member]) -> None:
        """Put hosts into a group, as the module `group_by` does."""
        for host in hosts:
            group = self.add_group(name, Setting())
            if group not in host.parents:
                host.parents.append(group)
                group.hosts.append(host)

    def define(self, target: dict[str, Setting], variables: Setting) -> None:
        """Add a map of variables."""
        target.update(variables.fields)
        self.definitions += [*variables.fields.values(), *variables.replaced]
        if variables and not variables.fields:
            self.unread.append(variables)

    def list_hosts(self, *names: str) -> list[Member]:
        """List the hosts of these groups and of their children."""
        if "all" in names:
            return list(self.hosts.values())
        groups = [self.groups[name] for name in names if name in self.groups]
        for group in groups:
            groups.extend(child for child in group.children if child not in groups)
        return list(dict.fromkeys(host for group in groups for host in group.hosts))

    def merge_variables(self, host: Member) -> dict[str, Setting]:
        """Return the effective definition of each variable of a host."""
        groups = sorted({self.groups["all"], *host.list_ancestors()}, key=_rank_group)
        layers = [*(group.inline for group in groups), *(group.from_files for group in groups), host.inline, host.from_files]
        return {name: setting for layer in layers for name, setting in layer.items() if name != "ansible_group_priority"}


def _rank_group(group: Member) -> tuple[int, int, str]:
    priority = group.inline.get("ansible_group_priority", Setting()).number
    return group.measure_depth(), 1 if priority is None else priority, group.name


def _expand_host_pattern(pattern: str, where: Setting) -> list[str]:
    found = _RANGE.search(pattern)
    if not found:
        if not re.fullmatch(r"(?:[\w.-]+@)?[\w.:%-]+", pattern) or pattern.endswith(":"):
            raise unreadable_file_error(where.file, where.line, "expected a host, or a range such as node[1:3]")
        return [pattern]
    step = int(found[5] or 1)
    if found[3]:
        letters = string.ascii_letters
        words = list(letters[letters.index(found[3]) : letters.index(found[4]) + 1 : step])
    else:
        numbers = range(int(found[1] or 0), int(found[2]) + 1, step)[: _MAX_HOSTS + 1]
        words = [str(number).zfill(len(found[1])) for number in numbers]
    names: list[str] = []
    for word in words:
        names += _expand_host_pattern(pattern[: found.start()] + word + pattern[found.end() :], where)
        if len(names) > _MAX_HOSTS:
            raise unreadable_file_error(where.file, where.line, f"a range has more than {_MAX_HOSTS} hosts")
    if not names:
        raise unreadable_file_error(where.file, where.line, "a range ends before it begins")
    return names
