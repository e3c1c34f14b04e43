"""Runs the migrations of `sloth.node_setup.migrations` on the nodes whose inspection shows that they need a migration."""

from __future__ import annotations

from dataclasses import dataclass, replace

from sloth.contracts.distribution import Distribution
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRun, Say
from sloth.node_setup.migrations.migration_list import MIGRATIONS
from sloth.node_setup.migrations.migration_type import NodeMigration
from sloth.phases.find_control_plane_node import find_working_server, get_kubectl_command


@dataclass(frozen=True)
class MigrateNodes:
    """A phase that runs the migrations after the nodes are prepared, and announces each restart."""

    distribution: Distribution
    title: str = "Migrate nodes"

    def run(self, cluster: Cluster) -> PhaseRun:
        """Migrate the affected nodes. A restart waits for a later run if no control-plane node works."""
        for migration in MIGRATIONS:
            cluster = yield from self._run_migration(cluster, migration)
        return cluster

    def _run_migration(self, cluster: Cluster, migration: NodeMigration) -> PhaseRun:
        names = [node.name for node in cluster.answering if cluster.fact(node.name).get(migration.fact)]
        if not names:
            return cluster
        changed = set(names)
        if restart := migration.restart:
            server = find_working_server(cluster)
            if server is None:
                return cluster
            yield Each(title=self.title, scripts={name: script_from_steps(list(restart.checks)) for name in names})
            yield Say(text=restart.notice)
            yield Each(
                title=self.title,
                scripts={server.name: script_from_steps([restart.build_step(get_kubectl_command(self.distribution))])},
            )
            changed.add(server.name)
        yield Each(title=self.title, scripts={name: script_from_steps([migration.build_step(name)]) for name in names})
        return replace(cluster, changed=cluster.changed | changed)
