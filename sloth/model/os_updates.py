"""Describes the operating system updates that are pending on a node, and the progress of `sloth nodes update`."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.model.node_inspection_facts import Facts
from sloth.model.text_formatting import make_printable


@dataclass(frozen=True, kw_only=True)
class Updates:
    """The pending operating system updates of one node, and whether the node needs a reboot."""

    packages: tuple[str, ...] = ()  # that an update installs
    kept: tuple[str, ...] = ()  # held, pinned, or not to be updated without removing another
    security: tuple[str, ...] = ()  # those of both that come from a security archive
    reboot: str = ""  # why it needs one
    unfinished: bool = False  # dpkg runs, or was interrupted
    age: int | None = None  # of the package lists, in seconds
    error: str = ""  # why the packages are unknown

    @staticmethod
    def read(facts: Facts) -> Updates:
        """Parse the facts of `sloth.node_setup.os_updates`. Output that was cut off is reported as an error."""
        said = {key: make_printable(value) for key, value in facts.below("updates.").items()}
        reboot = said.get("reboot", "")
        if said.get("state") == "unfinished":
            return Updates(reboot=reboot, unfinished=True)
        if said.get("state") != "read":
            return Updates(reboot=reboot, error=said.get("error") or "apt timed out")
        packages = tuple(said.get("packages", "").split())
        age = said.get("age", "")
        return Updates(
            packages=packages,
            kept=tuple(name for name in said.get("offered", "").split() if name not in packages),
            security=tuple(said.get("security", "").split()),
            reboot=reboot,
            age=int(age) if age.isdecimal() else None,
        )

    @property
    def has_work(self) -> bool:
        return bool(self.packages or self.reboot or self.unfinished)


@dataclass(frozen=True, kw_only=True)
class UpdateProgress:
    """The progress of an unfinished `sloth nodes update`, as stored in the record."""

    note: str  # on the nodes that it cordons; no other update has the same
    remaining: tuple[str, ...]  # nodes that have not passed the health gate
    begun: tuple[str, ...] = ()  # those of them whose turn has come
    failing: int = 0  # workloads at its start
    workloads: int = 0
