"""The kubelet of a host with Docker, before and after Kubernetes removed the flag `--containerd`."""

import subprocess

import pytest
import yaml

from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Do

from .clusters import KUBEADM, cluster, kubernetes
from .test_files import files

WITH_DOCKER = {"control-1": Facts(values={"host.containerd": "yes"})}
GATE = "PodAndContainerStatsFromCRI"
FLAG = "--containerd=/run/sloth-containerd/containerd.sock"


def gates(of):
    return yaml.safe_load(files(of)["/etc/sloth/kubelet.d/10-sloth.conf"]).get("featureGates", {})


def removals(of):
    steps = KUBEADM.prepare(of.nodes[0], of)
    return [step for step in steps if isinstance(step, Do) and "--containerd" in step.title]


@pytest.mark.parametrize("facts", [{}, WITH_DOCKER])
@pytest.mark.parametrize(
    ("version", "knows_flag"), [("v1.35.4", True), ("v1.36.3", True), ("v1.37.0", False), ("v1.40.1", False)]
)
def test_only_a_kubelet_that_knows_the_flag_gets_it(version, knows_flag, facts):
    of = cluster(version=version, facts=facts)
    has_flag = any("name: containerd\n" in text for text in files(of).values())
    assert has_flag == bool(facts and knows_flag)
    assert (GATE in gates(of)) == bool(removals(of)) == bool(facts and not knows_flag)


@pytest.mark.parametrize("given", [{GATE: False}, {"MemoryQoS": True}])
def test_gates_of_the_spec_win(given):
    of = cluster(version="v1.37.2", facts=WITH_DOCKER, spec=kubernetes(kubelet={"featureGates": given}))
    assert gates(of) == {GATE: True, **given}


@pytest.mark.parametrize("flags", [f"{FLAG} --a=1 --b=2", f"--a=1 {FLAG} --b=2", f"--a=1 --b=2 {FLAG}"])
def test_upgraded_node_loses_only_that_flag(flags, tmp_path):
    def succeeds(script):
        return subprocess.run(["sh", "-c", script.replace("/var/lib/kubelet", ".")], cwd=tmp_path, check=False).returncode == 0

    [step] = removals(cluster(version="v1.37.2", facts=WITH_DOCKER))
    assert succeeds(step.unless), "a new node has no such file"
    file = tmp_path / "kubeadm-flags.env"
    file.write_text(f'KUBELET_KUBEADM_ARGS="{flags}"\n')
    assert not succeeds(step.unless)
    assert succeeds(step.run)
    assert succeeds(step.unless)
    assert file.read_text().replace(' "', '"') == 'KUBELET_KUBEADM_ARGS="--a=1 --b=2"\n'
