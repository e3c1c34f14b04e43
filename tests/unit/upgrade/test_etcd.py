"""etcd in an upgrade: never older, one minor at a time, 3.6.11 before 3.7, whatever the members run."""

from contextlib import suppress
from dataclasses import replace
from itertools import combinations_with_replacement, pairwise
from types import SimpleNamespace

import pytest

from sloth.errors import KubernetesError
from sloth.etcd.upgrade_path_rules import etcd_version, get_delivered_etcd_version, get_required_etcd_version
from sloth.fleet.unified_plan_view import _build_upgrade_view
from sloth.model.kubernetes_version_rules import list_upgrade_targets, parse_version
from sloth.model.node_binary_and_image_types import Delivery
from sloth.operations.upgrade.etcd_plan import CLEARED, MEMBER_FACT, plan_etcd
from sloth.operations.upgrade.phase_etcd import UpgradeEtcd, guard_bundled_etcd
from sloth.operations.upgrade.target_version import choose_target_version as choose_target
from sloth.phases.nodes.rolling.build_preflight_findings import get_severity_label
from sloth.registry import distribution
from tests.unit.upgrade.etcd_world import KUBEADM, NEW, OLD, EtcdWorld, Killed

K3S = distribution("k3s")


def assert_safe(before, after):
    """The guide's rule, written once more without sloth's."""
    for name in before:
        old, new = parse_version(before[name]), parse_version(after[name])
        assert old <= new and new[1] - old[1] <= 1
        if (old[1], new[1]) == (6, 7):
            assert min(map(parse_version, before.values())) >= (3, 6, 11)


@pytest.mark.parametrize(
    ("text", "version"),
    [
        ("v3.6.14-k3s1", "3.6.14"),
        ("registry.test:5000/etcd:3.6.8-0@sha256:ab", "3.6.8"),
        ("registry.test/etcd@sha256:ab", ""),
        ("etcd:latest", ""),
        ("3.6", ""),
    ],
)
def test_versions_are_read_from_tags(text, version):
    assert etcd_version(text) == version


@pytest.mark.parametrize("origin", ["upstream", "source"])
@pytest.mark.parametrize(("running", "target"), [(OLD, NEW), (OLD, "v1.36.9"), ("v1.35.4", OLD)])
def test_kubeadm_takes_a_safe_route_from_any_mix_of_members(running, target, origin):
    for versions in combinations_with_replacement(["3.6.10", "3.6.11", "3.6.40", "3.7.3"], 2):
        world = EtcdWorld(*versions, origin=origin)
        cluster = world.inspected(running, target)
        announced = plan_etcd(KUBEADM, replace(cluster, delivery=Delivery()))
        world.play(UpgradeEtcd(KUBEADM), cluster)
        for before, after in pairwise(world.history):
            assert_safe(before, after)
            assert set(after.values()) <= {*versions, *announced.route}
        assert set(world.members.values()) == {max(*versions, get_delivered_etcd_version(cluster.delivery), key=parse_version)}


@pytest.mark.parametrize("restarts", range(1, 7))
def test_a_killed_upgrade_restarts_no_member_twice_for_a_version(restarts):
    world = EtcdWorld("3.6.8", "3.6.8", "3.6.8")
    world.kill_after = restarts
    with suppress(Killed):
        world.play(UpgradeEtcd(KUBEADM), world.inspected())
    done = world.play(UpgradeEtcd(KUBEADM), world.inspected(upgrade={"to": NEW}))
    assert len(world.history) == 7
    for before, after in pairwise(world.history):
        assert_safe(before, after)
    assert set(world.members.values()) == {etcd_version(done.record.components[NEW]["etcd"])}


def test_a_cluster_that_was_restored_during_the_upgrade_takes_the_route_again():
    world = EtcdWorld("3.6.8")
    world.play(UpgradeEtcd(KUBEADM), world.inspected(upgrade={"to": NEW, CLEARED: NEW}))
    assert [parse_version(members["control-1"])[1] for members in world.history] == [6, 6, 7]


def test_the_page_announces_the_route():
    plan = plan_etcd(KUBEADM, EtcdWorld("3.6.8").inspected())
    data = {"from": OLD, "to": NEW, "order": [["control-1"]], "findings": [], "removed": [], "etcd": plan.as_dict()}
    assert " → ".join(["3.6.8", *plan.route]) in _build_upgrade_view(data).sections["Order"][1].what


def test_a_member_that_keeps_its_old_patch_halts_before_the_next_minor():
    world = EtcdWorld("3.6.8", "3.6.8", "3.6.8")
    world.stuck = ["control-2"]
    with pytest.raises(KubernetesError, match=r"control-2 runs etcd 3\.6\.8"):
        world.play(UpgradeEtcd(KUBEADM), world.inspected())
    assert all(version.startswith("3.6.") for version in world.members.values())


def test_no_member_restarts_while_another_is_down():
    world = EtcdWorld("3.6.8", "3.6.8", "3.6.8")
    cluster = world.inspected()
    world.members["control-3"] = ""
    with pytest.raises(KubernetesError, match="quorum"):
        world.play(UpgradeEtcd(KUBEADM), cluster)
    assert len(world.history) == 1


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
def test_an_unknown_version_blocks_until_all_members_were_seen(name):
    plugin = distribution(name)
    new, old = plugin.versions()[:2]
    world = EtcdWorld("3.6.14", "", "3.6.14")
    for upgrade, levels in [({}, ["blocks"]), ({"to": new}, ["blocks"]), ({"to": new, CLEARED: new}, [])]:
        plan = plan_etcd(plugin, world.inspected(old, new, images=False, upgrade=upgrade))
        assert [get_severity_label(finding) for finding in plan.findings] == levels


@pytest.mark.parametrize(
    ("version", "facts", "text"), [("3.5.33", {}, "skips a minor"), ("3.6.14", {MEMBER_FACT + "spare": "3.6.8"}, "not managed")]
)
def test_what_sloth_cannot_move_blocks(version, facts, text):
    (finding,) = plan_etcd(KUBEADM, EtcdWorld(version).inspected(facts=facts)).findings
    assert get_severity_label(finding) == "blocks" and text in finding.summary


@pytest.mark.parametrize("name", ["k3s", "rke2"])
def test_between_any_two_releases_the_upgrade_is_safe_or_names_one_that_is(name):
    plugin = distribution(name)
    etcd = {version: get_required_etcd_version(plugin.needs(version)) for version in plugin.versions()}

    def findings(running, target):
        return plan_etcd(plugin, EtcdWorld(etcd[running]).inspected(running, target, images=False)).findings

    blocked = set()
    for running, bundled in etcd.items():
        for target in list_upgrade_targets(running, etcd):
            allowed = target
            for finding in findings(running, target):
                blocked.add(finding.summary.split()[-1])
                asked = finding.hint.removeprefix("sloth upgrade apply --to ")
                allowed = choose_target(running=running, spec=target, to=asked, under_way="", known=list(etcd))
                assert not findings(running, allowed)
                assert parse_version(allowed) > parse_version(target) or not findings(allowed, target)
            assert_safe({"member": bundled}, {"member": etcd[allowed]})
    assert blocked == {"older", "first"}


@pytest.mark.parametrize(
    ("running", "etcd", "target", "level"),
    [
        ("v1.36.1", "3.6.7", "v1.37.90", "blocks"),
        ("v1.36.1", "3.6.7", "v1.37.0", "blocks"),
        ("v1.36.4", "3.6.14", "v1.37.90", "unknown"),
        ("v1.36.80", "3.6.40", "v1.36.90", "unknown"),
        ("v1.35.80", "3.7.3", "v1.36.90", "blocks"),
        ("v1.89.0", "3.6.7", "v1.90.0", "blocks"),
        ("v1.89.0", "3.7.3", "v1.90.0", "unknown"),
    ],
)
def test_a_release_that_is_not_listed_is_judged_by_its_neighbours(running, etcd, target, level):
    cluster = EtcdWorld(etcd).inspected(f"{running}+k3s1", f"{target}+k3s1", images=False)
    assert [get_severity_label(finding) for finding in plan_etcd(K3S, cluster).findings] == [level]


def test_a_release_whose_etcd_turns_out_older_reaches_no_second_member_and_a_later_patch_takes_over():
    world = EtcdWorld("3.6.30", "3.6.40", "3.6.40")
    old, new, later = "v1.35.90+k3s1", "v1.36.80+k3s1", "v1.36.81+k3s1"
    guard = SimpleNamespace(run=lambda cluster: guard_bundled_etcd(K3S, cluster, *cluster.nodes[:2]))
    with pytest.raises(KubernetesError) as caught:
        world.play(guard, world.inspected(old, new, images=False))
    assert (caught.value.code, caught.value.where) == ("etcd/wrong-version", "control-2")
    for asked, chosen in [(later, later), ("1.36", new), ("", new)]:
        assert choose_target(running=old, spec="1.36", to=asked, under_way=new, known=[later, new]) == chosen
