"""Defines the state of a cluster (`Record`), which `sloth.state.file_store` saves encrypted."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any

from sloth.model.applied_spec_history import SecretHistory, SpecEdit
from sloth.model.architecture import AMD64
from sloth.model.host_invitation import Invitation
from sloth.model.node import Lease
from sloth.model.os_updates import UpdateProgress
from sloth.model.pending_change import PendingChange
from sloth.model.run_history import RunHistory
from sloth.model.secret import Secret

FIRST_SCHEMA = 1  # of all releases up to 0.5.0: sloth.state.migrations
SCHEMA = 2
EMPTY: Mapping[str, Any] = MappingProxyType({})


@dataclass(frozen=True, kw_only=True)
class NodeRecord:
    """Recorded data of one node besides its addresses."""

    host_keys: tuple[str, ...] = ()  # public keys that the host made itself; only these are accepted
    boot_key: Secret | None = None  # one-time private host key in the user-data, until host_keys are in force
    boot_public_key: str = ""
    mesh_public_key: str = ""
    mesh_rotations: int = 0  # changes of that key; part of its preshared keys
    # an existing host's `address`, `port`, `user`, `hostKey` and its provider's `notes`; empty for machines that were made
    host: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    # one that was made, as its provider last reported it: sloth.model.serialize_machine
    machine: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    invited_key: str = ""  # fingerprint of the host that used its invitation
    is_key_unconfirmed: bool = False  # only that host has vouched for `invited_key`
    round_host_key: str = ""  # public, of its SSH server for rounds
    round_version: str = ""  # of the sloth that its timer starts
    # provider -> the CIDRs, between blanks, by which its firewalls let this control-plane node in to new workers
    ssh_sources: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    joined: bool = False  # is (or was) a member of the Kubernetes cluster
    leaving: bool = False  # removal was begun and must be finished
    successors: tuple[str, ...] = ()  # new nodes that its removal waits for
    architecture: str = AMD64
    setup_pending: bool = False  # its after-join commands have not yet succeeded
    # changes that were made while it was away: sloth.model.missed_changes
    missed: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    # the cluster's key from before a rotation that it has missed, until the present one opens it
    ssh_key: Secret | None = None
    setup_begun: bool = False  # as a member, it is getting a changed host set-up
    # clients and linked clusters that left the spec while it was silent, and that it still lets in
    revoked_guests: tuple[str, ...] = ()

    @property
    def is_complete(self) -> bool:
        """Whether the node has joined and has finished its first host set-up."""
        return self.joined and not self.setup_pending

    @property
    def is_staying(self) -> bool:
        """Whether the node has had a machine, and its removal has not begun."""
        return not self.leaving and (self.joined or bool(self.host_keys))

    @property
    def was_reached(self) -> bool:
        """Whether sloth has worked on the node's machine, which proves that the recorded login works."""
        return self.joined or bool(self.mesh_public_key)


@dataclass(frozen=True, kw_only=True)
class DeployedImage:
    """An image deployed with `sloth app`. It overrides the spec for as long as the spec's image is still `written`."""

    image: str
    written: str


@dataclass(frozen=True)
class Deploy:
    """A complete deploy or rollback of an application. An earlier release left `at` and `author` empty."""

    version: str
    at: str  # RFC 3339
    author: str
    is_unstored: bool  # whether it has no revision in kube-system


@dataclass(frozen=True, kw_only=True)
class FailedDeploy:
    """The last deploy of an application, if that deploy failed."""

    version: str
    at: int  # Unix seconds
    summary: str
    down_seconds: int = 0  # for which it had stopped the site
    is_still_down: bool = False  # when it ended


@dataclass(frozen=True, kw_only=True)
class Record:
    """The persistent state of one cluster. Every save increments `revision` (compare-and-swap)."""

    cluster: str
    schema: int = SCHEMA  # as stored; releases that know only a lower one refuse the state
    revision: int = 0
    cluster_id: str = ""  # read it with sloth.model.cluster_id.get_cluster_id
    predates_id: bool = False  # the cluster ran before it had one
    leases: tuple[Lease, ...] = ()
    nodes: Mapping[str, NodeRecord] = field(default_factory=lambda: EMPTY)
    ssh_key: Secret | None = None  # private key that sloth made for this cluster, OpenSSH format
    ssh_public_key: str = ""
    ssh_next: Secret | None = None  # the key that is to replace it, while nodes learn it
    ssh_next_public: str = ""
    ssh_old_public: str = ""  # the key that was replaced, until every node has shut it out
    ssh_retired_public: tuple[str, ...] = ()  # all keys that were replaced
    round_key: Secret | None = None  # with which the control plane logs in to nodes
    round_public_key: str = ""
    mesh_seed: Secret | None = None  # preshared keys are derived from it, per pair
    mesh_interface: str = "wg0"  # sloth.mesh.interface_name_and_paths
    mesh_relays: tuple[str, ...] = ()  # node names, in the order of preference
    # `A|B` -> bytes, of pairs whose path is narrower than the mesh's MTU
    mesh_mtus: Mapping[str, int] = field(default_factory=lambda: EMPTY)
    # client's name -> its `publicKey`, and the `node`, `nodeKey` and `endpoint` in the file that was last written for it
    client_files: Mapping[str, Mapping[str, str]] = field(default_factory=lambda: EMPTY)
    # what `kubeProxy.mode: auto` means: the distribution's default when the cluster was created
    kube_proxy_mode: str = "nftables"
    reserves_memory: bool = False  # created with sloth.node_setup.kubelet_defaults
    # K3s and RKE2: created with a threshold for memory, and with `HostNeeds.full_reserve`
    evicts_for_memory: bool = False
    engine_key: Secret | None = None  # what secrets in the engine's state are sealed with (clouds)
    kubernetes_version: str = ""  # moved by an upgrade when every node has the new one
    # Kubernetes version -> the components that the cluster keeps with it (sloth.runtime.choose_component_versions)
    components: Mapping[str, Mapping[str, str]] = field(default_factory=lambda: EMPTY)
    # the upgrade under way: `to`, `from`, `failing` and `workloads` (how many there were at its start), `begun`; empty = none
    upgrade: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    update: UpdateProgress | None = None  # `nodes update` under way
    kubeconfig: Secret | None = None
    encryption: Secret | None = None  # keys of Kubernetes Secrets at rest: sloth.model.secrets_at_rest_key_rotation
    authorities: Secret | None = None  # the rotation of certificate authorities under way: sloth.certificates.ca_rotation_stages
    join_tokens: Secret | None = None  # the rotation of join tokens under way: sloth.model.join_token_rotation
    service_account_key: Secret | None = None  # the new one, during its rotation
    rotated_at: int = 0  # Unix seconds of the last change to those three
    hardening: str = ""  # the level that nodes get: sloth.model.hardening_levels
    hardening_under_way: bool = False  # some nodes may still have the former one
    addons: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # installed ones -> version
    rolled_back_addons: tuple[str, ...] = ()  # until they are as in the spec again
    # The next three need schema 2. Only `with_entry_notes` adds to them.
    specified_addons: tuple[str, ...] = ()  # installed from an entry, and so uninstalled when that entry is deleted
    unproven_addons: tuple[str, ...] = ()  # changed, and not seen to work since
    rolled_back_deploys: Mapping[str, str] = field(default_factory=lambda: EMPTY)  # application -> digest of the failed entry
    deployed_images: Mapping[str, DeployedImage] = field(default_factory=lambda: EMPTY)
    failed_deploys: Mapping[str, FailedDeploy] = field(default_factory=lambda: EMPTY)
    links: tuple[Mapping[str, Any], ...] = ()  # as last read: sloth.model.linked_cluster
    invitations: tuple[Invitation, ...] = ()  # until their entry nodes close them
    invited_until: int = 0  # Unix seconds at which the last one-time key expires
    default_addons: tuple[str, ...] = ()  # those that were on by default when the cluster was created
    # backups: keys, last proofs, the restore under way (sloth.backup.state_entries)
    backup: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    # what each provider wants to remember (JSON values)
    providers: Mapping[str, Mapping[str, Any]] = field(default_factory=lambda: EMPTY)
    # the spec file of the last `up`, as loaded, so that verbs work without the file
    document: Mapping[str, Any] = field(default_factory=lambda: EMPTY)
    goal: PendingChange | None = None  # of unfinished runs
    # the content of sloth.lock, for runs whose own file is older or missing: sloth.runtime.keep_lock_pins_in_state
    pins: str = ""
    # what the host set-up refers to, for the autoscaler and for maintenance: sloth.node_setup.custom.save_values_for_autoscaler
    host_values: Mapping[str, Secret] = field(default_factory=lambda: EMPTY)
    commit: str = ""  # the last one for which `sloth reconcile` changed something
    managed: Mapping[str, Any] | None = None  # sloth.managed.saved_pool_layout
    loaded_images: tuple[str, ...] = ()  # names, in the order of loading: no registry or backup has them
    imported_at: int = 0  # Unix seconds, while unchecked: sloth.cluster.check_imported_state
    is_fetched: bool = False  # this store got its first record from a node
    history: RunHistory = field(default_factory=RunHistory)
    applied_files: str = ""  # digest of the spec's files, which the nodes keep
    spec_edits: tuple[SpecEdit, ...] = ()  # oldest first
    # path -> keyed digest, of what is applied and not in `document`: sloth.runtime.state_sync.refuse_outdated_spec
    applied_values: Mapping[str, str] = field(default_factory=lambda: EMPTY)
    secret_histories: Mapping[str, SecretHistory] = field(
        default_factory=lambda: EMPTY
    )  # sloth.runtime.state_sync.refuse_outdated_secrets
    runs: tuple[Mapping[str, Any], ...] = field(default_factory=tuple)  # last ten: verb, start, end, outcome

    @property
    def is_created(self) -> bool:
        """Whether an `up` has begun to create the cluster."""
        return bool(self.founded or self.leases or self.managed)

    def node(self, name: str) -> NodeRecord:
        """Recorded data of that node (empty if there is none)."""
        return self.nodes.get(name) or NodeRecord()

    def ssh_key_for(self, name: str) -> Secret | None:
        """Return the cluster's private SSH key that the named node accepts."""
        return self.node(name).ssh_key or self.ssh_key

    def with_node(self, name: str, **changes: Any) -> Record:
        return self.with_nodes({name: changes})

    def with_nodes(self, changes: Mapping[str, Mapping[str, Any]]) -> Record:
        """Change fields of many nodes. `with_node` in a loop would copy all nodes for each one."""
        changed = {name: replace(self.node(name), **fields) for name, fields in changes.items()}
        return replace(self, nodes={**self.nodes, **changed})

    def with_rotation(self, now: float, **keys: Any) -> Record:
        """Set or clear the keys of a rotation under way. `rotated_at` rises even if the clock is behind."""
        return replace(self, rotated_at=max(int(now), self.rotated_at + 1), **keys)

    def with_components(self, version: str, components: Mapping[str, str]) -> Record:
        """Record the components of a version, and forget those of versions that no node runs any more."""
        if not components:
            return self
        in_use = (self.kubernetes_version, self.upgrade.get("to"))
        kept = {other: recorded for other, recorded in self.components.items() if other in in_use}
        return replace(self, components={**kept, version: dict(components)})

    def with_loaded_images(self, names: Collection[str]) -> Record:
        """Return the record with these names added to `loaded_images`, or moved to its end."""
        return replace(self, loaded_images=(*(each for each in self.loaded_images if each not in names), *dict.fromkeys(names)))

    def without_loaded_image(self, name: str) -> Record:
        return replace(self, loaded_images=tuple(each for each in self.loaded_images if each != name))

    def with_rollback(self, addon: str) -> Record:
        return replace(self, rolled_back_addons=tuple(sorted({*self.rolled_back_addons, addon})))

    def without_rollbacks(self, addons: Collection[str]) -> Record:
        return replace(self, rolled_back_addons=tuple(name for name in self.rolled_back_addons if name not in addons))

    def find_pinned_version(self, artifact: str) -> str:
        """Return the version of an artifact in `pins`, or ""."""
        pins = json.loads(self.pins)["artifacts"] if self.pins else ()
        return next((str(pin["version"]) for pin in pins if pin["name"] == artifact), "")

    def with_deploy(self, name: str, image: DeployedImage | None) -> Record:
        """Record an application's deployed image, and clear its last failure. None means the spec's image, or removal."""
        images = {other: kept for other, kept in self.deployed_images.items() if other != name}
        if image and image.image != image.written:
            images[name] = image
        failures = {other: failure for other, failure in self.failed_deploys.items() if other != name}
        digests = {other: digest for other, digest in self.rolled_back_deploys.items() if other != name}
        return replace(self, deployed_images=images, failed_deploys=failures, rolled_back_deploys=digests)

    def with_entry_notes(self, **fields: Any) -> Record:
        """Set the addon fields that need schema 2.

        Does nothing while an older release may still read this state, because that release would reject the fields.
        """
        return replace(self, **fields) if self.schema > FIRST_SCHEMA else self

    def with_unproven(self, names: Collection[str] = (), *, proven: Collection[str] = ()) -> Record:
        """Mark the addons in `names` as changed and not known to work, and the addons in `proven` as working."""
        return self.with_entry_notes(unproven_addons=tuple(sorted({*self.unproven_addons, *names}.difference(proven))))

    def without_addon(self, name: str) -> Record:
        """Forget an addon that has been uninstalled."""
        return replace(
            self.without_rollbacks([name]).with_deploy(name, None).with_unproven(proven=[name]),
            addons={other: version for other, version in self.addons.items() if other != name},
            specified_addons=tuple(other for other in self.specified_addons if other != name),
        )

    def architecture(self, name: str) -> str:
        """Return the architecture of the node's machine type, or else the architecture that the node last reported."""
        placed = (self.placements(provider).get(name, EMPTY).get("architecture") for provider in self.providers)
        return str(next(filter(None, placed), self.node(name).architecture))

    def with_architectures(self, found: Mapping[str, str]) -> Record:
        return self.with_nodes({name: {"architecture": each} for name, each in found.items()})

    @property
    def founded(self) -> bool:
        """Whether a node has ever joined or a managed cluster was requested. From then on, the version is fixed."""
        return bool(self.managed) or any(node.joined for node in self.nodes.values())

    @property
    def nodes_document(self) -> Mapping[str, Any]:
        """The spec from which the nodes were last configured, even if that run has not finished."""
        return self.goal.document if self.goal and self.goal.document else self.document

    @property
    def only_server(self) -> str:
        """The control-plane node that is the only one apart from its own successors, or "" if there is no such node."""
        servers = {lease.name for lease in self.leases if lease.role == "control-plane"}
        return next((name for name in servers if servers <= {name, *self.node(name).successors}), "")

    @property
    def moving_server(self) -> str:
        """The name of the only control-plane node if its move to new nodes has begun, otherwise ""."""
        name = self.only_server
        return name if self.node(name).successors or self.node(name).leaving else ""

    def is_at_cloud(self, name: str) -> bool:
        """Return whether a cloud has been chosen to supply that node's server."""
        return any({"size", "location", "image"} <= self.placements(each).get(name, EMPTY).keys() for each in self.providers)

    def placements(self, provider: str) -> Mapping[str, Mapping[str, Any]]:
        """Recorded placements of a provider's nodes: node -> size, location, image."""
        found: Mapping[str, Mapping[str, Any]] = self.providers.get(provider, EMPTY).get("placements", EMPTY)
        return found

    def with_placements(self, provider: str, placements: Mapping[str, Mapping[str, Any]]) -> Record:
        """Add or replace placements."""
        both = {**self.placements(provider), **{name: dict(placement) for name, placement in placements.items()}}
        return replace(self, providers={**self.providers, provider: {**self.providers.get(provider, {}), "placements": both}})

    def without_placements(self, names: Collection[str]) -> Record:
        """Remove placements."""
        kept = {
            provider: {**memory, "placements": {key: value for key, value in memory["placements"].items() if key not in names}}
            if "placements" in memory
            else memory
            for provider, memory in self.providers.items()
        }
        return replace(self, providers=kept)

    def without_cluster(self) -> Record:
        """Return a state that has only the spec, and can be saved in the place of this state."""
        return Record(cluster=self.cluster, schema=self.schema, revision=self.revision, document=self.document)

    def without_node(self, name: str) -> Record:
        """Remove one node with its addresses and placement."""
        pending, gone = self.goal, next((lease for lease in self.leases if lease.name == name), None)
        if pending and gone:  # in the same save, so that no run takes the successor for the old machine
            pending = pending.after_removal(gone, self.placements(gone.provider).get(name, EMPTY).get("location", ""))
        return replace(
            self.without_placements((name,)),
            goal=pending,
            nodes={key: value for key, value in self.nodes.items() if key != name},
            leases=tuple(lease for lease in self.leases if lease.name != name),
            mesh_mtus={pair: mtu for pair, mtu in self.mesh_mtus.items() if name not in pair.split("|")},
        )
