"""A pod of a hostPath without node affinity leaves its data behind when it moves."""

from dataclasses import replace

import pytest

from sloth.model.local_volume_types import Volume
from sloth.phases.hosts.uninstall import CleanedHost

COVERS = (
    "sloth/phases/volumes/views.py",
    "sloth/phases/volumes/list_local_volumes.py",
    "sloth/model/volume_data_location.py",
    "sloth/health/lost_local_volume_checks.py",
)


@pytest.mark.parametrize("pod_node", ["work-1", None])
@pytest.mark.parametrize("has_files", [True, False])
def test_a_node_leaves_freely_only_if_the_folder_is_empty(world, storage, sloth, pod_node, has_files):
    folder = storage.folder / "data"
    folder.mkdir()
    if has_files:
        (folder / "rows").write_text("225")
    storage.volume("orders", {"hostPath": {"path": str(folder)}}, provisioned=False)
    if pod_node:
        storage.pod("shop", "orders", pod_node)
    done = sloth("nodes", "remove", "work-2", "--yes", "--output", "json")
    assert ("work-2" in world.living()) == has_files
    if has_files:
        assert "PVC default/orders on work-2" in done.stdout
        assert done.exit_code == 15
        assert sloth("nodes", "remove", "work-2", "--yes", "--allow-data-loss").exit_code == 0
        assert "work-2" not in world.living()


def test_a_cleaned_host_keeps_a_hand_made_folder():
    host = CleanedHost(name="rack-a", restored=True)
    volume = Volume(name="pv", nodes=("rack-a",), path="/mnt/data")
    assert host.keeps(volume)
    assert not host.keeps(replace(volume, provisioned=True))
    assert not host.keeps(replace(volume, nodes=("rack-b",)))
