"""The requirements that a command declares when it opens its run. Shared code reads these fields, never the command's name."""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass, replace
from enum import Flag, auto
from typing import Literal


class UnfinishedWork(Flag):
    """The kinds of operation that can be left unfinished, and that a command may have to wait for."""

    NOTHING = 0
    RESTORE = auto()  # some control planes are stopped and empty
    OLD_NODE = auto()  # `--keep-volumes`, while the old node leaves: a new one would get another name, and no data
    COPIES = auto()  # `--keep-volumes`, before or after that: `up` puts the copies back
    AUTHORITIES = auto()  # a kubeconfig that is written now would trust only one of them
    TOKENS = auto()  # a snapshot may need a token that only another server has
    SSH_KEY = auto()
    TOKEN_KEY = auto()  # of service accounts
    SEALED_TOKEN_KEY = auto()  # the same with K3s and RKE2, where other rotations store a server's outdated copy for all
    UPGRADE = auto()
    UPDATE = auto()  # of the operating system
    NODES_MISSING = RESTORE | OLD_NODE | COPIES


@dataclass(frozen=True)
class Gate:
    """The conditions under which a command may run. The defaults are the strictest."""

    waits_for: UnfinishedWork = ~UnfinishedWork.NOTHING
    needs_checked_import: bool = True  # it refuses an imported state that may be outdated
    needs_control_plane: bool = True  # it changes nothing unless the cluster confirms that the state is the newest


STRICT = Gate()
READING = Gate(UnfinishedWork.NOTHING, needs_checked_import=False)
# For what must work on a damaged cluster, which no state matches.
RECOVERING = Gate(UnfinishedWork.RESTORE, needs_checked_import=False)
# For what helps an unfinished operation to end, or does not depend on it.
INDEPENDENT = Gate(UnfinishedWork.NOTHING, needs_checked_import=False, needs_control_plane=False)
# `change_nodes` and its callers check an import themselves.
CHANGING_NODES = Gate(UnfinishedWork.RESTORE | UnfinishedWork.OLD_NODE, needs_checked_import=False)

SecretGroup = Literal["nodes", "control plane", "host set-up"]
ALL_SECRETS: tuple[SecretGroup, ...] = ("nodes", "control plane", "host set-up")
Refusal = tuple[str, str]  # the reason, and the hint


@dataclass(frozen=True)
class Command:
    """The needs of one command."""

    name: str  # locks, journals and logs store it, so a released name is kept
    gate: Gate = STRICT
    _: KW_ONLY
    on_managed: Refusal | None = None
    lifecycle: Literal["keeps", "creates", "restores", "deletes"] = "keeps"  # what it may do to the whole cluster
    # "cached" has placeholders for what is missing. With "on demand", the command itself starts the download.
    artifacts: Literal["none", "cached", "fetched", "on demand"] = "none"
    secrets: tuple[SecretGroup, ...] = ()  # references of the spec that are read before the first change
    applies_nodes: bool = False  # it writes the spec's settings to the nodes
    applies_addons: bool = False
    needs_provider: bool = False  # the state's list of machines is no substitute
    needs_distribution: bool = True  # it refuses a spec with another one
    merges_state: bool = False  # it offers to give up a diverged state
    inspects_first: bool = False  # its first phases notice a newer state, which saves an idle run one round trip
    borrows_lock: bool = False  # it may take the lock that a run has freed while its pods wait for a node
    writes_backups: bool = False  # it needs the backup location anyway, so it retries a key file that could not be stored
    is_preview: bool = False

    @property
    def applies_spec(self) -> bool:
        """Whether the command writes any part of the spec to the cluster."""
        return self.applies_nodes or self.applies_addons

    @property
    def reconciles_cluster(self) -> bool:
        """Whether the command creates the cluster or brings all of it in line with the spec, and is not a dry run."""
        return self.lifecycle == "creates" and not self.is_preview

    @property
    def fetches(self) -> bool:
        """Whether the command downloads or builds missing artifacts when its run opens."""
        return self.artifacts == "fetched"

    def as_preview(self) -> Command:
        """Return the dry-run variant of the command, which fetches and pins nothing."""
        return replace(self, name="plan", artifacts="cached", secrets=(), needs_provider=False, is_preview=True)


# A read-only query of the nodes, on behalf of another command.
LOOKUP = Command("status", READING)
