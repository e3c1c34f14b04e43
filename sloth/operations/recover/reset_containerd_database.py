"""Repairs a node whose containerd database is damaged, by restarting containerd with an empty database."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from shlex import quote

from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import ResetsContainerd
from sloth.health.containerd_database_damage import REPAIR_MARKER, build_damage_query, find_damage_in_log
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.loaded_image import KeptImage
from sloth.model.missed_changes import LOAD
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask, Do, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, Phase, PhaseRun, Say
from sloth.node_setup.network_cleanup import sweep_network
from sloth.phases.hosts.copy_images_to_new_nodes import catch_up_images

_ASIDE = "sloth-damaged"


@dataclass(frozen=True)
class ResetContainerd:
    """Stop the pods of a node, move containerd's data aside, and deliver the images again. Volumes are not touched."""

    distribution: Distribution
    name: str
    prepare: Phase  # installs and starts containerd, and imports the images of Kubernetes
    kept: Callable[[], Sequence[KeptImage]]
    title: str = "Repair containerd"

    def run(self, cluster: Cluster) -> PhaseRun:
        assert isinstance(self.distribution, ResetsContainerd)  # noqa: S101  others report no damage
        node = cluster.node(self.name)
        root = self.distribution.containerd_root(node, cluster)
        # Inside the folder, which may be a disk of its own.
        move = (
            f'to=$(mktemp -d {_ASIDE}-XXXXXX) && find . -mindepth 1 -maxdepth 1 -name "io.containerd.*" -exec mv -t "$to" {{}} +'
        )
        steps = [
            Do(title="record the repair", run=f"touch {REPAIR_MARKER} && sync {REPAIR_MARKER}"),
            self.distribution.stop_containers(node, cluster),
            sweep_network(),
            Do(title="move containerd's data aside", run=f"(cd {quote(root)} && {move})", hint="sloth recover"),
        ]
        read_log = Ask(title="read containerd's log", run=build_damage_query(self.distribution))
        seen = yield Each(title=self.title, scripts={self.name: run_step(read_log)})
        if find_damage_in_log(Facts.parse(seen[self.name].out)):  # otherwise an earlier run has got past these steps
            yield Each(title=self.title, scripts={self.name: script_from_steps(steps)})
        cluster = yield from self.prepare.run(cluster)
        kept = self.kept()
        own = [image.name for image in kept if image.is_for_node(self.name, cluster.architecture(self.name))]
        if loaded := dict.fromkeys([*own, *cluster.record.loaded_images], LOAD):
            yield from catch_up_images(self.distribution, kept, self.name, loaded, cluster)
        yield Each(
            title=self.title, scripts={self.name: script_from_steps([Do(title="end the repair", run=f"rm -f {REPAIR_MARKER}")])}
        )
        yield Say(text=f"{self.name} keeps containerd's old data in {root}/{_ASIDE}-*, which you can delete", warning=True)
        return cluster
