"""Hosts that cannot work are refused before they change, members never are, and a check that fails is named."""

import os
import subprocess
from dataclasses import replace

import pytest

from sloth.errors import StepError
from sloth.model.host_requirements import get_host_needs
from sloth.model.node import Profile
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Say
from sloth.phases.gather_node_facts import build_inspection_script
from sloth.phases.host_requirements import list_required_ports
from sloth.phases.hosts.preflight import build_preflight_query, check_new_host
from tests.unit.phases.driving import Driver, cluster, node
from tests.unit.phases.test_inspect import GOOD, Bare, inspect, text

COVERS = ("sloth/phases/hosts/preflight.py", "sloth/phases/hosts/new_host.sh", "sloth/model/host_requirements.py")

CONTROL = node("c-1", role="control-plane")
WORKER = node("w-1")
IMAGES = "mount./var/lib/containerd"
V1 = {"cgroups": "v1 cpu cpuset memory pids"}


def mount(kind="ext4", options="rw", free=2**36):
    return f"{kind} {free} {options} /data"


def cluster_of(host, distribution="kubeadm", **settings):
    made = cluster([host])
    kubernetes = replace(made.spec.kubernetes, distribution=distribution, **settings)
    return replace(made, spec=replace(made.spec, kubernetes=kubernetes))


def judge(host, values, made):
    return check_new_host(host, Facts(values={**GOOD, **values}), made)


def ask(script, *prefix, path=""):
    env = {**os.environ, "PATH": f"{path}{os.environ['PATH']}"}
    done = subprocess.run([*prefix, "sh", "-s"], input=script, capture_output=True, text=True, check=True, timeout=60, env=env)
    return Facts.parse(done.stdout)


def add_program(folder, name, script):
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o755)


@pytest.mark.parametrize(
    ("distribution", "host", "values", "code", "words"),
    [
        ("kubeadm", CONTROL, {"cpus": "1"}, "too-small", "1 of 2 CPUs"),
        ("k3s", CONTROL, {"memory": "1699"}, "too-small", "1699 of 1700 MiB"),
        ("rke2", CONTROL, {"memory": "1900"}, "too-small", "1900 of 3300 MiB"),
        ("k3s", WORKER, {"memory": "230"}, "too-small", "worker node of k3s"),
        ("k3s", WORKER, {"cgroups": "v2 cpuset cpu io pids"}, "cgroups", "cgroup_enable=memory"),
        ("rke2", WORKER, {"cgroups": "v2"}, "cgroups", "cpu, cpuset, memory, pids"),
        ("k3s", WORKER, V1, "cgroups", "failCgroupV1"),
        ("kubeadm", WORKER, {"kernel": "5.4.0-200-generic"}, "kernel", "5.13"),
        ("kubeadm", WORKER, {"module.veth": "missing"}, "kernel", "missing: veth"),
        ("kubeadm", WORKER, {"module.overlay": "blocked"}, "kernel", "modprobe.d"),
        ("kubeadm", WORKER, {"init": "other"}, "unsupported-system", "systemd"),
        ("k3s", WORKER, {"mount./var/lib/rancher/k3s/data": mount(options="rw,noexec")}, "file-system", "noexec"),
        ("rke2", WORKER, {"mount./var/lib/rancher/rke2/agent/containerd": mount("nfs4")}, "file-system", "nfs4"),
        ("kubeadm", WORKER, {"mount./usr/local/bin": mount(options="ro")}, "file-system", "read-only"),
        ("kubeadm", CONTROL, {"mount./var/lib/etcd": mount("tmpfs")}, "file-system", "reboot"),
        ("kubeadm", WORKER, {"mount./var/lib/kubelet": mount("exfat")}, "file-system", "owners"),
        ("kubeadm", WORKER, {IMAGES: mount("zfs"), "zfs": "2.1.11-1"}, "file-system", "ZFS 2.2"),
        ("kubeadm", WORKER, {IMAGES: mount("xfs"), "ftype./var/lib/containerd": "0"}, "file-system", "ftype=1"),
        ("kubeadm", WORKER, {IMAGES: mount(free=0)}, "disk-full", "only 0 MiB"),
    ],
)
def test_only_a_new_host_is_refused(distribution, host, values, code, words):
    made = cluster_of(host, distribution)
    (problem,) = judge(host, values, made).problems
    assert problem.code == f"node/{code}"
    assert words in problem.summary + problem.detail
    member = judge(host, {**values, "kube.state": "joined"}, made)
    assert (member.problems, member.warnings) == ((), ())
    restored = judge(host, values, replace(made, record=made.record.with_node(host.name, joined=True)))
    assert (restored.problems, restored.warnings) == ((), (problem.summary,))


@pytest.mark.parametrize(
    ("distribution", "host", "values", "warning"),
    [
        ("rke2", CONTROL, {"memory": "3700", "kernel": "5.15.0", "cgroups": "v2 cpuset cpu memory pids"}, ""),
        ("kubeadm", WORKER, {"cpus": "1", "memory": "900", IMAGES: mount(options="rw,noexec,errors=remount-ro")}, ""),
        ("kubeadm", WORKER, {IMAGES: mount("zfs"), "zfs": "2.2.2"}, ""),
        ("kubeadm", WORKER, {IMAGES: mount("nfs"), "host.containerd": "yes"}, ""),
        ("rke2", WORKER, {"memory": "1900"}, "should have"),
        ("kubeadm", WORKER, {"mount./var/lib/kubelet": mount(options="rw,noexec")}, "emptyDir"),
        ("kubeadm", CONTROL, {"mount./var/lib/etcd": mount("nfs4")}, "etcd needs"),
        ("rke2", WORKER, {"apparmor.parser": "missing"}, "package apparmor"),
        ("k3s", WORKER, {"apparmor.wg": "enforce", "wireguard": "userspace"}, "local/wg"),
        ("k3s", CONTROL, {"memory": "", "cgroups": "", "module.veth": ""}, "check the memory, the cgroups, the module veth"),
    ],
)
def test_a_host_that_can_work_is_at_most_warned(distribution, host, values, warning):
    verdict = judge(host, values, cluster_of(host, distribution))
    assert not verdict.problems
    assert [warning in line for line in verdict.warnings] == ([True] if warning else [])


def test_cgroup_v1_passes_only_where_the_setting_is_enough():
    allowed = {"failCgroupV1": False}
    assert not judge(WORKER, V1, cluster_of(WORKER, "k3s", kubelet=allowed)).problems
    assert judge(WORKER, V1, cluster_of(WORKER, kubelet=allowed)).problems


@pytest.mark.parametrize(
    ("profile", "values"),
    [
        (Profile(shared_kernel=True), {**V1, "kernel": "5.10.0", "memory": "2000"}),
        (Profile(ignore_preflight=("NumCPU", "Mem")), {"cpus": "1", "memory": "900"}),
    ],
)
def test_a_provider_answers_for_its_special_machines(profile, values):
    host = node("c-1", role="control-plane", profile=profile)
    assert not judge(host, values, cluster_of(host, "rke2")).problems


def test_the_ports_depend_on_distribution_and_role():
    assert 9345 in list_required_ports(CONTROL, get_host_needs("rke2"))
    assert 9345 not in list_required_ports(WORKER, get_host_needs("rke2")) + list_required_ports(CONTROL, get_host_needs("k3s"))


def test_the_phase_warns_and_refuses():
    driver = Driver(record=None, answer=lambda *_: text({**GOOD, **V1, "disk_free": ""}))
    with pytest.raises(StepError, match="cgroup v1"):
        driver.follow(inspect().run(cluster([WORKER])))
    assert [order.text for order in driver.orders if isinstance(order, Say)] == ["w-1: could not check the free space on /var"]


def test_programs_that_fail_are_named(tmp_path):
    for name in ("df", "nproc", "ss", "findmnt"):
        add_program(tmp_path, name, "exit 1")
    made = cluster([WORKER])
    facts = ask(build_inspection_script(WORKER, made, Bare().probe()), path=f"{tmp_path}:")
    warnings = " ".join(check_new_host(WORKER, facts, made).warnings)
    for subject in ("free space", "CPUs", "ports", "file system of /var/lib/kubelet"):
        assert subject in warnings


@pytest.mark.parametrize(
    ("modprobe", "state"),
    [("echo insmod /veth.ko", "present"), ("echo 'install /bin/false '", "blocked"), ("exit 1", "missing"), ("", "")],
)
def test_a_module_that_is_not_loaded(tmp_path, modprobe, state):
    """With `-nv`, modprobe(8) prints what it would do."""
    if modprobe:
        add_program(tmp_path, "modprobe", modprobe)
        (tmp_path / "modules.dep").touch()
    script = build_preflight_query(WORKER, cluster([WORKER]))
    for folder in ("/lib/modules/$(uname -r)", "/sys/module", "/proc/sys/kernel"):
        script = script.replace(folder, str(tmp_path))
    assert ask(script, path=f"{tmp_path}:").values["module.veth"] == state


@pytest.mark.needs("mount")
def test_a_real_mount_is_found_through_a_link_above_a_missing_folder(tmp_path):
    if subprocess.run(["unshare", "-rm", "true"], check=False, capture_output=True).returncode:
        pytest.skip("this machine lets nobody make a mount namespace")
    (tmp_path / "my disk").mkdir()
    (tmp_path / "link").symlink_to("my disk")
    mounts = f"mount -t tmpfs none {tmp_path}/link && mount -t tmpfs -o ro none {tmp_path}/link || exit\n"
    made = cluster([WORKER])
    facts = ask(mounts + build_preflight_query(WORKER, made).replace("/opt/cni", f"{tmp_path}/link/cni"), "unshare", "-rm")
    (problem,) = judge(WORKER, {"mount./opt/cni/bin": facts.get(f"mount.{tmp_path}/link/cni/bin")}, made).problems
    assert "disk cannot hold /opt/cni/bin: it is read-only" in problem.summary


def test_host_without_the_kernel_log_is_refused():
    [problem] = judge(WORKER, {"kmsg": "missing"}, cluster_of(WORKER)).problems
    assert problem.code == "node/kernel" and "/dev/kmsg" in problem.summary
