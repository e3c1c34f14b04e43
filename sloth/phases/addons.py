"""Phase: install the addons of the spec, and bring back what differs from them."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.catalogue.choice import Chosen, RenderExternal, chosen, waves
from sloth.catalogue.live import compare, install, settled, start
from sloth.model.cluster import Cluster
from sloth.model.node import Node
from sloth.model.phase import Api, PhaseRun, Say, UpdateRecord
from sloth.model.record import Record
from sloth.phases.addon_packages import AddonPackages
from sloth.phases.server import working_server

if TYPE_CHECKING:
    from sloth.kube.applying.redact_secrets import Seal


@dataclass(frozen=True)
class Addons:
    """One comparison with the cluster for all addons; then those that differ, side by side."""

    seal: Seal | None
    render_external: RenderExternal
    only: Collection[str] = ()  # of these addons; empty = of all
    insist: bool = False  # wait until they are ready, and fail otherwise; else a slow one is a note
    title: str = "Addons"
    wait: bool = True  # false: only create their objects

    def run(self, cluster: Cluster) -> PhaseRun:
        """Nothing is removed: `sloth addons remove` does that."""
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.only or each.name in self.only]
        server = working_server(cluster)
        if not self.only:
            yield from _name_leftovers(cluster, wanted)
        if server is None or not wanted:
            return cluster
        for each in wanted:
            each.addon.refuse_leap(each.release, cluster.record.addons.get(each.name, ""))
        key = digest_key(cluster.record)
        made = {each.name: each.at(cluster).installation(cluster.delivery, key, self.render_external) for each in wanted}
        plans = {}
        if _answers(server, cluster):
            plans = yield _order(
                "compare addons with the cluster", server, cluster, partial(compare, list(made.values())), changes=False
            )
        yield from AddonPackages().run(cluster)
        for group in waves(wanted):
            changing = [each for each in group if self.insist or not settled(plans.get(each.name))]
            if changing:
                # Saved first: the next run completes an interrupted upgrade, and a failed installation can be removed.
                yield UpdateRecord(change=partial(_installed, changing))
                title = f"{'install' if self.wait else 'start'} {', '.join(each.title for each in changing)}"
                some = [made[each.name] for each in changing]
                work = partial(install, some, self.seal, self.insist) if self.wait else partial(start, some, self.seal)
                yield _order(title, server, cluster, work, awaits=True)
        return replace(cluster, record=(yield UpdateRecord(change=partial(_installed, wanted))))


def digest_key(record: Record) -> str:
    """Key for digests that people without access to Secrets can read. The same on every machine."""
    return record.mesh_seed.reveal() if record.mesh_seed else ""


def _order(title: str, server: Node, cluster: Cluster, work: object, *, changes: bool = True, awaits: bool = False) -> Api:
    others = [node for node in cluster.control_plane if node.name != server.name and cluster.record.node(node.name).joined]
    return Api(title=title, node=server.name, servers=(server, *others), work=work, changes=changes, awaits=awaits)  # type: ignore[arg-type]


def _answers(server: Node, cluster: Cluster) -> bool:
    """Whether there was an API before this run: a rehearsal can ask no other."""
    kubeconfig = cluster.record.kubeconfig
    return server.name not in cluster.fresh and kubeconfig is not None and "clusters" in kubeconfig.reveal()


def _name_leftovers(cluster: Cluster, wanted: Iterable[Chosen]) -> PhaseRun:
    """Name installed addons that the spec does not ask for any more."""
    for name in sorted(set(cluster.record.addons) - {each.name for each in wanted}):
        yield Say(text=f"{name} is installed, but no longer in the spec: sloth addons remove {name}", warning=True)
    return cluster


def _installed(addons: Iterable[Chosen], record: Record) -> Record:
    return replace(record, addons={**record.addons, **{each.name: each.release.version for each in addons}})
