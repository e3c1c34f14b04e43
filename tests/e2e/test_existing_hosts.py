"""Provider `ssh` and the mirror on real nodes: hosts that were there before, with nothing baked in, get all they need from
`sloth mirror serve`; what is missing or altered in the mirror is named; `down` leaves the hosts as they were.

The hosts are lived-in containers of the plain node image: `a` runs Docker, `b` does not.
 What containers need beyond ordinary hosts (kubelet's cgroup settings) is
added to the provider's answer by a driver; everything else is the product's own way. The tests build on each other.
"""

import json
import shutil
import subprocess
import sys

import pytest

from tests.e2e.cluster import SLOTH, docker
from tests.lab import lived_in
from tests.lab.mesh_lab import eventually
from tests.mirrored import newest

DRIVER = """
import dataclasses, sys
from sloth import registry
plugin = registry.provider("ssh")
local = sys.modules[type(registry.provider("local")).__module__ + ".profile"]
profile = dataclasses.replace(local.profile(sys.argv.pop(1), baked=False), quick_start=False)
original = type(plugin).machines

def machines(self, spec, emit, delivery):
    made = original(self, spec, emit, delivery)
    for name in ("apply", "survey"):
        def answer(*words, real=getattr(made, name)):
            return [dataclasses.replace(machine, profile=profile) for machine in real(*words)]
        object.__setattr__(made, name, answer)
    return made

type(plugin).machines = machines
from sloth.cli.main import run
run()
"""


class Hosts:
    """Two hosts, a mirror, and `sloth` with the driver."""

    def __init__(self, bed):
        self.bed = bed
        self.mirror = bed.folder / "mirror"
        self.server = None
        self.kubernetes = {}

    def make(self, names=("a", "b"), options=None):
        from sloth import registry
        from sloth.config.load import load_recorded_spec
        from sloth.model.node_binary_and_image_types import Delivery
        from sloth.model.plan import MachineRequest
        from sloth.ssh.keys import generate_key_pair

        pools = [{"name": "h", "role": "control-plane", "count": 1}]
        spec = load_recorded_spec(
            {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": self.bed.name}, "spec": {"pools": pools}}
        ).spec
        login, boot = generate_key_pair("user"), {name: generate_key_pair(name) for name in names}
        key = self.bed.folder / "id"
        key.touch(mode=0o600)
        key.write_text(login.private.reveal())
        made = registry.provider("local").machines(spec, lambda event: None, Delivery())
        machines = made.apply(
            [
                MachineRequest(
                    name=name,
                    cluster=self.bed.name,
                    pool="h",
                    role="worker",
                    options=options or {},
                    ssh_public_key=login.public,
                    boot_key_private=boot[name].private,
                    boot_key_public=boot[name].public,
                )
                for name in boot
            ]
        )
        self.addresses = {machine.name: machine.private_address for machine in machines}
        self.keys = {name: pair.public for name, pair in boot.items()}
        self.cgroup = "1" if machines[0].profile.kubelet.get("failCgroupV1") is False else "2"

    def serve(self):
        from sloth.files.data_and_cache_directories import cache_dir

        if not self.mirror.exists():
            shutil.copytree(cache_dir() / "mirror", self.mirror)
        gateway = docker("network", "inspect", "--format", "{{(index .IPAM.Config 0).Gateway}}", f"sloth-{self.bed.name}")
        self.server = subprocess.Popen(
            [SLOTH, "mirror", "serve", "--bind", gateway, "--port", "0", "--directory", str(self.mirror)],
            stderr=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            text=True,
            cwd=self.bed.folder,
            env=self.bed.env,
        )
        line = self.server.stderr.readline()
        self.url = next(word.rstrip(";") for word in line.split() if word.startswith("http://"))

    def write(self, *workers):
        hosts = {
            name: f"{{name: {name}, address: {address}, hostKey: {json.dumps(self.keys[name])}}}"
            for name, address in self.addresses.items()
        }
        self.bed.spec.write_text(
            f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: {self.bed.name}}}
spec:
  providers: {{ssh: {{user: root, key: {{file: {self.bed.folder / "id"}}}}}}}
  kubernetes: {json.dumps(self.kubernetes)}
  artifacts: {{source: mirror, mirror: "{self.url}"}}
  pools:
    - {{name: c, role: control-plane, provider: ssh, hosts: [{hosts["a"]}]}}
"""
            + "".join(f"    - {{name: w, role: worker, provider: ssh, hosts: [{hosts[name]}]}}\n" for name in workers)
        )

    def sloth(self, *words):
        driver = self.bed.folder / "existing.py"
        driver.write_text(DRIVER)
        done = subprocess.run(
            [sys.executable, str(driver), self.cgroup, *words, "--output", "json"],
            cwd=self.bed.folder,
            env=self.bed.env,
            capture_output=True,
            text=True,
            timeout=580,
            check=False,
        )
        return json.loads(done.stdout)

    def delete(self):
        """Stop the mirror, and delete the hosts and their networks."""
        if self.server:
            self.server.terminate()
            self.server.wait(timeout=10)
            self.server.stderr.close()
        for container in docker("ps", "-aq", "--filter", f"label=sloth.cluster={self.bed.name}").split():
            docker("rm", "-fv", container)
        for network in docker("network", "ls", "-q", "--filter", f"label=sloth.cluster={self.bed.name}").split():
            docker("network", "rm", network)


@pytest.fixture(scope="module")
def hosts(bed):
    made = Hosts(bed)
    try:
        made.make()
        made.containers = {name: container_at(made, name) for name in "ab"}
        for name, container in made.containers.items():
            lived_in.furnish(container, with_docker=name == "a")
            docker("exec", container, "sh", "-c", "sed -i '1i printf Welcome; echo Welcome >&2' /root/.bashrc")
        made.before = {name: lived_in.describe(container) for name, container in made.containers.items()}
        made.serve()
        made.write("b")
        yield made
    finally:
        made.delete()


def codes(envelope):
    return {error["code"] for error in envelope["errors"]}


def files_of(hosts, name):
    return newest(name, hosts.mirror)


def assert_as_before(hosts, *names):
    assert {name: lived_in.differences(hosts.before[name], hosts.containers[name]) for name in names} == {
        name: [] for name in names
    }


def test_refused_up_and_down_change_nothing(hosts):
    theirs = {"a": "/var/lib/etcd/member", "b": "/var/lib/kubelet/config.yaml"}
    for name, path in theirs.items():
        docker("exec", hosts.containers[name], "touch", path)
    answer = hosts.sloth("up", "--yes")
    assert [(error["code"], error["summary"].split()[-1]) for error in answer["errors"]] == [
        ("node/in-use", path) for path in theirs.values()
    ]
    assert hosts.sloth("down", "--yes")["ok"]
    for name, path in theirs.items():
        docker("exec", hosts.containers[name], "rm", path)
    assert_as_before(hosts, "a", "b")
    lived_in.hold_apt_locks(hosts.containers["b"])


def test_a_file_missing_in_the_mirror_is_named(hosts):
    victim = files_of(hosts, "kubelet")
    aside = victim.with_name("aside")
    victim.rename(aside)
    answer = hosts.sloth("up", "--yes")
    aside.rename(victim)
    assert codes(answer) & {"artifacts/missing-in-mirror", "artifacts/not-in-mirror"}, answer["errors"]
    assert "kubelet" in str(answer["errors"])


def test_an_altered_file_is_refused(hosts):
    victim = files_of(hosts, "kubelet")
    content = victim.read_bytes()
    victim.unlink()
    victim.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    answer = hosts.sloth("up", "--yes")
    victim.unlink()
    victim.write_bytes(content)
    assert codes(answer) & {"artifacts/digest-mismatch", "artifacts/wrong-content"}, answer["errors"]
    assert "kubelet" in str(answer["errors"])


def test_an_image_missing_in_the_mirror_is_named(hosts):
    victim = files_of(hosts, "coredns")
    aside = victim.with_name("aside")
    victim.rename(aside)
    answer = hosts.sloth("up", "--yes")
    aside.rename(victim)
    assert codes(answer) & {"artifacts/missing-in-mirror", "artifacts/not-in-mirror"}, answer["errors"]
    assert "coredns" in str(answer["errors"])


def test_existing_hosts_become_a_cluster(hosts):
    planned = hosts.sloth("plan")  # the hosts' own kubectl prints nonsense
    assert planned["ok"], planned["errors"]
    answer = hosts.sloth("up", "--yes")
    assert answer["ok"], answer["errors"]
    assert answer["data"]["nodes"] == ["c-a", "w-b"]
    assert hosts.sloth("up", "--yes")["data"]["changed"] == []
    status = hosts.sloth("status")["data"]
    assert {row["name"]: row["ready"] for row in status["nodes"]} == {"c-a": "Ready", "w-b": "Ready"}


def test_vpn_and_docker_run_beside_the_node(hosts):
    changes = lived_in.differences(hosts.before["a"], hosts.containers["a"])
    lost = [line for line in changes if line.startswith("-") and "/var/log/" not in line]  # the kubelet tidies its logs
    assert {line.split()[1] if line.split()[1].startswith("/") else line.split()[-1] for line in lost} == {
        "/usr/local/bin/kubectl",
        "/opt/cni/bin/bridge",
    }
    docker("exec", hosts.containers["a"], "docker", "run", "--rm", "mine:1", "/usr/bin/sleep", "0")


def test_metrics_name_the_pods_of_a_host_with_docker(hosts):
    def names_etcd():
        for page in ("cadvisor", "resource"):
            path = f"/api/v1/nodes/c-a/proxy/metrics/{page}"
            kubectl = ("kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "get", "--raw", path)
            lines = docker("exec", hosts.containers["a"], *kubectl).splitlines()
            if not any(line.startswith('container_memory_working_set_bytes{container="etcd"') for line in lines):
                return False
        return True

    eventually(names_etcd, timeout=120)


def test_health_names_and_up_mends_what_the_host_undid(hosts):
    undo = "systemctl stop sloth-pod-network && sysctl -qw net.ipv4.ip_forward=0"
    docker("exec", hosts.containers["b"], "sh", "-c", undo)
    findings = str(hosts.sloth("health")["data"]["findings"])
    assert "net.ipv4.ip_forward is 0, as set in /etc/sysctl.d/99-hardening.conf" in findings
    assert "rules for masquerading" in findings
    assert hosts.sloth("up", "--yes")["data"]["changed"] == ["w-b"]
    assert [each for each in hosts.sloth("health")["data"]["findings"] if each["area"] == "host"] == []


def test_rules_return_after_a_flush(hosts):
    def rules():
        command = "nft list tables; iptables -S FORWARD"
        text = docker("exec", hosts.containers["b"], "sh", "-c", command)
        return all(name in text for name in ("sloth_pods", "kube-proxy", "KUBE-ROUTER-FORWARD"))

    eventually(rules, timeout=120)
    eventually(
        lambda: docker("exec", hosts.containers["b"], "sh", "-c", "ls /run/sloth | grep -c '^rules' || true") == "2", timeout=60
    )
    # Not `flush ruleset`: Docker's resolver in this container has rules in table nat, which a host has not.
    docker("exec", hosts.containers["b"], "nft", "delete table ip sloth_pods; delete table ip kube-proxy; delete table ip filter")
    eventually(rules, timeout=120)


def test_cis_is_turned_on(hosts):
    hosts.kubernetes = {"hardening": "cis"}
    hosts.write("b")
    answer = hosts.sloth("up", "--yes")
    assert answer["ok"], answer["errors"]
    assert docker("exec", hosts.containers["a"], "stat", "-c", "%U", "/var/lib/etcd") == "etcd"


def test_a_host_that_leaves_is_left_as_it_was(hosts):
    hosts.write()
    answer = hosts.sloth("up", "--yes")
    assert answer["ok"], answer["errors"]
    assert answer["data"]["nodes"] == ["c-a"]
    assert_as_before(hosts, "b")


def test_down_leaves_the_hosts_as_they_were(hosts):
    answer = hosts.sloth("down", "--yes")
    assert answer["ok"], answer["errors"]
    assert "the node on host c-a" in answer["data"]["deleted"] and answer["data"]["left"] == []
    assert_as_before(hosts, "a", "b")


def container_at(hosts, name):
    for container in docker("ps", "-q", "--filter", f"label=sloth.cluster={hosts.bed.name}").split():
        if f'"{hosts.addresses[name]}"' in docker("inspect", "--format", "{{json .NetworkSettings.Networks}}", container):
            return container
    raise AssertionError(f"no container has the address of {name}")
