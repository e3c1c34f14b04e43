"""`sloth plan` tells whoever creates a K3s or RKE2 cluster that no released build was tested."""

from dataclasses import replace

import pytest

from sloth import registry
from sloth.cluster import plan_action
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.dry_run import dry_run_up
from sloth.runtime.load_spec_and_state import load
from tests.unit.commands.world import World

COVERS = ("sloth/cluster/dry_run.py",)


@pytest.mark.parametrize("is_new", [True, False])
def test_only_new_clusters_of_these_distributions_get_the_line(tmp_path, monkeypatch, capsys, is_new):
    real_distribution = registry.distribution
    world = World(tmp_path).install(monkeypatch)
    if not is_new:
        bring_up(world.options, yes=True)
    found = dry_run_up(world.options, load(world.options))
    monkeypatch.setattr(registry, "distribution", real_distribution)
    for name in ("kubeadm", "k3s", "rke2"):
        spec = replace(found.loaded.spec, kubernetes=replace(found.loaded.spec.kubernetes, distribution=name))
        renamed = replace(found, loaded=replace(found.loaded, spec=spec))
        monkeypatch.setattr(plan_action, "dry_run_up", lambda *_, result=renamed: result)
        lines = [text for text in plan_action.show_plan(world.options).warnings if "make accept" in text]
        assert len(lines) == (is_new and name != "kubeadm")
        assert capsys.readouterr().err.count("no released build") == len(lines)
