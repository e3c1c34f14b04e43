"""Provider `ssh` on a real kernel: a lived-in virtual machine is the worker of a cluster. The tests build on each other."""

import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from sloth.files.data_and_cache_directories import cache_dir
from sloth.kube.workloads.object_health import read_state
from sloth.kube.workloads.quantity import parse_quantity
from tests.e2e.cluster import eventually
from tests.e2e.policies import apply, policy
from tests.vm import control_plane, debian, lived_in, network
from tests.vm.machine import PATIENCE, USER, Machine

pytestmark = pytest.mark.timeout(2 * PATIENCE)
NODE = "work-guest"
PAGE = "written before the reboot"


class Cluster:
    """The control plane, the guest, and what the guest was like before sloth came."""

    def __init__(self, bed, stack):
        self.bed = bed
        image = debian.build(lived_in.INSTALLED, lived_in.AVAILABLE)
        self.guest = stack.enter_context(Machine(bed.folder / "guest", image, "198.51.100.11", cpus=1, memory=2048))
        login_key = self.guest.key.with_suffix(".pub").read_text().strip()
        pid, self.control_key = stack.enter_context(control_plane.create_container(bed.name, login_key))
        stack.enter_context(network.isolate())
        network.plug(pid, control_plane.ADDRESS)
        self.mirror = stack.enter_context(network.serve(cache_dir() / "mirror"))
        self.packages = stack.enter_context(network.serve(image / "packages"))
        self.guest.write({"/etc/apt/sources.list": f"deb [trusted=yes] {self.packages} ./\n"})
        lived_in.move_in(self.guest)
        self.guest.pack()
        self.guest.start()
        self.guest.run("systemctl is-system-running --wait || { systemctl --failed; false; }")
        self.before = lived_in.read_state(self.guest)

    def write_spec(self, *, worker):
        control = {"name": "host", "address": control_plane.ADDRESS, "hostKey": self.control_key, "user": "root"}
        guest = {"name": "guest", "address": self.guest.address, "hostKey": self.guest.host_key, "user": USER}
        pools = [
            {"name": "control", "role": "control-plane", "provider": "ssh", "hosts": [control]},
            {"name": "work", "role": "worker", "provider": "ssh", "hosts": [guest]},
        ]
        spec = {
            "providers": {"ssh": {"key": {"file": str(self.guest.key)}}},
            "artifacts": {"source": "mirror", "mirror": self.mirror},
            "addons": [{"name": "metrics-server", "enabled": False}],
            "pools": pools if worker else pools[:1],
        }
        document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": self.bed.name}, "spec": spec}
        self.bed.spec.write_text(yaml.safe_dump(document))

    def sloth(self, *words):
        """The data of a command that must succeed."""
        done = subprocess.run(
            [sys.executable, "-m", control_plane.__name__, *words, "--file", str(self.bed.spec), "--output", "json"],
            cwd=Path(__file__).parents[2],
            env=self.bed.env,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"sloth {' '.join(words)}\n{done.stdout}\n{done.stderr}"
        return json.loads(done.stdout)["data"]

    def wait(self, subject, condition):
        self.bed.kubectl("wait", subject, f"--for={condition}", f"--timeout={PATIENCE}s", timeout=PATIENCE + 60)

    def get(self, *words):
        return json.loads(self.bed.kubectl("get", *words, "-o", "json"))

    def fetch(self, caller, url):
        """The page that a pod gets from there; nothing if it gets no answer."""
        script = f"busybox timeout 10 busybox wget -qO- {url} || true"
        return self.bed.kubectl("exec", caller, "--", "busybox", "sh", "-c", script)


@pytest.fixture(scope="module")
def cluster(bed):
    with ExitStack() as stack:
        yield Cluster(bed, stack)


def wait_until(check):
    eventually(check, timeout=PATIENCE / 3, every=5)


def assert_network_works(cluster):
    """DNS, Services and the mesh in both directions, the way out of the cluster, and the policy."""

    def check():
        assert cluster.fetch("friend", "http://web") == PAGE
        assert cluster.fetch("stranger", "http://web") == ""
        assert cluster.fetch("deployment/web", "http://friend") == "hello"
        assert "Package: runc" in cluster.fetch("deployment/web", f"{cluster.packages}/Packages")

    wait_until(check)


def assert_back_after_boot(cluster, old_boot):
    boot = read_boot_id(cluster)
    assert boot != old_boot
    cluster.wait(f"node/{NODE}", f"jsonpath={{.status.nodeInfo.bootID}}={boot}")
    cluster.wait(f"node/{NODE}", "condition=Ready")
    expected = {"swap": set(), "settings": {"net.ipv4.ip_forward = 1"}, "vpn": cluster.before["vpn"]}
    assert lived_in.read_state(cluster.guest, *expected) == expected
    assert_network_works(cluster)


def deploy(cluster, file, *flags):
    helper = cluster.bed.kubectl("get", "configmap/local-path-provisioner", "-n", "kube-system", "-o", "json")
    busybox = yaml.safe_load(json.loads(helper)["data"]["helperPod.yaml"])["spec"]["containers"][0]["image"]
    workload = Path(__file__).with_name(file).read_text()
    cluster.bed.kubectl("apply", "-f", "-", *flags, stdin=workload.replace("BUSYBOX", busybox))


def read_boot_id(cluster):
    return cluster.guest.run("cat /proc/sys/kernel/random/boot_id")


def test_guest_joins_with_kernel_wireguard_and_cgroup_v2(cluster):
    cluster.write_spec(worker=False)  # first alone, so that DNS and the controllers are not emulated
    cluster.sloth("up", "--yes")
    cluster.write_spec(worker=True)
    assert cluster.sloth("up", "--yes")["nodes"] == ["control-host", NODE]
    cluster.wait(f"node/{NODE}", "condition=Ready")
    assert cluster.guest.run("stat --file-system --format %T /sys/fs/cgroup") == "cgroup2fs"
    assert "sloth0" in cluster.guest.run("ip -brief link show type wireguard")
    assert lived_in.read_state(cluster.guest, "vpn")["vpn"] == cluster.before["vpn"]


def test_pod_serves_from_its_volume(cluster):
    deploy(cluster, "workload.yaml")
    cluster.wait("deployment/web", "condition=Available")
    cluster.bed.kubectl("exec", "deployment/web", "--", "busybox", "sh", "-c", f"echo {PAGE} >/data/index.html; busybox sync")

    def check():
        assert [cluster.fetch(caller, "http://web") for caller in ("friend", "stranger")] == [PAGE, PAGE]

    wait_until(check)
    assert cluster.guest.run("cat /opt/local-path-provisioner/*/index.html") == PAGE


def test_memory_limit_kills_pod(cluster):
    cluster.wait("pod/hog", "jsonpath={.status.containerStatuses[0].state.terminated}")
    reason = cluster.bed.kubectl("get", "pod/hog", "-o", "jsonpath={.status.containerStatuses[0].state.terminated.reason}")
    cluster.bed.kubectl("delete", "pod/hog", "--wait=false")
    assert reason == "OOMKilled"


def test_network_policy_blocks_strangers(cluster):
    friends = [{"from": [{"podSelector": {"matchLabels": {"app": "friend"}}}]}]
    apply(cluster.bed, policy("web", "default", {"app": "web"}, ingress=friends))
    assert_network_works(cluster)


def test_rules_return_after_firewall_reload(cluster):
    cluster.guest.run("systemctl reload nftables")
    assert_network_works(cluster)


def test_node_survives_reboot(cluster):
    boot = read_boot_id(cluster)
    cluster.sloth("nodes", "reboot", NODE)
    assert_back_after_boot(cluster, boot)


def test_node_stays_ready_beside_a_greedy_pod(cluster):
    def read_vitals():
        (ready,) = (each for each in cluster.get(f"node/{NODE}")["status"]["conditions"] if each["type"] == "Ready")
        return ready["status"], ready["lastTransitionTime"], cluster.guest.run("systemctl show -P MainPID kubelet containerd")

    def read_heartbeat():
        return cluster.get(f"lease/{NODE}", "-n", "kube-node-lease")["spec"]["renewTime"]

    capacity = parse_quantity(cluster.get(f"node/{NODE}")["status"]["capacity"]["memory"])
    assert capacity - int(cluster.guest.run("cat /sys/fs/cgroup/kubepods.slice/memory.max")) == 384 << 20
    before = read_vitals()
    deploy(cluster, "pressure.yaml", "--selector=app=greedy")
    cluster.wait("pod/greedy", "jsonpath={.status.phase}=Failed")
    status, heartbeat = cluster.get("pod/greedy")["status"], read_heartbeat()
    cluster.bed.kubectl("delete", "pod/greedy", "--wait=false")

    def check():
        assert read_heartbeat() != heartbeat

    wait_until(check)
    # Kubelet and kernel race for it. The kernel must have acted at the pods' limit, and not at the machine's.
    kernel = cluster.guest.run("dmesg")
    assert status.get("reason") == "Evicted" or "oom_memcg=/kubepods.slice," in kernel, status
    assert "global_oom" not in kernel
    assert before[0] == "True" and read_vitals() == before


def test_plain_reboot_runs_pre_stop_before_the_signal(cluster):
    deploy(cluster, "pressure.yaml", "--selector=app=orderly")
    cluster.wait("deployment/orderly", "condition=Available")  # after an eviction, the node takes no such pod for five minutes
    (pod,) = cluster.get("pods", "--selector=app=orderly", "--field-selector=status.phase=Running")["items"]
    name, boot = pod["metadata"]["name"], read_boot_id(cluster)
    log = f"/var/tmp/orderly/{name}"
    wait_until(lambda: cluster.guest.run(f"test -s {log}"))
    cluster.guest.run("systemd-inhibit --list | grep -w kubelet || { journalctl -b -u kubelet | grep -i shutdown; false; }")
    cluster.guest.run("systemd-run --on-active=5s --timer-property=AccuracySec=1s systemctl reboot")

    def check_booted():
        assert cluster.get(f"node/{NODE}")["status"]["nodeInfo"]["bootID"] != boot

    def check_replaced():
        pods = cluster.get("pods", "--selector=app=orderly")["items"]
        tones = {each["metadata"]["name"]: read_state(each).tone for each in pods}
        # The same pod starts again if the kubelet could not report its end in time.
        assert tones[name] in ("neutral", "good") and "good" in tones.values(), [each["status"] for each in pods]

    eventually(check_booted, timeout=PATIENCE, every=5)
    wait_until(lambda: cluster.guest.run("true"))
    assert cluster.guest.run(f"cat {log}").split()[:3] == ["started", "preStop", "TERM"]
    wait_until(check_replaced)
    cluster.bed.kubectl("delete", "deployment/orderly", "--wait=false")


def test_node_survives_power_cut(cluster):
    boot = read_boot_id(cluster)
    cluster.guest.cut_power()
    cluster.guest.start()
    assert_back_after_boot(cluster, boot)
    assert cluster.sloth("up", "--yes")["changed"] == []


def test_down_restores_host(cluster):
    cluster.sloth("down", "--yes")
    after = lived_in.read_state(cluster.guest)
    changes = {
        part: {"new": sorted(after[part] - lines), "gone": sorted(lines - after[part])}
        for part, lines in cluster.before.items()
        if after[part] != lines
    }
    assert not changes, yaml.safe_dump(changes)
