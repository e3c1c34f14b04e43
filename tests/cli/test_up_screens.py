"""The screens of `plan`, `up` and `down` on a terminal of 80 columns: docs/decisions/0092-screens.md."""

from dataclasses import replace
from pathlib import Path

import pytest

from sloth import registry
from sloth.backup.catalogue import mark_location_if_mounted
from sloth.backup.names import MARK
from sloth.backup.state_entries import with_backup_location
from sloth.backup.storage import DirectoryLocation
from sloth.errors import StateError
from sloth.model.node_step_types import Put
from sloth.model.saved_cluster_state import Record
from sloth.node_setup.systemd_unit import Unit, list_restarted_units
from sloth.testing.plugin_contract_checks import sample_cluster
from tests.screen import run_on_screen

COVERS = (
    "sloth/cluster/plan_overview.py",
    "sloth/cluster/collect_plan_display_details.py",
    "sloth/cluster/up_command.py",
    "sloth/cluster/down_command.py",
    "sloth/cluster/change/result_text.py",
)

READY = "nodes Ready, Kubernetes v1.36.3"
SKIPPED = [
    "Skipped cp-2: unreachable [connect/unreachable]",
    "next: when it is back, `sloth up`; if it is lost, `sloth recover`",
]


def see(line):
    return [" ".join(row.split()) for row in run_on_screen(line).lines]


def test_a_life_leaves_only_results(world):
    world.write(control=3)
    assert see("plan") == [
        "Create cluster demo: kubeadm, Kubernetes v1.36.3",
        "+ cp-1 … cp-3 control plane local",
        "+ work-1, work-2 worker local",
    ]
    assert see("up") == [f"demo: 5 {READY}; created", "next: sloth kubeconfig --merge"]
    assert see("up") == [f"demo: 5 {READY}; nothing to change"]
    world.refused.add("cp-2")
    assert see("up") == [f"demo: 4 of 5 {READY}; nothing to change", *SKIPPED]
    assert see("plan") == ["demo: nothing to change", *SKIPPED]
    world.refused.clear()
    world.write(control=3, workers=1)
    assert see("plan")[1:] == ["- work-2 drain, delete machine (local)", "~ cp-1 … cp-3, work-1 mesh peers"]
    assert see("up --yes") == [f"demo: 4 {READY}; removed work-2"]
    assert see("plan") == ["demo: nothing to change"]
    assert see("up") == [f"demo: 4 {READY}; nothing to change"]
    world.spec.write_text(world.spec.read_text().replace("protect: false", "protect: true"))
    assert see("plan") == ["demo: only the stored spec changes", "Edited: protect"]
    assert see("up") == [f"demo: 4 {READY}; stored: protect"]
    world.write(control=3, workers=1)
    assert see("up --yes") == [f"demo: 4 {READY}; stored: protect"]
    assert see("down --yes") == ["demo: deleted"]
    assert see("down --yes") == ["demo: nothing to delete"]


def test_an_untested_version_is_named_until_the_spec_is_applied(world, sloth, monkeypatch):
    monkeypatch.setattr("sloth.runtime.spec_preflight.untested_warnings", lambda *_: ["it is untested"])
    world.write(workers=1)
    assert ["is untested" in sloth(*line.split()).stderr for line in ("up", "up", "plan --verbose")] == [True, False, True]


def test_a_kubelet_setting_names_its_field_its_nodes_and_the_restart(world, sloth, monkeypatch):
    toy = registry.distribution("kubeadm")
    prepare = toy.prepare
    unit_file, _ = Unit(name="kubelet", reads=["/etc/kubelet.conf"], binary="-", template="sloth-cloud-filter.service").steps()

    def with_kubelet(node, cluster):
        settings = Put(path="/etc/kubelet.conf", content=str(dict(cluster.spec.pool(node.lease.pool).kubelet)))
        return [*prepare(node, cluster), settings, unit_file]

    monkeypatch.setattr(toy, "prepare", with_kubelet)
    assert sloth("up").exit_code == 0
    world.spec.write_text(world.spec.read_text().replace("count: 2", "count: 2, kubelet: {maxPods: 50}"))
    _, change, edit = see("plan")
    assert change == "~ work-1, work-2 kubelet settings; restarts kubelet"
    assert edit.startswith("Edited: pools[work].kubelet")


@pytest.mark.parametrize(("name", "unit"), [("kubeadm", "kubelet"), ("k3s", "k3s-agent"), ("rke2", "rke2-agent")])
def test_each_distribution_tells_what_a_kubelet_setting_restarts(name, unit):
    distribution = registry.distribution(name)
    before = sample_cluster(name, distribution.versions()[0])
    kubernetes = replace(before.spec.kubernetes, kubelet={"maxPods": 50})
    after = replace(before, spec=replace(before.spec, kubernetes=kubernetes))
    old, new = (distribution.prepare(cluster.nodes[-1], cluster) for cluster in (before, after))
    assert list_restarted_units(new, [step.title for step in new if step not in old]) == [unit]


def test_a_missing_backup_folder_is_created_only_on_a_mounted_disk_that_never_had_it(tmp_path, monkeypatch):
    place, record = DirectoryLocation(tmp_path / "demo"), Record(cluster="demo")
    mark_location_if_mounted(place, "demo", record)
    monkeypatch.setattr(Path, "is_mount", lambda path: path == tmp_path)
    with pytest.raises(StateError):
        mark_location_if_mounted(place, "demo", with_backup_location(record, place.address))
    assert not place.folder.exists()
    mark_location_if_mounted(place, "demo", record)
    assert place.read(MARK)


def test_an_up_that_only_moves_the_state_says_so(world, sloth, monkeypatch):
    monkeypatch.setenv("SLOTH_PASSPHRASE", "a passphrase of the team")
    world.write(workers=1)
    sloth("up")
    (world.directory / "team").mkdir()
    world.spec.write_text(f"{world.spec.read_text()}  state: file://{world.directory}/team\n")
    assert sloth("up", "--yes").stdout == f"demo: 2 {READY}; moved the state\n"
