"""A local cluster that is created on a real headscale, changes to WireGuard and back, and loses a node.

The cluster's network is made first, with rules that let nothing leave it. The tests build on each other, in order.
"""

import json
import re
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest

from sloth.config.load import load
from sloth.mesh.tailscale.node_steps import build_required_policy
from sloth.model.node_binary_and_image_types import Delivery
from tests import tools
from tests.e2e.cluster import docker, eventually
from tests.e2e.conftest import pods
from tests.mesh.tailnet import programs, server_files
from tests.unit.providers.local.conftest import part

NET, CONTROL, WORKER = "10.217.28", "control-1", "work-1"
SERVER = f"{NET}.250"
ADDONS = [{"name": name, "enabled": False} for name in ("metrics-server", "local-path")]
TAILSCALE = {"kind": "tailscale", "tailscale": {"server": f"https://{SERVER}", "authKey": {"env": "TS_AUTHKEY"}}}


def write(bed, mesh, workers=1):
    sections = {"mesh": mesh, "addons": ADDONS, "network": {"certificateAuthorities": [{"file": "tls.crt"}]}}
    sections["artifacts"] = {"source": "build"}
    bed.write(workers=workers, extra="".join(f"  {key}: {json.dumps(value)}\n" for key, value in sections.items()))


@contextmanager
def fenced_network(name):
    """Containers reach each other and answer this machine, and nothing else."""
    if re.search(r"^nameserver (127\.|::1)", Path("/etc/resolv.conf").read_text(), re.MULTILINE):
        pytest.skip("Docker would pass the nodes' DNS questions to this machine's resolver, past the fence")
    nft, bridge = tools.system("nft", "nftables"), f"fence-{name}"
    rules = f"""table inet {name} {{
      chain through {{ type filter hook forward priority -1; iifname "{bridge}" oifname != "{bridge}" counter drop; }}
      chain here {{ type filter hook input priority -1; iifname "{bridge}" ct state new drop; }}
    }}\n"""
    subprocess.run([nft, "-f", "-"], input=rules, text=True, check=True)
    try:
        options = [f"--opt=com.docker.network.bridge.{each}" for each in (f"name={bridge}", "enable_ip_masquerade=false")]
        docker("network", "create", f"--subnet={NET}.0/24", *options, f"--label=sloth.cluster={name}", f"sloth-{name}")
        yield
    finally:
        subprocess.run([nft, "delete", "table", "inet", name], check=True)


@pytest.fixture(scope="module")
def headscale(bed, probe_image):
    """Runs one of its commands."""
    program, container = programs()[1], f"headscale-{bed.name}"
    (bed.folder / "config.yaml").write_text(server_files(SERVER, bed.folder)["config.yaml"])
    write(bed, TAILSCALE)
    (bed.folder / "policy.json").write_text(json.dumps(build_required_policy(load([bed.spec]).spec)))

    def run(*words):
        return docker("exec", container, "/run/headscale", "-c", "/run/config.yaml", *words)

    with fenced_network(bed.name):
        try:
            image = part("image").NodeImage(part("docker").Docker(), lambda _: None, Delivery())
            image.ensure()
            place = [f"--network=sloth-{bed.name}", f"--ip={SERVER}", "--entrypoint=/run/headscale"]
            docker("create", f"--name={container}", *place, image.ref, "-c", "/run/config.yaml", "serve")
            docker("cp", str(program), f"{container}:/run/headscale")
            for name in ("config.yaml", "policy.json", "tls.crt", "tls.key"):
                docker("cp", str(bed.folder / name), f"{container}:/run/")
            docker("start", container)
            run("policy", "set", "-f", "/run/policy.json")  # waits for the server
            key = run("preauthkeys", "create", "--reusable", f"--tags=tag:sloth-{bed.name}", "-o", "json")
            bed.env["TS_AUTHKEY"] = json.loads(key)["key"]
            yield run
        finally:
            subprocess.run(["docker", "rm", "-fv", container], capture_output=True, check=False)
            bed.destroy()  # while the fence stands


def assert_healthy(bed):
    def healthy():
        done = bed.sloth("health", "--output", "json", code=None)
        findings = json.loads(done.stdout)["data"]["findings"]
        assert {each["severity"] for each in findings if each["area"] in ("mesh", "nodes")} == {"healthy"}, findings

    eventually(healthy, 180)


def assert_pods_talk(bed):
    """Each pod gets the other's page, through a Service and by its name; the API server reaches both kubelets."""
    for name, other in ((CONTROL, WORKER), (WORKER, CONTROL)):

        def get(name=name, other=other):
            assert bed.kubectl("exec", name, "--", "/probe", "get", f"http://{other}:8080") == other

        eventually(get, 180)


def test_a_new_cluster_runs_on_tailscale(bed, headscale, probe_image):
    assert "autoApprovers" in bed.sloth("plan").stderr
    bed.up()
    bed.sloth("images", "load", str(probe_image))
    for node in (CONTROL, WORKER):
        overrides = json.dumps({"spec": {"nodeName": node}})
        bed.kubectl("run", node, "--image=sloth.test/probe:1", f"--overrides={overrides}")
        bed.kubectl("expose", "pod", node, "--port=8080")
    assert_pods_talk(bed)
    assert bed.inside(WORKER, "cat /sys/class/net/cni0/mtu; wg show interfaces") == "1280"
    assert bed.up()["changed"] == []
    assert_healthy(bed)
    assert [each["way"] for each in bed.json("mesh", "status")["data"]["pairs"]] == ["direct"]
    assert [each["result"] for each in bed.json("mesh", "check")["data"]["pairs"]] == ["ok"]
    bed.sloth("status", "--drift")
    kept = "".join(path.read_text(errors="replace") for path in (bed.folder / "data").rglob("*") if path.is_file())
    assert bed.env["TS_AUTHKEY"] not in kept + bed.inside(WORKER, "journalctl --no-pager")


def test_a_node_comes_back_after_a_restart(bed, headscale):
    docker("restart", bed.container(WORKER))
    assert_pods_talk(bed)


@pytest.mark.parametrize(("mesh", "interface"), [({}, "sloth0"), (TAILSCALE, "tailscale0")], ids=["wireguard", "tailscale"])
def test_the_running_cluster_changes_its_kind(bed, headscale, mesh, interface):
    before = pods(bed.kubectl("get", "pods", "-o", "json"))
    write(bed, mesh)
    bed.up()
    assert bed.inside(WORKER, "ls /sys/class/net | grep -x -e sloth0 -e tailscale0") == interface
    assert_pods_talk(bed)
    assert pods(bed.kubectl("get", "pods", "-o", "json")) == before
    assert_healthy(bed)


def test_a_node_is_removed_and_down_leaves_nothing(bed, headscale):
    bed.kubectl("delete", "pod", WORKER, "--wait=false")
    write(bed, TAILSCALE, workers=0)
    assert f"{bed.name}-{WORKER}" in bed.sloth("up", "--yes").stderr
    assert WORKER not in bed.inside(CONTROL, "sloth-tailnet state")
    docker("network", "disconnect", f"sloth-{bed.name}", f"headscale-{bed.name}")
    assert f"{bed.name}-{CONTROL}" in bed.sloth("down", "--yes").stderr
    assert bed.leftovers() == []
