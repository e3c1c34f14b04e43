"""Describes the planned and the existing DNS records for the name of the cluster's API.

A TXT record beside the address record names the owner, because most clouds cannot tag DNS records. sloth never changes or deletes
the records of a name without this TXT record.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from sloth.model.cloud_plugin_types import CLUSTER_TAG

PARTS = {"A": "api", "AAAA": "api-v6", "CNAME": "api", "TXT": "mark"}  # type of a record -> logical name
_MARK = "_sloth."  # before the name: where the mark stands


@dataclass(frozen=True, kw_only=True)
class Entry:
    """All records of one name and type."""

    type: str  # A, AAAA, CNAME, TXT
    name: str  # whole, without the last dot
    label: str  # inside the zone; `@` is the zone itself
    values: tuple[str, ...]

    @property
    def part(self) -> str:
        """Logical name of the resource."""
        return PARTS[self.type]

    @property
    def written(self) -> tuple[str, ...]:
        """Values as in a zone file (RFC 1035, 5.1): texts in quotes, names with the trailing dot."""
        forms = {"TXT": '"{}"', "CNAME": "{}."}
        return tuple(forms.get(self.type, "{}").format(value) for value in self.values)

    @property
    def each(self) -> Iterator[tuple[str, Entry]]:
        """Logical name and value of each record, for services with one resource per record."""
        for value in self.values:
            entry = Entry(type=self.type, name=self.name, label=self.label, values=(value,))
            yield (self.part if self.type == "TXT" else f"{self.part}-{_to_name_suffix(value)}"), entry


@dataclass(frozen=True, kw_only=True)
class Listed:
    """Existing records in the zone."""

    type: str
    name: str  # whole, without the last dot
    values: tuple[str, ...]
    token: str  # type token of the engine
    id: str = ""  # the engine imports it by that; "" = it cannot
    part: str = ""  # logical name that they would have here


@dataclass(frozen=True, kw_only=True)
class NamePlan:
    """The planned DNS records of the API's name: the addresses or the host name to which it should point."""

    cluster: str
    host: str  # the API's name, in `zone`
    zone: str
    ttl: int = 300  # seconds
    targets: tuple[str, ...] = ()  # addresses; or one name
    cluster_id: str = ""
    predates_id: bool = field(default=False, compare=False)  # a mark without the id may be the cluster's

    @property
    def alias(self) -> bool:
        """Whether the target is a host name (a CNAME) rather than addresses."""
        return any(_get_ip_version(target) == 0 for target in self.targets)

    @property
    def mark(self) -> str:
        """The content of the TXT record that names the owning cluster."""
        name = f"{CLUSTER_TAG}={self.cluster}"
        return f"{name}/{self.cluster_id}" if self.cluster_id else name

    def owns(self, marks: Collection[str]) -> bool:
        """Whether these values of the TXT record show that the name is the cluster's."""
        own = {self.mark, f"{CLUSTER_TAG}={self.cluster}"} if self.predates_id else {self.mark}
        return bool(marks) and own.issuperset(marks)

    @property
    def names(self) -> tuple[str, str]:
        """The API's name, and that of the TXT record."""
        return self.host, f"{_MARK}{self.host}"

    @property
    def pattern(self) -> str:
        """Regular expression for both names, for services that filter by one."""
        return rf"^({re.escape(_MARK)})?{re.escape(self.host)}\.?$"

    def entries(self) -> list[Entry]:
        """Return the records to publish. The owner's TXT record comes first, so that no address exists without it."""
        kinds = {"AAAA": 6, "A": 4, "CNAME": 0}
        found = {kind: tuple(each for each in self.targets if _get_ip_version(each) == number) for kind, number in kinds.items()}
        return [
            self._create_entry("TXT", self.names[1], (self.mark,)),
            *(self._create_entry(kind, self.host, values) for kind, values in found.items() if values),
        ]

    def listed(self, kind: str, name: str, values: Iterable[Any], token: str, ident: str = "", *, single: bool = False) -> Listed:
        """Convert records listed by a DNS service to the common format. `single` means one resource per record."""
        plain = tuple(str(value).strip('"').rstrip(".") for value in values)
        part = PARTS.get(kind, kind)
        if single and kind != "TXT":
            part = f"{part}-{_to_name_suffix(plain[0])}"
        return Listed(type=kind, name=name.rstrip("."), values=plain, token=token, id=ident, part=part)

    def label(self, name: str) -> str:
        """Relative name inside the zone."""
        return "@" if name == self.zone else name.removesuffix(f".{self.zone}")

    def whole(self, label: str) -> str:
        """Full name for a relative one."""
        return self.zone if label in ("", "@") else f"{label}.{self.zone}"

    def _create_entry(self, kind: str, name: str, values: tuple[str, ...]) -> Entry:
        return Entry(type=kind, name=name, label=self.label(name), values=values)


def _get_ip_version(target: str) -> int:
    """Return the IP version of `target`, 4 or 6, or 0 if it is a host name."""
    try:
        return ipaddress.ip_address(target).version
    except ValueError:
        return 0


def _to_name_suffix(value: str) -> str:
    return value.replace(".", "-").replace(":", "-").strip("-")
