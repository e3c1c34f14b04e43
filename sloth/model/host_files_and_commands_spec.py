"""`spec.host` and `pools[].host`: what the user wants on hosts besides Kubernetes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from sloth.model.node_inspection_facts import Facts
from sloth.model.secret import Reference

STAMP = "host"
UNFINISHED = "unfinished"  # in that stamp, until all entries are applied


@dataclass(frozen=True, kw_only=True)
class HostFile:
    """One entry of `files`."""

    path: str
    content: str | Reference
    mode: int = 0o644
    owner: str = "root:root"
    on_change: str = ""  # shell text that runs after the file was written or restored


@dataclass(frozen=True, kw_only=True)
class HostCommand:
    """One entry of `commands`."""

    run: str
    name: str = ""
    unless: str = ""  # "" = it runs once on each host
    undo: str = ""
    after_join: bool = False
    reboot: bool = False
    timeout: float = 300.0  # seconds
    env: Mapping[str, Reference] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class HostSetup:
    """The set-up of the hosts of a cluster or pool."""

    packages: tuple[str, ...] = ()
    files: tuple[HostFile, ...] = ()
    sysctl: Mapping[str, str] = field(default_factory=dict)
    modules: tuple[str, ...] = ()
    authorized_keys: tuple[str, ...] = ()
    timezone: str = ""
    commands: tuple[HostCommand, ...] = ()

    @property
    def is_empty(self) -> bool:
        return self == HostSetup()

    @property
    def reboots(self) -> bool:
        return any(command.reboot for command in self.commands)

    def merge(self, pool: HostSetup) -> HostSetup:
        """Add a pool's set-up to the cluster's. The pool wins for the same path, sysctl, name of a command, or time zone."""
        files = {file.path: file for file in (*self.files, *pool.files)}
        commands = {command.name or command.run: command for command in (*self.commands, *pool.commands)}
        return HostSetup(
            packages=tuple(dict.fromkeys(self.packages + pool.packages)),
            files=tuple(files.values()),
            sysctl={**self.sysctl, **pool.sysctl},
            modules=tuple(dict.fromkeys(self.modules + pool.modules)),
            authorized_keys=tuple(dict.fromkeys(self.authorized_keys + pool.authorized_keys)),
            timezone=pool.timezone or self.timezone,
            commands=tuple(commands.values()),
        )

    def list_references(self) -> list[Reference]:
        """List the references to contents of files and to variables of commands."""
        contents = [file.content for file in self.files if isinstance(file.content, Reference)]
        variables = [reference for command in self.commands for reference in command.env.values()]
        return [*contents, *variables]


def is_setup_unfinished(facts: Facts) -> bool:
    """Whether a node's last set-up failed or was interrupted."""
    return facts.get(f"stamp.{STAMP}").startswith(UNFINISHED)
