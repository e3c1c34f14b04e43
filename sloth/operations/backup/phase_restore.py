"""Phases: restore a backup, or continue with one surviving control-plane node.

All control planes are stopped and their data is moved aside; then one node gets the data alone and records it in a note. Until
that note exists, the next run starts over; afterwards the others join as new members. So the same command completes an
interrupted run.
"""

from __future__ import annotations

from collections.abc import Generator, Sequence
from dataclasses import dataclass, replace
from shlex import quote
from typing import Any, cast

from sloth.backup.record import Restoring, restoring, with_restoring
from sloth.backup.scripts import RESTORE, RUN
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasKubectl, KeepsSecretKeys, Recognizes
from sloth.contracts.saves import able
from sloth.model.cluster import Cluster
from sloth.model.encryption import over, parse
from sloth.model.node import Node
from sloth.model.phase import Each, Keep, Order, PhaseRun
from sloth.model.record import Record
from sloth.model.step import Ask, Do, Result, Retry, Script
from sloth.operations.backup.phase_verify import Opened, unpack

NOTE = f"{RUN}/restored"


@dataclass(frozen=True)
class Begin:
    """Record the restore, so that `sloth up` does not continue with incomplete data."""

    wish: Restoring
    title: str = "Begin the restore"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Continue an unfinished restore of the same backup."""
        now = restoring(cluster.record)
        if now and (now.name, now.survivor) == (self.wish.name, self.wish.survivor):
            return cluster
        return replace(cluster, record=(yield Keep(change=lambda record: with_restoring(record, self.wish))))


@dataclass(frozen=True)
class PutBack:
    """Restore the data on one control-plane node alone; stop and empty the others."""

    distribution: Distribution
    backup: Opened | None  # None = the data of the surviving node
    title: str = "Restore the data"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Does nothing if the node has the note."""
        wish = restoring(cluster.record)
        assert wish is not None  # noqa: S101  Begin comes first
        first = cluster.node(wish.node)
        seen = yield Each(title="check whether it is done", scripts={first.name: _look(wish)})
        if not seen[first.name]:
            cluster = yield from self._put_back(wish, first, cluster)
            yield Each(title="record that it is done", scripts={first.name: _note(wish)})
        others = [node.name for node in cluster.control_plane if node.name != first.name]
        if not seen[first.name]:
            cluster = replace(cluster, record=(yield _members(first.name)), changed=cluster.changed | {first.name, *others})
        return cluster

    def _put_back(self, wish: Restoring, first: Node, cluster: Cluster) -> PhaseRun:
        saves = able(self.distribution)
        stop = [node for node in cluster.control_plane if node.name != first.name or not wish.survivor]
        yield Each(title="stop the control plane", scripts={node.name: saves.halt(node, cluster) for node in stop})
        if wish.survivor:
            script = saves.force_alone(first, cluster)
        else:
            assert self.backup is not None  # noqa: S101  only a survivor needs none
            cluster = yield from self._read_secrets(self.backup, cluster)
            script = self._restore(self.backup, first, cluster)
        yield Each(title=f"restore {first.name}", scripts={first.name: script})
        running = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
        yield from _forget(self.distribution, running, cluster)
        return cluster

    def _read_secrets(self, backup: Opened, cluster: Cluster) -> PhaseRun:
        """Save the backup's encryption keys in the record; they may be older than the current ones."""
        if not isinstance(self.distribution, KeepsSecretKeys):
            return cluster
        now = parse(cluster.record.encryption)
        wanted = over(backup.encryption, now)
        if wanted is None or wanted == now:
            return cluster
        kept = wanted.dump()
        return replace(cluster, record=(yield Keep(change=lambda record: replace(record, encryption=kept))))

    def _restore(self, backup: Opened, first: Node, cluster: Cluster) -> Script[None]:
        folder = f"{RESTORE}/restore"
        yield unpack(backup, folder)
        yield from able(self.distribution).restore(first, cluster, folder)
        yield Do(title="delete the decrypted backup", unless=f"[ ! -e {RESTORE} ]", run=f"rm -rf {RESTORE}")


@dataclass(frozen=True)
class Revive:
    """Rejoin workers that kept running with the restored control plane."""

    distribution: Distribution
    title: str = "Rejoin workers"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Only workers that were members. One that the control plane does not trust is reset and joins again."""
        workers = [node for node in cluster.workers if cluster.fact(node.name).get("kube.state") == "joined"]
        saves = able(self.distribution)
        strangers = yield from self._strangers(workers, cluster)
        stay = [node for node in workers if node not in strangers]
        if strangers:
            yield Each(title="remove other members", scripts={node.name: saves.halt(node, cluster) for node in strangers})
            yield from _forget(self.distribution, stay, cluster)
        yield Each(title=self.title, scripts={node.name: saves.revive(node, cluster) for node in stay})
        return replace(cluster, changed=cluster.changed | {node.name for node in strangers})

    def _strangers(self, workers: Sequence[Node], cluster: Cluster) -> Generator[Order, Any, list[Node]]:
        wish = restoring(cluster.record)
        if not workers or wish is None or wish.survivor or not isinstance(self.distribution, Recognizes):
            return []
        first = cluster.node(wish.node)
        made = yield Each(title="create a join token", scripts={first.name: self.distribution.join_info(first, cluster)})
        scripts = {node.name: self.distribution.belongs(node, cluster, made[first.name]) for node in workers}
        known = yield Each(title="check which workers it trusts", scripts=scripts)
        return [node for node in workers if not known[node.name]]


@dataclass(frozen=True)
class Finished:
    """Mark the restore as finished."""

    title: str = "Finish the restore"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Runs last, when every node is Ready."""
        return replace(cluster, record=(yield Keep(change=lambda record: with_restoring(record, None))))


def _look(wish: Restoring) -> Script[bool]:
    ask = Ask(title="check whether the data is restored", run=f"cat {NOTE} 2>/dev/null", check=False)
    return cast(Result, (yield ask)).out.strip() == wish.id


def _forget(distribution: Distribution, workers: Sequence[Node], cluster: Cluster) -> PhaseRun:
    """Delete nodes from the restored data that no longer exist, without draining them."""
    wish = restoring(cluster.record)
    if wish and isinstance(distribution, HasKubectl):
        script = _forget_others(distribution.kubectl(), [wish.node, *(node.name for node in workers)])
        yield Each(title="remove lost nodes", scripts={wish.node: script})
    return cluster


def _forget_others(kubectl: str, names: Sequence[str]) -> Script[None]:
    known = " ".join(f"-e node/{name}" for name in names)
    yield Do(
        title="remove lost nodes",
        run=f"listed=$({kubectl} get nodes -o name) || exit; "
        f'echo "$listed" | grep -vxF {known} | xargs -r {kubectl} delete --wait=false >/dev/null',
        retry=Retry(attempts=10, delay=3.0, reason="the API server has just started"),
        hint="run the same command again",
    )


def _note(wish: Restoring) -> Script[None]:
    write = f"mkdir -p -m 0700 {RUN} && echo {quote(wish.id)} >{NOTE}.new && sync {NOTE}.new && mv {NOTE}.new {NOTE}"
    yield Do(title="record that the data is restored", run=write)


def _members(first: str) -> Keep:
    def change(record: Record) -> Record:
        return replace(record.with_node(first, joined=True), kubeconfig=None)

    return Keep(change=change)
