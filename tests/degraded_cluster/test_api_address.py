"""Every command that moves the API says so, and kubectl follows."""

import pytest
import yaml

COVERS = (
    "sloth/runtime/update_kubeconfig_address.py",
    "sloth/runtime/connect_kubernetes_client.py",
    "sloth/phases/kubernetes/save_admin_kubeconfig.py",
    "sloth/cluster/change/node_change_workflow.py",
)

HINT = "sloth kubeconfig --merge"


def read_server(text):
    return yaml.safe_load(text)["clusters"][0]["cluster"]["server"]


@pytest.mark.parametrize("line", ["nodes replace cp-1 --yes", "recover --yes --replace cp-1", "backup restore --yes"])
def test_the_merged_entry_follows_the_first_control_plane(world, tmp_path, monkeypatch, line):
    path = tmp_path / "kubeconfig"
    monkeypatch.setenv("KUBECONFIG", str(path))
    world.must("kubeconfig --merge")
    next(world.directory.rglob("api-addresses")).unlink()  # release 0.2.0 merged without it
    old = read_server(path.read_text())
    if line.startswith("recover"):
        world.dead.add(world.machines._machine("cp-1").id)
    if line.startswith("backup"):
        world.machines.destroy()
    said = world.must(line).output
    new = read_server(world.state.load().kubeconfig.reveal())
    assert read_server(path.read_text()) == new != old
    assert f"from {old} to {new}" in said and HINT not in said
