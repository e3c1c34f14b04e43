"""The types with which a cloud plugin describes changes that were made outside sloth. See docs/reference/drift.md."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from sloth.model.api_dns_record_types import NamePlan
from sloth.model.cloud_plugin_types import CloudPlan, Found, ServerPlan
from sloth.model.direct_cloud_api_protocol import CloudApi

NOT_COMPARED = "not compared"  # the cause of a `keep` in a plan, for a part that could not be read
ADDED = "added at the cloud"  # the cause for a resource that no stack contains
Corrections = Mapping[str, Mapping[str, Any]]  # logical name -> keyword of the SDK -> value
LiveValues = Mapping[str, Mapping[str, Any]]  # logical name -> property by the engine's name -> value
EntryTest = Callable[[Any], bool]  # whether an entry that somebody has added to a list may stay
Merge = Callable[[Any, Any], Any]  # sloth's JSON document and the cloud's -> sloth's, with the parts of others that stay


@dataclass(frozen=True, kw_only=True)
class Marks:
    """The property paths that are exceptions to the rule that sloth owns exactly the properties that a program declares."""

    defaults: Collection[str] = ()  # sloth's own choice where the spec is silent: kept if somebody changes it
    floors: Collection[str] = ()  # versions, which are never lowered
    shared: Mapping[str, EntryTest] = field(default_factory=dict)  # lists and JSON texts in which the parts of others stay
    needed: Collection[str] = ()  # restored also on a server or a volume, and also where the program leaves them out
    merged: Mapping[str, Merge] = field(default_factory=dict)  # top-level JSON texts in which only some parts of others stay
    computed: Collection[str] = ()  # the cloud changes them by itself, so they are nobody's setting


@dataclass(frozen=True, kw_only=True)
class LiveResource:
    """A resource of a stack as the cloud has it now."""

    token: str
    id: str
    properties: Mapping[str, Any]  # by the engine's names: `firewallIds`


@dataclass(frozen=True, kw_only=True)
class LiveStack:
    """The plan of a Pulumi stack, and the current state of its resources at the cloud."""

    plan: CloudPlan
    resources: Mapping[str, LiveResource]  # by logical name; without deleted ones
    found: Sequence[Found] = ()  # the survey, which covers all stacks
    answer: Any = None  # to `DriftRules.question`

    def of_kind(self, kind: str) -> list[LiveResource]:
        """Return the resources whose token ends with this word: `Listener`."""
        return [resource for resource in self.resources.values() if resource.token.endswith(f":{kind}")]

    def volumes_of(self, server: ServerPlan) -> list[LiveResource]:
        """Return the existing data volumes of a server."""
        names = [f"{server.name}-{volume.name}" for volume in server.volumes]
        return [self.resources[name] for name in names if name in self.resources]


@dataclass(frozen=True, kw_only=True)
class AddedRule:
    """A firewall rule that admits traffic to nodes, and that neither sloth nor a controller of the cluster has created."""

    token: str
    id: str  # by which the engine imports it
    name: str  # such as `tcp 22 from 192.0.2.1/32`; in that form, sloth knows the rule for its own address


@dataclass(frozen=True)
class Addition:
    """A resource that was attached to one of the cluster's resources outside sloth.

    sloth reports and keeps the attached resource, because others may use it.
    """

    kind: str  # one word: `listener`, `target`, `route`, `firewall`
    name: str  # by which people find it at the cloud
    # False for what the spec has no opinion on, such as a route: it is only mentioned once.
    is_drift: bool = field(default=True, kw_only=True)


@dataclass(frozen=True)
class AddedEntry(Addition):
    """An Addition that is an entry in a list of one of the cluster's resources, and that an update would drop."""

    key: str  # the list's keyword in the SDK
    value: Any
    is_drift: bool = field(default=False, kw_only=True)


class CloudReader(CloudApi, Protocol):
    """Reads cloud resources that are in no Pulumi stack. Failures are raised as LookupError."""

    def read(self, token: str, ids: Sequence[str]) -> Mapping[str, Mapping[str, Any]]:
        """Return the properties of each resource in `ids` that exists, by id."""

    def ask(self, question: Callable[[], Any]) -> Any:
        """Run `question`, which calls Pulumi provider functions, in an additional Pulumi run."""

    def get_json(self, url: str, headers: Mapping[str, str], ca_file: str | None = None) -> Any:
        """Fetch JSON from the cloud's API, for resources that the Pulumi plugin cannot list."""

    def post_form(self, url: str, form: Mapping[str, str]) -> Any:
        """Post a form, for example to get a token, and parse the JSON response."""


@dataclass(frozen=True, kw_only=True)
class DriftRules:
    """A cloud's additions to Pulumi's own drift detection, defined as `RULES` in the plugin's `drift.py`."""

    # Obsolete: declared properties that are restored on all servers and data volumes. A program says so with `owning`.
    restored: frozenset[str] = frozenset()
    updated_partly: frozenset[str] = frozenset()  # types of resources that may need a second update to reach their inputs
    # Values for properties that the program ignores or omits because they depend on what exists; only where one is wrong.
    corrections: Callable[[LiveStack], Corrections] | None = None
    # Computed properties of servers that the plugin sends back with every update, so the state must have the cloud's values.
    resent: frozenset[str] = frozenset()
    # The property by which a volume names its servers, if the plugin would take it from another. `LIST.KEY` for a list of maps.
    holder: str = ""
    # Tokens of resources that the plugin reports as deleted when it fails to read them.
    misread: frozenset[str] = frozenset()
    # Token -> a required property that the program ignores, and for which an import may store an alternative instead.
    pinned: Mapping[str, str] = field(default_factory=dict)
    # Token -> what gives `Found.protection` for a resource that has lost its tags, so that only the state knows it.
    protections: Mapping[str, Callable[[LiveResource], str]] = field(default_factory=dict)
    entries: Callable[[LiveResource], Iterable[AddedEntry]] | None = None  # also for managed clusters
    # What resources list although the stack has no part for it; also for managed clusters. Parts still to create have no id.
    attached: Callable[[Sequence[LiveResource]], Iterable[Addition]] | None = None
    # The following functions raise LookupError if they cannot tell.
    # The cloud's values of properties for which the plugin repeats the state; only where one is wrong.
    hidden: Callable[[LiveStack], LiveValues] | None = None
    # Gets the servers whose sealed property differs. Names the keys that others have added, where nothing else is wrong.
    added_keys: Callable[[LiveStack, CloudReader], Mapping[str, Sequence[str]]] | None = None
    # For clouds at which each rule is a resource of its own. A rule that may serve others too is an Addition.
    added_rules: Callable[[LiveStack, CloudReader], Sequence[AddedRule | Addition]] | None = None
    additions: Callable[[LiveStack, CloudReader], Iterable[Addition]] | None = None
    # All addresses at the API's name, for clouds whose `dns.py` cannot list all records.
    addresses: Callable[[NamePlan, CloudReader], Iterable[str]] | None = None
    # The stack's own parts that the state lacks, and whose ids only the cloud's API tells: (token, logical name) -> id.
    lost_parts: Callable[[LiveStack, CloudReader], Mapping[tuple[str, str], str]] | None = None
    # Gets the cluster's resources before their deletion, and lists what is in their network or behind their firewall.
    # A Found may be the cluster's own, or deleted already: core sorts those out.
    obstacles: Callable[[Sequence[Found], CloudReader], Iterable[Found]] | None = None
    # Enlarges a running server's system disk to these GiB, where the engine's plugin cannot. The program ignores that size.
    grow_system_disk: Callable[[LiveResource, int, CloudReader], None] | None = None
    question: Callable[[], Any] | None = None  # calls provider functions in the comparison's own run of the engine
