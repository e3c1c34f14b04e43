"""Which version may follow which, and which may run beside which."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sloth import registry
from sloth.errors import UsageError
from sloth.model.kubernetes_version_rules import (
    check_upgrade_step,
    choose_join_version,
    format_minor_version,
    list_skew_problems,
    list_upgrade_targets,
    matches_requested_version,
    parse_version,
    sort_newest_first,
)
from sloth.operations.upgrade import target_version as targets
from sloth.operations.upgrade.target_version import check_version_step

COVERS = ("sloth/model/kubernetes_version_rules.py",)

KNOWN = ("v1.37.0", "v1.36.3", "v1.36.1", "v1.35.9", "v1.35.4", "v1.34.2")
VERSIONS = st.builds(lambda a, b: f"v1.{a}.{b}", st.integers(0, 60), st.integers(0, 30))


def test_a_minor_means_each_of_its_patches_and_an_exact_version_itself():
    assert (
        matches_requested_version("1.36", "v1.36.3")
        and matches_requested_version("v1.36", "v1.36.3")
        and matches_requested_version("1.36.3", "v1.36.3")
    )
    assert (
        not matches_requested_version("1.3", "v1.36.3")
        and not matches_requested_version("1.36.3", "v1.36.30")
        and not matches_requested_version("1.36", "v1.37.0")
    )
    assert matches_requested_version("1.36", "v1.36.3+k3s1") and matches_requested_version("1.36.3", "v1.36.3+k3s1")


def test_versions_are_ordered_by_number_also_behind_a_plus():
    assert sort_newest_first(["v1.9.3", "v1.10.0", "v1.10.0"]) == ["v1.10.0", "v1.9.3"]
    assert sort_newest_first(["v1.36.3+k3s1", "v1.36.3+k3s2"])[0] == "v1.36.3+k3s2"
    assert parse_version("1.36.3+rke2r4") == (1, 36, 3, 4) and format_minor_version("v1.36.3+rke2r4") == "1.36"
    with pytest.raises(ValueError, match="not an exact version"):
        parse_version("1.36")


def test_only_later_patches_and_the_next_minor_can_be_reached():
    assert list_upgrade_targets("v1.35.4", KNOWN) == ["v1.36.3", "v1.36.1", "v1.35.9"]
    assert list_upgrade_targets("v1.37.0", KNOWN) == []


@given(VERSIONS, VERSIONS)
def test_a_step_is_never_down_and_never_over_a_minor(running, target):
    now, then = parse_version(running), parse_version(target)
    assert (check_upgrade_step(running, target) == "") == (now <= then and then[1] - now[1] <= 1)


def test_a_downgrade_and_a_skipped_minor_are_refused_with_the_way_to_go():
    with pytest.raises(UsageError) as down:
        check_version_step("v1.36.1", "v1.35.9", KNOWN)
    assert down.value.code == "upgrade/downgrade" and "1.36" in down.value.hint
    with pytest.raises(UsageError) as skipped:
        check_version_step("v1.34.2", "v1.36.3", KNOWN)
    assert skipped.value.code == "upgrade/skipped-minor" and skipped.value.hint.endswith("--to 1.35")
    check_version_step("v1.35.4", "v1.36.3", KNOWN)


def test_kubelets_and_servers_that_would_not_go_together_are_named():
    assert list_skew_problems(["v1.35.4", "v1.36.3"], ["v1.33.0", "v1.36.3"], "v1.36.3") == []
    assert "v1.32.0" in list_skew_problems(["v1.35.4"], ["v1.32.0"], "v1.36.3")[0]
    assert "newer" in list_skew_problems(["v1.35.4"], ["v1.37.0"], "v1.36.3")[0]
    assert "API server" in list_skew_problems(["v1.34.2"], [], "v1.36.3")[0]


@given(st.lists(st.sampled_from(["v1.35.4", "v1.36.1", "v1.36.3"]), min_size=1, max_size=7))
def test_a_worker_that_joins_meanwhile_is_never_newer_than_an_api_server(servers):
    assert all(parse_version(choose_join_version("worker", servers)) <= parse_version(server) for server in servers)
    assert all(parse_version(choose_join_version("control-plane", servers)) >= parse_version(server) for server in servers)


def test_without_a_server_nobody_can_join():
    with pytest.raises(ValueError, match="no control plane"):
        choose_join_version("worker", [])


def chosen(**given_):
    facts = {"running": "v1.35.4", "spec": "1.35", "to": "", "under_way": "", "known": KNOWN, **given_}
    return targets.choose_target_version(**facts)


def test_the_target_is_what_somebody_says():
    assert chosen() == ""
    assert chosen(spec="1.36") == "v1.36.3"
    assert chosen(to="1.36.1") == "v1.36.1" and chosen(to="1.35") == "v1.35.9"
    assert chosen(under_way="v1.36.1") == "v1.36.1" and chosen(under_way="v1.36.1", resume=True) == "v1.36.1"
    assert chosen(running="v1.36.3", spec="1.36", to="1.36") == "v1.36.3"
    assert chosen(running="v1.33.9", spec="1.33", to="1.33") == "v1.33.9", "a version that this sloth does not know any more"


@pytest.mark.parametrize(
    ("given_", "code"),
    [
        ({"resume": True}, "upgrade/nothing-to-resume"),
        ({"to": "1.40"}, "upgrade/unknown-version"),
        ({"to": "1.37"}, "upgrade/skipped-minor"),
        ({"spec": "1.34"}, "upgrade/downgrade"),
        ({"under_way": "v1.36.3", "to": "1.36.1"}, "upgrade/another-under-way"),
        ({"under_way": "v1.35.9", "to": "1.36.3"}, "upgrade/another-under-way"),
    ],
)
def test_what_cannot_be_is_refused(given_, code):
    with pytest.raises(UsageError) as caught:
        chosen(**given_)
    assert caught.value.code == code and caught.value.hint


def test_a_plan_without_a_target_looks_at_the_newest_that_can_be_reached():
    assert targets.propose_target_version("v1.35.4", KNOWN) == "v1.36.3"
    assert targets.propose_target_version("v1.37.0", KNOWN) == "v1.37.0"


def test_kubeadm_upgrades_to_a_newer_patch_and_stays_there():
    kubeadm = registry.distribution("kubeadm")
    known = [*kubeadm.versions(), kubeadm.release("1.36.4")]
    assert targets.choose_target_version(running="v1.36.3", spec="1.36", to="1.36.4", under_way="", known=known) == "v1.36.4"
    assert kubeadm.components("v1.36.4")["kube-proxy"] == ("v1.36.4",)
    assert (
        targets.choose_target_version(running="v1.36.4", spec="1.36", to="1.36", under_way="", known=kubeadm.versions())
        == "v1.36.4"
    )
