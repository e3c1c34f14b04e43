"""`up` waits for a load balancer's address, and `status` reports a Service without one."""

import json
import subprocess
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import Mock

import pytest

from sloth.cluster import await_ingress_balancer
from sloth.health.load_balancers import build_balancers_query, build_service_events_query, check_addresses, expects_balancers
from sloth.health.rule_input_types import BALANCER_EVENTS, BALANCERS, View
from sloth.kube import Client, threads
from sloth.managed.collect_health_data import _list_balancers
from sloth.model.node_inspection_facts import Facts
from sloth.model.spec import AddonSpec, ClusterSpec
from tests.kube.addons.test_fit_cluster import kubeconfig_for
from tests.unit.phases.orders import cluster

COVERS = (
    "sloth/cluster/await_ingress_balancer.py",
    "sloth/health/load_balancers.py",
    "sloth/kube/workloads/explain_pending_load_balancer.py",
)

START, NEVER = datetime(2026, 1, 1, tzinfo=UTC), float("inf")
LIMIT = "Error syncing load balancer: failed to ensure load balancer: limit exceeded"
BUILDING = "Error syncing load balancer: failed to ensure load balancer: load-balancer is currently being created"
TRAEFIK = AddonSpec(name="traefik", values={"loadBalancer": True})
RETRIES = (0, 5, 15, 35, 75, 155, 315)  # k8s.io/cloud-provider, controllers/service: from 5 s, doubled up to 300 s


def stamp(second):
    return (START + timedelta(seconds=second)).isoformat()


def event(second, message="", uid="own"):
    kind, reason = ("Warning", "SyncLoadBalancerFailed") if message else ("Normal", "EnsuringLoadBalancer")
    about = {"metadata": {}, "involvedObject": {"uid": uid}}
    return {**about, "type": kind, "reason": reason, "message": message, "lastTimestamp": stamp(second)}


def fail_at(seconds, message=LIMIT):
    return [each for second in seconds for each in (event(second, message), event(second))]


class Timeline:
    """An API and a clock. The wait begins at second 0."""

    def __init__(self, events=(), *, created=0, address=NEVER):
        self.events, self.created, self.address, self.second = events, created, address, 0
        self.transport, self.fromtimestamp = self, datetime.fromtimestamp

    def now(self, _zone):
        return START + timedelta(hours=2, seconds=self.second)  # this computer's clock is fast

    def read_clock(self):
        return START.timestamp() + self.second

    def sleep(self, seconds):
        self.second += seconds

    def list(self, kind, *_, **__):
        if kind == "events":
            return [each for each in self.events if each["lastTimestamp"] <= stamp(self.second)]
        meta = {"name": "traefik", "namespace": "kube-system", "uid": "own", "creationTimestamp": stamp(self.created)}
        status = {"loadBalancer": {"ingress": [{"ip": "203.0.113.80"}]} if self.second >= self.address else {}}
        return [{"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {"type": "LoadBalancer"}, "status": status}]


def end_up(monkeypatch, api, controller, traefik=TRAEFIK):
    """Return the failure and the warnings of the wait."""
    monkeypatch.setattr(await_ingress_balancer, "datetime", api)
    monkeypatch.setattr(await_ingress_balancer, "stretched", float)
    monkeypatch.setattr(threads, "sleep", api.sleep)
    warnings = []

    def run(phases, made):
        orders = phases[-1].run(made)
        with suppress(StopIteration):
            warnings.append(orders.send(next(orders).work(api, lambda _: None)).text)

    made = cluster("cp-1", joined=("cp-1",), states={"cp-1": "joined"})
    made = replace(made, spec=replace(made.spec, addons=(traefik, AddonSpec(name=controller))))
    return await_ingress_balancer.await_ingress_balancer(Mock(is_managed=False, elapsed=10, run=run), made), warnings


@pytest.mark.parametrize(
    "api",
    [
        pytest.param(Timeline(fail_at([-5]), address=0), id="has an address"),
        pytest.param(Timeline(address=150), id="the controller starts late"),
        pytest.param(Timeline(fail_at(RETRIES[:4]), address=78), id="passing errors"),
        pytest.param(Timeline([*fail_at([0]), event(5)], address=201), id="a slow second attempt"),
        pytest.param(Timeline(fail_at(range(0, 240, 15), BUILDING), address=240), id="DigitalOcean builds it"),
        pytest.param(Timeline(fail_at([-20]), created=-3000, address=300), id="the limit was raised before this run"),
        pytest.param(Timeline([event(0, LIMIT, uid="former")], address=150), id="a former Service failed"),
    ],
)
def test_up_ends_when_the_address_comes(monkeypatch, api):
    assert end_up(monkeypatch, api, "hcloud-ccm") == (None, [])
    assert api.second == api.address


@pytest.mark.parametrize(("attempts", "end"), [(RETRIES, 90), ((-150, 150), 150), ((-900,), 420)])
def test_up_fails_with_the_reason_of_a_cloud_that_keeps_refusing(monkeypatch, attempts, end):
    api = Timeline(fail_at(attempts), created=attempts[0])
    error, _ = end_up(monkeypatch, api, "hcloud-ccm")
    assert (error.code, error.detail, api.second) == ("addons/load-balancer-failed", LIMIT, end)


def test_a_slow_api_does_not_make_the_refusal_look_older_than_the_command(monkeypatch):
    api = Timeline(fail_at([0]))
    api.sleep = lambda seconds: Timeline.sleep(api, seconds + 1)
    error, _ = end_up(monkeypatch, api, "hcloud-ccm")
    assert (error.detail, api.second) == (LIMIT, 120)


@pytest.mark.parametrize(
    ("controller", "api", "end"),
    [
        ("metallb", Timeline(fail_at([0], "no available IPs")), 15),
        ("kube-vip", Timeline(), 15),
        ("local-path", Timeline(created=-60), 0),
        ("hcloud-ccm", Timeline(created=-3000), 0),
    ],
)
def test_up_only_warns_where_no_cloud_refuses(monkeypatch, controller, api, end):
    error, (warning,) = end_up(monkeypatch, api, controller)
    assert (error, api.second) == (None, end)
    assert warning.startswith("Service kube-system/traefik: ")


@pytest.mark.parametrize("change", [{"wait": False}, {"enabled": False}, {"values": {}}])
def test_up_waits_only_for_a_balancer_that_the_spec_asks_for(monkeypatch, change):
    assert end_up(monkeypatch, Timeline(fail_at(RETRIES)), "hcloud-ccm", replace(TRAEFIK, **change)) == (None, [])


@pytest.mark.parametrize("is_managed", [False, True])
@pytest.mark.parametrize(
    ("api", "codes"),
    [
        (Timeline(fail_at([0])), ["load-balancer-failed"]),
        (Timeline(created=-60), ["no-load-balancer"]),
        (Timeline(fail_at([0], BUILDING), created=-60), []),
        (Timeline(fail_at([0]), address=0), []),
    ],
)
def test_status_reports_a_service_whose_address_is_refused_or_overdue(api, codes, is_managed):
    services, events = api.list("services"), api.list("events")
    if is_managed:
        found = check({}, managed=Mock(balancers=services, balancer_events=events))
    else:
        found = check({BALANCERS: f"since=\n{json.dumps({'items': services})}", BALANCER_EVENTS: json.dumps({"items": events})})
    assert [finding.code for finding in found] == codes
    assert all((LIMIT in finding.summary) == bool(events) for finding in found)


def test_status_does_not_take_an_unread_list_for_an_empty_one():
    assert [finding.code for finding in check({BALANCERS: "failed"})] == ["api-not-read"]


def test_status_lists_services_only_where_they_should_get_addresses():
    entries = [TRAEFIK, AddonSpec(name="metallb"), AddonSpec(name="gcp-ccm"), AddonSpec(name="traefik")]
    assert [expects_balancers(ClusterSpec(name="shop", addons=(x,)), [x.name]) for x in entries] == [True, True, True, False]


@pytest.mark.kube
def test_up_and_status_read_the_refusal_from_a_real_api_server(real_server, kubectl_path, tmp_path):
    (tmp_path / "kubeconfig").write_text(kubeconfig_for(real_server))
    kubectl = f"{kubectl_path} --kubeconfig {tmp_path}/kubeconfig --cache-dir {tmp_path}"
    asks = {BALANCERS: build_balancers_query(kubectl), BALANCER_EVENTS: build_service_events_query(kubectl)}
    meta = {"name": "refused", "namespace": "default"}
    with Client(real_server.connection) as client:
        spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
        uid = client.create({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": spec})["metadata"]["uid"]
        about = {"kind": "Service", "uid": uid, **meta}
        client.create({**event(0, LIMIT), "apiVersion": "v1", "kind": "Event", "metadata": meta, "involvedObject": about})
        try:
            assert await_ingress_balancer.AwaitAddress("default", "refused", True, 0)._read(client).reason == LIMIT
            (found,) = check({key: subprocess.check_output(["sh", "-c", ask], text=True) for key, ask in asks.items()})
            assert (found.subject, found.code) == ("default/refused", "load-balancer-failed")
            services, events = _list_balancers(client, None)
            assert check({}, managed=Mock(balancers=services, balancer_events=events)) == [found]
        finally:
            for kind in ("services", "events"):
                client.delete(kind, "refused", "default")


def check(facts, **more):
    leases = [node.lease for node in cluster("cp-1").nodes]
    view = View(
        leases=leases, running=frozenset(), version="", now=START.timestamp(), facts={"cp-1": Facts(values=facts)}, **more
    )
    return list(check_addresses(view))
