"""An engine in a virtual machine, as on macOS: it has its own architecture, and shares only published ports."""

from dataclasses import replace

from sloth import registry
from tests.unit.providers.local.conftest import Cluster, part, put_command, spec


def test_nodes_have_the_architecture_of_the_engine(engine, delivery):
    engine.set(arch="arm64")
    assert registry.provider("local").architecture(spec(), spec().pools[0]) == "arm64"
    arm = tuple(replace(each, architecture="arm64") for each in delivery.artifacts)
    mixed = replace(delivery, by_architecture={"amd64": delivery.artifacts, "arm64": arm})
    assert Cluster(mixed).machines.image.delivery.artifacts == arm


def test_a_default_platform_does_not_reach_docker(tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_DEFAULT_PLATFORM", "linux/amd64")
    put_command(tmp_path / "docker", 'echo "${DOCKER_DEFAULT_PLATFORM:-native}"')
    assert part("docker").Docker(str(tmp_path / "docker")).call("build") == "native"


def test_only_published_ports_are_used_and_no_folder_is_shared(baked, delivery):
    cluster = Cluster(delivery)
    [machine] = cluster.up("control-1")
    [create] = [call for call in baked.state["calls"] if call[0] == "create"]
    assert machine.address == "127.0.0.1" and f"127.0.0.1:{machine.port}:22" in create
    assert f"{cluster.machines.balance(['control-1'])}:6443" in create
    assert not [word for word in create if word in ("-v", "--volume") or "type=bind" in word]
