"""Phase: compare addons with the cluster, object by object."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from sloth.catalogue.choice import RenderExternal, chosen
from sloth.catalogue.live import compare
from sloth.model.cluster import Cluster
from sloth.model.phase import Api, PhaseRun
from sloth.phases.addons import digest_key
from sloth.phases.server import api_servers

if TYPE_CHECKING:
    from sloth.kube.applying.proposal import Proposal


@dataclass(frozen=True)
class CompareAddons:
    """Plans for these addons of the spec, or for all. Changes nothing."""

    names: Collection[str]
    tell: Callable[[str, Proposal], None]
    render_external: RenderExternal
    title: str = "Compare addons"

    def run(self, cluster: Cluster) -> PhaseRun:
        wanted = [each for each in chosen(cluster.spec, cluster.version) if not self.names or each.name in self.names]
        key = digest_key(cluster.record)
        if wanted:
            servers = api_servers(cluster)
            work = partial(
                compare, [each.at(cluster).installation(cluster.delivery, key, self.render_external) for each in wanted]
            )
            plans = yield Api(title="compare", node=servers[0].name, servers=servers, work=work, changes=False)
            for name, plan in plans.items():
                self.tell(name, plan)
        return cluster
