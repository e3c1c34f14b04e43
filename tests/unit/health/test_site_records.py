"""`status` warns of a DNS record that misses the cluster, and of no other. No test here opens a connection."""

import threading
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.cluster.change import check_public_site_access
from sloth.health.app_observation_types import Observation, ServedCertificate, Site, Visit
from sloth.health.rule_input_types import View
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec
from sloth.operations.health import actions, check_site_dns_records
from tests.unit.autoscaler.test_kept_nodes import SCALED, make_cluster

COVERS = ("sloth/operations/health/check_site_dns_records.py", "sloth/operations/health/actions.py")

DOMAIN, NODE, SECOND, OTHER = "shop.example.com", "192.0.2.1", "192.0.2.2", "203.0.113.9"
OWN, CDN, STRANGER = (
    ServedCertificate(serial=n, names=[name], expires=0) for n, name in enumerate(("default", "*.example.com", "example.org"))
)


@pytest.fixture
def net(monkeypatch):
    """A zone, the certificates that addresses serve, and the addresses that were asked for one."""
    made = SimpleNamespace(zone={}, served={}, asked=[])
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda name: made.zone.get(name, []))
    monkeypatch.setattr(
        check_public_site_access, "fetch_certificate", lambda address, _: made.asked.append(address) or made.served.get(address)
    )
    monkeypatch.setattr(check_site_dns_records, "_LOOKUP_SECONDS", 60)
    # The ranges for documentation play the public addresses.
    monkeypatch.setattr(
        check_site_dns_records, "_classify_address", lambda address: (6 if ":" in address else 4, not address.startswith("10."))
    )
    return made


def make_view(published, domain=DOMAIN):
    site = Site(domains=[domain], addresses=[published], visit=Visit(certificate=OWN))
    return View(leases=(), running=frozenset(), version="", now=0, applications={"shop": Observation(site=site)})


def check(cluster=None, published=NODE, domain=DOMAIN):
    found = check_site_dns_records.check_dns_records(
        make_view(published, domain), cluster or make_cluster({}, {}), check_site_dns_records.DnsLookups()
    )
    return [each.summary for each in found]


@pytest.mark.parametrize("answer", [[NODE], [NODE, SECOND], [NODE, "2001:db8::1"], ["10.9.9.9"], []])
def test_nodes_ipv6_split_dns_and_failed_lookups_need_no_connection(net, answer):
    net.zone[DOMAIN] = answer
    assert (check(), net.asked) == ([], [])


@pytest.mark.parametrize(("certificate", "warns"), [(None, True), (STRANGER, True), (CDN, False), (OWN, False)])
@pytest.mark.parametrize("others", [[], [NODE]])
def test_foreign_address_must_serve_the_domain(net, certificate, warns, others):
    net.zone[DOMAIN], net.served[OTHER] = [*others, OTHER], certificate
    assert check() == [f"{DOMAIN} points at {OTHER}, which is no node or load balancer of the cluster"] * warns


def test_address_in_the_ingress_counts_only_for_a_load_balancer(net):
    net.zone |= {DOMAIN: [OTHER], "lb.example.net": [OTHER]}
    balanced = make_cluster({}, loadBalancer=True)
    assert len(check(published=OTHER)) == 1, "the address of a deleted node"
    assert [check(balanced, name) for name in (OTHER, "lb.example.net", "unresolved.example.net")] == [[], [], []]
    assert len(check(balanced, "203.0.113.80")) == 1


def test_public_address_of_hosts_behind_nat_is_not_judged(net):
    net.zone[DOMAIN] = [OTHER]
    made = make_cluster({}, {})
    home = replace(made.nodes[-1], machine=replace(made.nodes[-1].machine, address="10.0.0.5", existing=True))
    assert (check(replace(made, nodes=(*made.nodes[:-1], home))), net.asked) == ([], [])


def test_private_domain_is_not_checked(net):
    net.zone["shop.lan"] = [OTHER]
    assert check(domain="shop.lan") == []


def test_record_of_a_node_that_may_be_scaled_away(net):
    net.zone[DOMAIN] = [NODE, SECOND]
    made = make_cluster(SCALED, SCALED)
    assert check(made) == [f"{DOMAIN} points at {made.workers[1].name}, which the autoscaler may delete"]


def test_hanging_resolver_is_not_awaited(monkeypatch):
    released = threading.Event()
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda _: released.wait() and [OTHER])
    monkeypatch.setattr(check_site_dns_records, "_LOOKUP_SECONDS", 0)
    try:
        assert check() == []
    finally:
        released.set()


def test_status_resolves_while_it_probes_and_reports_the_record(net, monkeypatch):
    made, looked_up = make_cluster({}), threading.Event()
    spec = replace(made.spec, addons=(*made.spec.addons, AddonSpec(name="shop", use="app", values={"domain": DOMAIN})))
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda _: looked_up.set() or [OTHER])
    monkeypatch.setattr(actions, "probe_cluster_health", lambda *_, **__: looked_up.wait(60) and (make_view(NODE), made))
    monkeypatch.setattr(actions, "_describe_nodes", lambda *_: {})
    monkeypatch.setattr(actions, "add_selection_options", lambda hint, _: hint)
    context = SimpleNamespace(loaded=SimpleNamespace(spec=spec), record=Record(cluster="a", addons={"shop": ""}), options=None)
    findings = actions._probe_and_assess(context, with_updates=False).data["findings"]
    assert [(each["subject"], each["severity"]) for each in findings if each["code"] == "site-dns-elsewhere"] == [
        ("shop", "warning")
    ]
