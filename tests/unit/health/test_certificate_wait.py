"""What `up` and `status` say about a missing certificate. The objects have the fields of cert-manager v1.21.3."""

from types import SimpleNamespace

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.render_manifest_templates import render_file
from sloth.applications.diagnose_and_retry_certificates import CERTIFICATES, read_issuance, restart_issuance
from sloth.applications.render_site_ingress import await_certificate, render_ingress_objects
from sloth.cluster.change import retry_cert_manager_issuance
from sloth.health.app_observation_types import Observation, Site
from sloth.health.applications.site_and_deploy_checks import check_site
from sloth.kube import Client, threads
from sloth.testing.kube import FakeKube

COVERS = (
    "sloth/applications/render_site_ingress.py",
    "sloth/applications/diagnose_and_retry_certificates.py",
    "sloth/cluster/change/retry_cert_manager_issuance.py",
)
DOMAINS = ["shop.test", "www.shop.test"]
KINDS = {"Certificate": "", "CertificateRequest": "", "ClusterIssuer": "", "Challenge": "acme."}
CHECK = "Waiting for HTTP-01 challenge propagation: "
REFUSED = "Error accepting authorization: Timeout during connect (likely firewall problem)"
FAILED_AT = "2026-01-31T12:00:00Z"


def put(client, kind, name, spec, status):
    meta = {"name": name} if kind == "ClusterIssuer" else {"name": name, "namespace": "default"}
    client.apply({"apiVersion": f"{KINDS[kind]}cert-manager.io/v1", "kind": kind, "metadata": meta, "spec": spec})
    client.patch(f"{kind.lower()}s", name, {"status": status}, meta.get("namespace"), subresource="status")


def put_certificate(client, *, ready="False", issuing="True", message="Issuing", **status):
    conditions = [{"type": "Ready", "status": ready, "observedGeneration": 1}]
    conditions += [{"type": "Issuing", "status": issuing, "observedGeneration": 1, "message": message}] if issuing else []
    put(
        client,
        "Certificate",
        "shop-tls",
        {"dnsNames": DOMAINS, "issuerRef": {"name": "acme"}},
        {"conditions": conditions, **status},
    )


def put_challenge(client, reason, state="pending", name="shop.test"):
    put(client, "Challenge", name, {"dnsName": name}, {"state": state, "reason": reason})


def fail(client, attempts=1, message='order is in "invalid" state: '):
    put_certificate(client, issuing="False", message=message, lastFailureTime=FAILED_AT, failedIssuanceAttempts=attempts)


def read_issuing(client):
    return client.get(CERTIFICATES, "shop-tls", "default")["status"]["conditions"][1]


@pytest.fixture
def client():
    with FakeKube() as kube, Client(kube.connection) as made:
        for kind, prefix in KINDS.items():
            group, plural = f"{prefix}cert-manager.io", f"{kind.lower()}s"
            versions = [{"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}}]
            spec = {"group": group, "names": {"kind": kind, "plural": plural}, "versions": versions}
            spec["scope"] = "Cluster" if kind == "ClusterIssuer" else "Namespaced"
            definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
            made.create({**definition, "metadata": {"name": f"{plural}.{group}"}})
        yield made


@pytest.fixture
def ingress(client):
    (rendered,) = render_ingress_objects("shop", "default", {}, DOMAINS, service="shop", issuer="acme", ingress_class="nginx")
    client.apply(rendered)
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
    client.patch("ingresses", "shop", {"status": status}, "default", subresource="status")
    return rendered


@pytest.fixture
def issues_while_waiting(client, monkeypatch):
    monkeypatch.setattr(threads, "sleep", lambda _: put_certificate(client, ready="True", issuing=""))


@pytest.mark.usefixtures("issues_while_waiting")
@pytest.mark.parametrize(
    ("name", "reason", "ends_early"),
    [
        ("www.shop.test", "dial tcp: lookup www.shop.test on 10.43.0.10:53: no such host", True),
        ("shop.test", "dial tcp: lookup shop.test: no such host", True),
        ("other.shop.test", "dial tcp: lookup other.shop.test on 10.43.0.10:53: no such host", False),
        ("shop.test", "dial tcp: lookup shop.test on 10.43.0.10:53: server misbehaving", False),
        ("shop.test", "wrong status code '404', expected '200'", False),
    ],
)
def test_only_a_missing_record_of_this_site_ends_the_wait_for_the_self_check(client, ingress, name, reason, ends_early):
    put_certificate(client)
    put_challenge(client, CHECK + reason, name=name)
    missing = await_certificate(ingress, client)
    assert "record must lead to port 80 of 192.0.2.1" in missing if ends_early else not missing


@pytest.mark.usefixtures("issues_while_waiting")
@pytest.mark.parametrize(("attempts", "next_attempt"), [(1, "01-31 13:00"), (3, "01-31 16:00"), (40, "02-01 20:00")])
def test_up_and_status_quote_a_failed_validation_and_the_next_attempt(client, ingress, attempts, next_attempt):
    fail(client, attempts)
    put_challenge(client, REFUSED, "invalid", "www.shop.test")
    put_challenge(client, CHECK + "wrong status code '404', expected '200'")
    [finding] = check_site("shop", Observation(site=Site(domains=DOMAINS, issuance=read_issuance(ingress, client))), 0)
    assert (finding.code, finding.hint) == ("site-certificate-missing", "sloth up")
    for text in (await_certificate(ingress, client), finding.summary):
        assert text.endswith(f'cert-manager says "{REFUSED}". Its next attempt is at 2026-{next_attempt}:00 UTC')


@pytest.mark.parametrize("reason", ["context deadline exceeded", "wrong status code '401', expected '200'"])
def test_a_failing_self_check_names_the_remedy_and_does_not_blame_dns(client, ingress, reason):
    put_certificate(client)
    put_challenge(client, CHECK + reason)
    text = read_issuance(ingress, client).explanation
    assert (reason in text, "skipSelfCheck=true" in text, "DNS" in text) == (True, True, False)


def test_a_cluster_without_cert_manager_ends_the_wait_at_once(ingress, monkeypatch):
    monkeypatch.setattr(threads, "sleep", lambda _: pytest.fail("it waits"))
    with FakeKube() as kube, Client(kube.connection) as bare:
        assert "its Certificate cannot be read" in await_certificate(ingress, bare)


def test_an_unready_issuer_is_the_reason_and_the_challenge_of_an_earlier_attempt_is_not(client, ingress):
    put_certificate(client)
    put_challenge(client, REFUSED, "invalid")
    put(client, "ClusterIssuer", "acme", {}, {"conditions": [{"type": "Ready", "status": "False", "message": "invalid contact"}]})
    assert '"invalid contact"' in read_issuance(ingress, client).explanation


def test_a_restart_is_dated_by_the_clock_of_the_cluster_and_happens_once(client, ingress):
    fail(client)
    assert [restart_issuance(ingress, client) for _ in range(2)] == [True, False]
    assert (read_issuing(client)["status"], read_issuing(client)["lastTransitionTime"]) == ("True", "2026-01-31T12:00:01Z")


@pytest.mark.parametrize(("year", "restarts"), [(2020, True), (2999, False)])
def test_no_attempt_starts_during_a_rate_limit(client, ingress, year, restarts):
    fail(client, message=f"429 urn:ietf:params:acme:error:rateLimited: too many, retry after {year}-01-01 00:00:00 UTC")
    assert "rateLimited" in read_issuance(ingress, client).explanation
    assert restart_issuance(ingress, client) == restarts


@pytest.mark.parametrize(
    ("changes", "restarts"),
    [
        ([], True),
        ([{"kind": "Deployment", "action": "change", "fields": ["spec.replicas"]}], True),
        ([{"kind": "Ingress", "action": "create", "fields": []}], False),
        ([{"kind": "Ingress", "action": "change", "fields": ["spec.tls"]}], False),
    ],
)
def test_up_starts_one_attempt_unless_the_same_run_has_requested_the_certificate(client, ingress, monkeypatch, changes, restarts):
    fail(client)
    said = []
    monkeypatch.setattr(threads, "sleep", lambda _: fail(client, 2))
    monkeypatch.setattr(retry_cert_manager_issuance, "query_api", lambda _context, _cluster, _title, work: work(client))
    context = SimpleNamespace(options=SimpleNamespace(user=SimpleNamespace(notify=said.append)))
    result = SimpleNamespace(cluster=None, data={"addons": [{"name": "shop", "objects": changes}]})
    seen = Observation(namespace="default", site=Site(domains=DOMAINS, issuance=read_issuance(ingress, client)))
    retry_cert_manager_issuance.retry_certificates(context, result, {"shop": seen})
    failures = client.get(CERTIFICATES, "shop-tls", "default")["status"]["failedIssuanceAttempts"]
    assert (len(said), failures, read_issuing(client)["status"]) == (restarts, 1 + restarts, "False")


@pytest.mark.parametrize(("values", "wait"), [({}, None), ({"skipSelfCheck": True}, "30s")])
def test_the_issuer_skips_the_self_check_only_if_asked(values, wait):
    manager = load_addon("cert-manager")
    scope = {f"values.{name}": value for name, value in {"dnsToken": "", **manager.defaults(), "acme": True, **values}.items()}
    [issuer] = render_file("issuers.yaml", (manager.folder / "manifests/issuers.yaml").read_text(), scope)
    assert issuer["spec"]["acme"]["solvers"][0].get("waitInsteadOfSelfCheck") == wait
