"""Which level a cluster gets, and how a running one reaches it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.certificates.renew_control_plane_phase import RenewCertificates
from sloth.cluster.change.request import Request
from sloth.cluster.change.run_batches import list_phases
from sloth.errors import ConfigError, ManyErrors, StepError
from sloth.model.node_inspection_facts import Facts
from sloth.model.phase_and_request_types import Each, Say, UpdateRecord
from sloth.phases.kubernetes.harden import Harden
from sloth.phases.kubernetes.join_workers import Workers
from sloth.phases.prepare_hosts_for_kubernetes import build_prepare_scripts
from sloth.state import record_json
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster, facts, kubernetes
from tests.unit.phases.driving import Driver
from tests.unit.phases.orders import Named

COVERS = (
    "sloth/certificates/sign_kubelet_certificates.py",
    "sloth/phases/kubernetes/harden.py",
    "sloth/phases/kubernetes/join_workers.py",
)

NODES = ("control-1", "work-1", "work-2")
JOIN = "kubeadm join --token a.b --discovery-token-ca-cert-hash sha256:c"


def make(level=None, members=NODES, signed=(), **fields):
    """`level`: that of the running cluster; None for a new one."""
    made = cluster(1, 2, spec=kubernetes(**fields))
    members = () if level is None else members
    record = replace(made.record, hardening=level or "")
    for name in members:
        record = record.with_node(name, joined=True)
    seen = facts(made, *members) | {name: Facts(values={"kube.state": "joined", "kube.serving": "signed"}) for name in signed}
    return replace(made, record=record, facts=seen)


def play(phase, made, answer=lambda _node, step: JOIN if step.title == "create a join token" else ""):
    driver = Driver(made.record, answer)
    return driver, driver.follow(phase.run(made))


def done_on(driver, title):
    return [name for name, steps in driver.trips if title in [step.title for step in steps]]


@pytest.mark.parametrize(
    ("before", "options", "after"),
    [
        (None, {}, "standard"),
        (None, {"safeDefaults": False}, ""),
        (None, {"hardening": "cis"}, "cis"),
        ("", {}, "standard"),
        ("", {"safeDefaults": False}, ""),
        ("", {"safeDefaults": True}, "standard"),
        ("", {"hardening": "cis"}, "cis"),
        ("standard", {}, "standard"),
        ("cis", {}, "standard"),
    ],
)
def test_level_follows_the_spec(before, options, after):
    _, done = play(Harden(KUBEADM, is_up=True), make(before, options=options))
    assert (done.record.hardening, done.record.hardening_under_way) == (after, False)


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
@pytest.mark.parametrize(("before", "state", "after"), [(None, "broken", "standard"), (None, "joined", ""), ("", "none", "")])
def test_leftovers_on_a_host_do_not_make_a_cluster_old(name, before, state, after):
    made = replace(make(before), facts={"control-1": Facts(values={"kube.state": state})})
    assert play(Harden(registry.distribution(name)), made)[1].record.hardening == after


@pytest.mark.parametrize("options", [{}, {"hardening": "cis"}])
def test_other_commands_than_up_do_not_touch_a_cluster_of_an_earlier_release(options):
    made = make("", options=options)
    assert [play(phase, made)[0].orders for phase in (Harden(KUBEADM), Workers(KUBEADM))] == [[], []]
    assert b"hardening" not in record_json.dump_record(made.record)


@pytest.mark.parametrize(
    ("fields", "level"),
    [({}, "standard"), ({"command": "nodes add work"}, ""), ({"command": "recover"}, ""), ({"targets": ["work-1"]}, "")],
)
def test_only_an_up_for_all_nodes_starts_and_announces_the_safe_defaults(fields, level):
    request = Request(list_phases=lambda tools: [Harden(KUBEADM)], **fields)
    [phase] = list_phases(None, request, SimpleNamespace(only_removes=False))
    driver, done = play(phase, make(""))
    assert done.record.hardening == level
    announced = [order.text for order in driver.orders[:1] if isinstance(order, Say) and order.warning]
    assert ["`safeDefaults: false`" in text and "API servers restart" in text for text in announced] == [True] * bool(level)


def test_distribution_without_the_ability_gets_no_level():
    assert play(Harden(Named()), make())[0].orders == []


def test_safe_defaults_cannot_be_turned_off():
    with pytest.raises(ConfigError, match="cannot be turned off"):
        play(Harden(KUBEADM, is_up=True), make("standard", options={"safeDefaults": False}))


def test_targets_and_restores_leave_a_running_cluster_as_it_is():
    assert play(Harden(KUBEADM, found_only=True), make("", options={"hardening": "cis"}))[0].orders == []


def test_level_waits_for_the_end_of_an_upgrade():
    made = make("", options={"safeDefaults": True})
    driver, _ = play(Harden(KUBEADM, is_up=True), replace(made, record=replace(made.record, upgrade={"to": "v1.37.0"})))
    assert [type(order) for order in driver.orders] == [Say]


def test_kubelets_are_signed_first_and_nodes_change_one_at_a_time():
    driver, done = play(Harden(KUBEADM, is_up=True), make("", options={"safeDefaults": True}))
    kept = next(place for place, order in enumerate(driver.orders) if isinstance(order, UpdateRecord))
    assert driver.orders[kept - 1].title == "install the kubelets' certificates"
    assert [list(order.scripts) for order in driver.orders[kept:] if isinstance(order, Each)] == [[name] for name in NODES]
    assert done_on(driver, "wait until the kubelet responds") == list(NODES)
    again = Driver(done.record)
    again.follow(iter_each(build_prepare_scripts(KUBEADM, done.nodes, done)))
    assert done_on(again, "stamp prepare") == []


def iter_each(scripts):
    yield Each(title="prepare", scripts=scripts)


def test_interrupted_change_goes_on_one_node_at_a_time():
    made = make("", options={"hardening": "cis"})
    broken = StepError("step/failed", "no kubelet", hint="sloth up")
    driver = Driver(made.record, lambda node, step: broken if (node, step.title) == ("work-1", "start kubelet") else "")
    with pytest.raises(StepError):
        driver.follow(Harden(KUBEADM, is_up=True).run(made))
    assert done_on(driver, "start kubelet") == ["control-1", "work-1"]
    again, done = play(Harden(KUBEADM, is_up=True), replace(made, record=driver.record))
    assert "work-2" in done_on(again, "start kubelet") and not done.record.hardening_under_way


def test_only_members_without_a_good_certificate_are_signed():
    driver, _ = play(Workers(KUBEADM), make("standard", members=NODES[:2], signed=NODES[:2]))
    assert done_on(driver, "install the kubelet's certificate") == ["work-2"]
    assert play(Workers(KUBEADM), make("standard", signed=NODES))[0].orders == []


def test_workers_that_joined_are_signed_although_another_failed():
    def answer(node, step):
        if (node, step.title) == ("work-1", "kubeadm join"):
            return StepError("step/failed", "no join", hint="sloth up")
        return JOIN if step.title == "create a join token" else ""

    made = make("standard", members=NODES[:1])
    driver = Driver(made.record, answer)
    with pytest.raises((StepError, ManyErrors)):
        driver.follow(Workers(KUBEADM).run(made))
    assert done_on(driver, "install the kubelet's certificate") == ["control-1", "work-2"]


@pytest.mark.parametrize(
    ("level", "kubelet", "renewed"),
    [("standard", {}, NODES), ("", {}, ()), ("standard", {"serverTLSBootstrap": True}, ())],
)
def test_rotation_renews_the_certificates_that_sloth_signed(level, kubelet, renewed):
    driver, _ = play(RenewCertificates(KUBEADM), make(level, signed=NODES, kubelet=kubelet))
    assert done_on(driver, "install the kubelet's certificate") == list(renewed)
