"""Engines and kernels of users' machines: missing modules, other kinds of engines, other defaults."""

import pytest
from typer.testing import CliRunner

from sloth import registry
from sloth.cli.main import app
from sloth.errors import MachinesError
from sloth.operations.doctor import docker_and_go_checks
from sloth.operations.doctor.finding_and_context_types import Context
from tests.unit.providers.local.conftest import Cluster

COVERS = ("sloth/operations/doctor/docker_and_go_checks.py", "sloth/operations/doctor/finding_and_context_types.py")

NFT = ["nft_nat", "nft_fib_ipv4", "nft_numgen"]
UNSUPPORTED = [
    # containers/podman: cmd/podman/system/version.go, and the components of pkg/api/handlers/compat/version.go
    ({"version": "Client:       Podman Engine\nVersion:      5.4.2"}, "Podman"),
    ({"version": "Client:\n Context: default\n\nServer: linux/amd64/fedora-42\n Podman Engine:\n  Version: 5.4.2"}, "Podman"),
    ({"security": ["name=rootless", "name=cgroupns"]}, "rootless Docker"),
    ({"security": ["name=userns"]}, "userns-remap"),
]


@pytest.mark.parametrize("loader", ["engine", "modprobe"])
def test_br_netfilter_is_loaded_for_new_nodes_and_after_a_reboot(baked, delivery, loader):
    cluster = Cluster(delivery)
    for _ in range(2):
        baked.set(kernel=["overlay", *NFT], loaders=[loader])
        cluster.up("work-1")
        assert "br_netfilter" in baked.state["kernel"]
        assert [network["name"] for network in baked.state["networks"]] == ["sloth-demo"]
        baked.put_state("sloth-demo-work-1", "exited")


def test_missing_module_is_named_before_any_node_exists(baked, delivery):
    baked.set(kernel=["overlay", *NFT])
    with pytest.raises(MachinesError) as caught:
        Cluster(delivery).up("work-1")
    assert (caught.value.code, caught.value.hint) == ("local/kernel-module", "sudo modprobe -a br_netfilter")
    assert baked.state["containers"] == baked.state["networks"] == []


@pytest.mark.parametrize(("features", "mode"), [(NFT, "nftables"), (["nft_nat", "nft_fib_ipv4", "xt_statistic"], "iptables")])
def test_kube_proxy_mode_follows_the_kernel(baked, delivery, features, mode):
    baked.set(kernel=["overlay", "br_netfilter", *features])
    Cluster(delivery).up("work-1")
    assert [machine.profile.kube_proxy["mode"] for machine in Cluster(delivery).machines.survey()] == [mode]


def test_kernel_without_any_proxy_mode_is_refused(baked, delivery):
    baked.set(kernel=["overlay", "br_netfilter", "nft_nat", "nft_fib_ipv4"])
    with pytest.raises(MachinesError) as caught:
        Cluster(delivery).up("work-1")
    assert caught.value.code == "local/kernel-netfilter" and "nft_numgen, xt_statistic" in caught.value.summary


@pytest.mark.parametrize(("state", "name"), UNSUPPORTED)
def test_unsupported_engine_stops_up_before_downloads_and_fails_doctor(engine, tmp_path, monkeypatch, state, name):
    engine.set(**state)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setattr("sloth.runtime.fetch_node_artifacts.prepare_delivery", lambda *_, **__: pytest.fail("downloads began"))
    (tmp_path / "sloth.yaml").write_text(CliRunner().invoke(app, ["init"]).stdout)
    done = CliRunner().invoke(app, ["up"])
    assert done.exit_code == 12 and "local/engine-unsupported" in done.output and name in done.output
    finding = docker_and_go_checks.check_docker_kind(Context(providers=("local",), data_dir=tmp_path))
    assert not finding.ok and name in finding.detail


@pytest.mark.parametrize("state", [{}, {"version": "Client:\n Context: not-podman"}, {"engine_fault": "error during connect"}])
def test_docker_is_not_called_unsupported(engine, state):
    engine.set(**state)
    assert registry.provider("local").engine_problem() is None


@pytest.mark.parametrize(("mtu", "options"), [("1380", ["com.docker.network.driver.mtu=1380"]), ("", [])])
def test_network_has_the_mtu_of_the_default_bridge(baked, delivery, mtu, options):
    baked.set(mtu=mtu)
    Cluster(delivery).up("work-1")
    [create] = [call for call in baked.state["calls"] if call[:2] == ["network", "create"]]
    assert [word for word in create if "mtu" in word] == options


def test_systemd_is_the_first_process_whatever_the_engines_default(baked, delivery):
    Cluster(delivery).up("work-1")
    assert baked.container("sloth-demo-work-1")["options"]["--init"] == ["false"]
