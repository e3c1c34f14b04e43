"""Outside an upgrade, etcd keeps its version: settings, joins, a stale record, restores and verifications."""

import os
import re
import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster.select_versions_during_upgrade import SelectNodeVersions
from sloth.cluster.up_phases import list_up_phases as up_phases
from sloth.errors import KubernetesError, UsageError
from sloth.etcd.upgrade_path_rules import get_delivered_etcd_version
from sloth.model.node_step_types import Put
from sloth.model.phase_and_request_types import FetchArtifacts
from sloth.operations.addons import flow as addon_flows
from sloth.operations.backup.phase_prevent_etcd_downgrade import CheckSnapshotVersion, ChooseEtcdVersion
from sloth.phases.injected_tools import Tools
from sloth.phases.machines.fetch_artifacts_for_cpu_arch import ensure_artifacts
from sloth.phases.prepare_hosts_for_kubernetes import Prepare
from sloth.registry import distribution
from tests.unit.distributions.kubeadm.run import run
from tests.unit.upgrade.etcd_world import KUBEADM, NEW, OLD, EtcdWorld

COVERS = (
    "sloth/phases/fetch_running_etcd_version.py",
    "sloth/operations/backup/phase_prevent_etcd_downgrade.py",
    "sloth/cluster/select_versions_during_upgrade.py",
    "sloth/cluster/up_phases.py",
    "sloth/operations/addons/flow.py",
    "sloth/phases/machines/fetch_artifacts_for_cpu_arch.py",
)

K3S = distribution("k3s")
K3S_OLD, K3S_NEW = "v1.36.4+k3s1", "v1.37.2+k3s1"
AFTER_INSPECTION = SimpleNamespace(run=lambda cluster: ensure_artifacts(cluster, cluster.facts))
STALE = {"find components with other settings": "etcd"}


def etcd_tags(steps):
    texts = [str(step.content) for step in steps if isinstance(step, Put)]
    return re.findall(r"imageTag: v?(3\.[\d.]+)", "\n".join(texts))


def backup(etcd):
    return SimpleNamespace(name="shop-1", etcd=etcd)


def with_new_node(cluster):
    return replace(cluster, facts={name: facts for name, facts in cluster.facts.items() if name != cluster.nodes[-1].name})


@pytest.mark.parametrize("origin", ["upstream", "source"])
@pytest.mark.parametrize("members", [("3.6.8", "3.6.8"), ("3.7.3", "3.7.3"), ("3.6.12", "3.7.3")])
def test_members_keep_their_version_and_a_new_one_gets_the_newest(members, origin):
    world = EtcdWorld(*members, "", origin=origin)
    cluster = world.play(AFTER_INSPECTION, with_new_node(world.inspected(OLD, OLD)))
    for node, version in zip(cluster.nodes, members, strict=False):
        tags = etcd_tags(run(KUBEADM.apply_settings(node, cluster), STALE).steps)
        assert (tags[0], tags[-1]) == (version, members[-1]), "its manifest, and the configuration for joining nodes"
        assert etcd_tags(run(KUBEADM.join_info(node, cluster)).steps) == [members[-1]]
    tools = {artifact.version for artifact in cluster.delivery.artifacts if artifact.name in ("etcdctl", "etcdutl")}
    assert tools == {f"v{members[-1]}"}
    prepared = world.play(Prepare(KUBEADM), cluster)
    assert prepared.record.components[OLD]["etcd-source"] == f"v{members[-1]}"
    world.play(AFTER_INSPECTION, prepared)
    assert len(world.of(FetchArtifacts)) == 1


def test_during_an_upgrade_no_version_of_kubernetes_brings_an_older_etcd():
    world = EtcdWorld("3.7.9", "3.6.16")
    cluster = world.play(AFTER_INSPECTION, world.inspected(OLD, OLD, upgrade={"to": NEW}))
    assert [get_delivered_etcd_version(cluster.deliveries[version]) for version in (OLD, NEW)] == ["3.7.9", "3.7.9"]


@pytest.mark.parametrize("method", ["apply_settings", "join_info"])
def test_an_image_of_unknown_version_is_neither_replaced_nor_joined(method):
    cluster = with_new_node(EtcdWorld("3.7.3", "").inspected(OLD, OLD, facts={"kube.etcd.image": "etcd:latest"}))
    done = run(getattr(KUBEADM, method)(cluster.nodes[0], cluster), STALE)
    assert done.error.code == "etcd/unknown-version" and not etcd_tags(done.steps)


@pytest.mark.parametrize("phase", [SelectNodeVersions(), ChooseEtcdVersion(K3S, None), ChooseEtcdVersion(K3S, backup("3.6.14"))])
def test_a_record_from_before_an_upgrade_does_not_put_the_old_release_over_the_data(phase):
    world = EtcdWorld("3.7.1")
    with pytest.raises(KubernetesError) as caught:
        world.play(phase, world.inspected(K3S_OLD, K3S_OLD, images=False, facts={"kube.version": K3S_NEW, "kube.api": "ok"}))
    assert caught.value.code == "upgrade/newer-node"


def test_flows_that_prepare_members_first_look_at_their_versions():
    tools = Tools(distribution=K3S, make_key=None, make_seed=None, login_for=None, fetcher=None)
    for phases in (up_phases(tools), addon_flows.apply_phases(tools, ())):
        assert [type(phase) for phase in phases if isinstance(phase, (SelectNodeVersions, Prepare))] == [
            SelectNodeVersions,
            Prepare,
        ]


@pytest.mark.parametrize(
    ("running", "snapshot", "restored"),
    [("", "3.7.3", "3.7.3"), ("3.6.8", "3.7.3", "3.7.3"), ("3.7.3", "3.6.8", "3.7.3"), ("3.6.8", "3.6.8", "3.6.8")],
)
def test_kubeadm_restores_with_the_newer_of_the_two_and_says_so(running, snapshot, restored):
    world = EtcdWorld(running)
    cluster = world.play(AFTER_INSPECTION, world.inspected(OLD, OLD))
    cluster = world.play(ChooseEtcdVersion(KUBEADM, backup(snapshot)), cluster)
    assert get_delivered_etcd_version(cluster.delivery) == restored
    assert (restored in world.said) == (running != snapshot)


@pytest.mark.parametrize("phase", [ChooseEtcdVersion, CheckSnapshotVersion])
@pytest.mark.parametrize("snapshot", ["3.7.1", "3.4.30", ""])
def test_a_snapshot_that_the_bundled_etcd_cannot_open_is_refused(phase, snapshot):
    world = EtcdWorld("3.6.14")
    cluster = world.inspected(K3S_OLD, K3S_OLD, images=False, facts={"kube.api": "ok"})
    world.play(phase(K3S, backup("3.6.14")), cluster)
    with pytest.raises(UsageError) as caught:
        world.play(phase(K3S, backup(snapshot)), cluster)
    assert caught.value.code == "backup/etcd-version"


@pytest.mark.parametrize(
    ("release", "source", "restored"),
    [
        (K3S_NEW, None, K3S_NEW),
        (K3S_NEW, backup("3.6.14"), K3S_NEW),
        (K3S_OLD, backup("3.7.0"), K3S_NEW),
        (K3S_OLD, backup("3.6.14"), K3S_OLD),
    ],
)
def test_a_restore_during_an_upgrade_takes_the_release_that_has_touched_the_data(release, source, restored):
    world = EtcdWorld("", "")
    cluster = world.inspected(K3S_OLD, K3S_OLD, images=False, facts={"kube.version": release}, upgrade={"to": K3S_NEW})
    cluster = world.play(ChooseEtcdVersion(K3S, source), cluster)
    assert {cluster.at(node.name).version for node in cluster.nodes} == {restored}


@pytest.mark.parametrize(
    ("flag", "honest", "moves"), [("name=a b", True, True), ("experimental-x", True, False), ("name=a", False, False)]
)
def test_the_manifest_changes_only_if_the_new_program_accepts_it(tmp_path, flag, honest, moves):
    cluster = EtcdWorld("3.6.16").inspected()
    version = get_delivered_etcd_version(cluster.delivery)
    (step,) = [step for step in KUBEADM.move_etcd(cluster.nodes[0], cluster, version) if step.title.startswith("restart")]
    programs = {
        # etcd parses all flags before it prints its version (server/etcdmain/config.go).
        "etcd": f'case "$*" in *experimental*) exit 2 ;; esac; echo "etcd Version: {version if honest else "3.6.1"}"',
        "ctr": f'[ "$4" != mount ] || install -D {tmp_path}/etcd "$6/usr/local/bin/etcd"',
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    manifest = tmp_path / "manifests" / "etcd.yaml"
    manifest.parent.mkdir()
    before = f"    - --{flag}\n    image: registry.k8s.io/etcd:3.6.16-0\n    imagePullPolicy: IfNotPresent\n"
    manifest.write_text(before)
    script = f"{step.run} && {step.unless}".replace("/etc/kubernetes", str(tmp_path))
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "TMPDIR": str(tmp_path)}
    done = subprocess.run(["sh", "-c", script], env=env, capture_output=True, check=False)
    assert (done.returncode == 0) == moves
    assert manifest.read_text() == (before.replace("3.6.16", version) if moves else before)


def test_a_dead_cluster_goes_back_only_to_a_release_that_the_spec_names_exactly():
    world = EtcdWorld("3.7.1")
    cluster = world.inspected(K3S_OLD, K3S_OLD, images=False, facts={"kube.version": K3S_NEW, "kube.api": "down"})

    def restore(version):
        spec = replace(cluster.spec, kubernetes=replace(cluster.spec.kubernetes, version=version))
        world.play(ChooseEtcdVersion(K3S, backup("3.6.14")), replace(cluster, spec=spec))

    with pytest.raises(KubernetesError, match="would be downgraded"):
        restore("1.36")
    restore(K3S_OLD.removeprefix("v"))
    assert "goes back" in world.said


@pytest.mark.parametrize(
    ("facts", "upgrade", "hint"),
    [
        ({"kube.server": NEW}, {}, "sloth state refresh"),
        ({"kube.server": "v1.36.99"}, {"to": NEW}, "sloth upgrade apply --resume"),
    ],
)
def test_kubeadm_node_that_returns_with_an_unrecorded_version_is_not_downgraded(facts, upgrade, hint):
    world = EtcdWorld("3.6.16")
    with pytest.raises(KubernetesError, match="would be downgraded") as caught:
        world.play(SelectNodeVersions(), world.inspected(OLD, OLD, facts=facts, upgrade=upgrade))
    assert caught.value.hint == hint
    world.play(SelectNodeVersions(), world.inspected(OLD, OLD, facts={"kube.server": NEW}, upgrade={"to": NEW}))
