"""Gathers what `sloth.model.ownership` decides on: the survey, the engine's state, and what lists still show after a deletion."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

from sloth.contracts.cloud import Cloud
from sloth.errors import ConfigError, CredentialsError, MachinesError
from sloth.model.cloud import Found
from sloth.model.identity import id_of, predates_id
from sloth.model.ownership import Deletion, Evidence, Key, Owners, key_of, sort_owners
from sloth.model.record import Record
from sloth.pulumi.events import name_of
from sloth.pulumi.stack import EngineStack


@dataclass(kw_only=True)
class Inventory:
    """The resources with one cluster's name at one cloud. Methods that ask the engine raise SlothError."""

    cloud: Cloud
    survey: Callable[[], Sequence[Found]]
    record: Callable[[], Record | None]
    stacks: Callable[[], Sequence[EngineStack]]
    deletion: Deletion = field(default_factory=Deletion)
    _listed: Sequence[Found] | None = None
    _state: list[dict[str, Any]] | None = None
    _checked: set[Key] = field(default_factory=set)
    _proven: set[Key] = field(default_factory=set)  # a deletion empties the state that proved them
    _foreign: set[Key] = field(default_factory=set)  # and removes what told them from ours
    _attached: dict[Key, Found] = field(default_factory=dict)  # some surveys find these only through our servers

    def reset(self) -> None:
        """Ask again next time, because something has changed."""
        self._listed = None
        self._state = None
        self._checked = set()

    def owners(self) -> Owners:
        """Sort the survey. The state is read only if ids leave a doubt."""
        evidence = self._evidence()
        owners = sort_owners(self._list(), evidence)
        untagged = owners.ours and not any(item.cluster_id for item in owners.ours)
        if self._state is None and (owners.namesakes or untagged):
            self._resources()
            return self.owners()
        servers = [item for item in owners.ours if item.kind == "server"]
        per_node = Counter(item.node for item in servers)
        suspects = [item for item in servers if item.node not in evidence.nodes or per_node[item.node] > 1]
        if owners.name_is_taken:
            suspects += owners.namesakes
        return self.owners() if self._drop_deleted(suspects) else owners

    def verified(self) -> Owners:
        """Sort the survey for a deletion: the cloud is asked for each resource that the state does not have."""
        created = self.created()
        listed = {key_of(item) for item in self._list()}
        detached = [item for key, item in self._attached.items() if key not in listed and key not in self._checked]
        self._listed = [*self._list(), *detached]
        self._drop_deleted(item for item in self._listed if key_of(item) not in created)
        self._attached = {key_of(item): item for item in self._listed if item.external and item.token}
        owners = self.owners()
        self._proven |= {key_of(item) for item in owners.ours if key_of(item) in created}
        self._foreign |= {key_of(item) for item in owners.namesakes}
        return owners

    def created(self) -> frozenset[Key]:
        """Return the resources in the engine's state."""
        return frozenset((resource["type"], resource["id"].lower()) for resource in self._resources())

    def known_servers(self) -> list[str]:
        """Return the names of the servers in the engine's state."""
        return [name_of(resource["urn"]) for resource in self._resources() if resource["type"] in self.cloud.sealed]

    def _list(self) -> Sequence[Found]:
        if self._listed is None:
            self._listed = self.survey()
        return self._listed

    def _resources(self) -> list[dict[str, Any]]:
        if self._state is None:
            self._state = [resource for stack in self.stacks() for resource in stack.resources()]
        return self._state

    def _evidence(self) -> Evidence:
        record = self.record() or Record(cluster="")
        nodes = frozenset(record.placements(self.cloud.name))
        evidence = Evidence(
            cluster_id=id_of(record),
            reserved=bool(nodes or record.managed),
            predates_id=predates_id(record),
            nodes=nodes,
            foreign=frozenset(self._foreign),
            deletion=self.deletion,
        )
        if self._state is None:
            return evidence
        return replace(evidence, created=self.created() | self._proven, had_servers=bool(self.known_servers()))

    def _drop_deleted(self, suspects: Iterable[Found]) -> bool:
        """Take those that no longer exist out of the survey; return whether there were any."""
        unchecked = {key_of(item): item for item in suspects if item.token and key_of(item) not in self._checked}
        if not unchecked:
            return False
        self._checked |= unchecked.keys()
        ids = import_ids(unchecked.values())
        gone: set[Key] = set()
        with suppress(MachinesError, CredentialsError, ConfigError):  # what cannot be read may exist
            while ids and (absent := self.stacks()[0].absent(self.cloud, ids)):
                for token, name in absent:
                    gone.add((token, ids.pop((token, name)).lower()))
        self._listed = [item for item in self._list() if key_of(item) not in gone]
        return bool(gone)


def import_ids(items: Iterable[Found]) -> dict[tuple[str, str], str]:
    """Map (token, unique name) to id, for an import. Ids such as ARNs may contain what a name must not."""
    return {(item.token, f"{item.name.replace(':', '-')}-{number}"): item.id for number, item in enumerate(items)}
