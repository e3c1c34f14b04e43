"""Redirects, wildcard domains, supplied certificates and stopped sites, against the real Traefik."""

from dataclasses import replace

import pytest

from sloth.applications.render_site_ingress import await_certificate
from sloth.cluster.change import check_public_site_access
from tests.e2e.cluster import eventually


@pytest.mark.parametrize(
    ("host", "path", "target"),
    [
        ("www.{}.test", "/", "{}.test/"),
        ("WWW.{}.test", "/a%2Fb/$1?c=%20&d=$2", "{}.test/a%2Fb/$1?c=%20&d=$2"),
        ("old-{}.test:443", "//other.test/", "{}.test/other.test/"),
    ],
)
def test_a_redirect_keeps_the_path_and_query(stage, app, host, path, target):
    names = [f"www.{app.name}.test", f"old-{app.name}.test"]
    stage.publish(app.name, app.server_port, redirect=names, certified=names)
    response = stage.fetch(app.name, path, headers={"Host": host.format(app.name)})
    assert (response.status, response.getheader("Location")) == (301, f"https://{target.format(app.name)}")
    # A browser repeats a POST only after a 307 or 308.
    assert stage.request(app.name, method="POST", headers={"Host": names[0]}) == 308
    assert stage.request(app.name) == 200


def test_a_site_below_localhost_is_served_on_another_https_port(stage, app):
    stage.publish(app.name, app.server_port, domain=f"{app.name}.localhost")

    def check():  # Traefik may load the changed Middleware after the Ingress
        assert stage.request(app.name, headers={"Host": f"{app.name}.localhost:20443"}) == 200

    eventually(check, 30, every=0.1)


def test_health_misses_a_certificate_for_a_redirected_name(stage, app):
    stage.publish(app.name, app.server_port, redirect=f"www.{app.name}.test")
    assert [(each.code, each.summary) for each in stage.check(app.name)] == [
        (
            "site-certificate-missing",
            f"there is no certificate for www.{app.name}.test: its Certificate cannot be read: "
            "the cluster has no kind `certificates.cert-manager.io`",
        )
    ]


def test_a_wildcard_serves_every_name_that_no_other_site_has(stage, app):
    wildcard = f"*.{app.name}.test"
    stage.publish(f"b{app.name}", 9, domain=f"b.{app.name}.test")
    stage.publish(app.name, app.server_port, domain=wildcard, certified=[wildcard])
    statuses = {name: stage.request(f"{name}.{app.name}") for name in ("a", "b", "c.d")}
    assert statuses == {"a": 200, "b": 502, "c.d": 404}

    def check():
        assert [each.code for each in stage.check(app.name)] == ["ok"]

    eventually(check, 30, every=0.1)


def test_a_site_below_a_path_gets_that_exact_path_too(stage, app):
    stage.publish(f"b{app.name}", 9, domain=f"{app.name}.test", path="/api")

    def check():
        assert [stage.request(app.name, path) for path in ("/", "/api", "/api/a", "/apis")] == [200, 502, 502, 404]

    eventually(check, 30, every=0.1)


def test_up_asks_for_a_wildcard_record(stage, app, monkeypatch):
    wildcard = f"*.{app.name}.test"
    stage.publish(app.name, app.server_port, domain=wildcard, certified=[wildcard])
    asked = []
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda name: asked.append(name) or [])
    route = check_public_site_access.check_public_route(replace(stage.observe(app.name).site, addresses=["192.0.2.7"]))
    assert route.records == [f"{wildcard} A 192.0.2.7"]
    assert f"sloth-health.{app.name}.test" in asked


def test_a_supplied_certificate_is_served_and_its_end_is_reported(stage, app):
    stage.publish(app.name, app.server_port, tlsSecret="bought", days=10)

    def check():
        assert [(each.code, each.hint) for each in stage.check(app.name)] == [
            ("site-certificate-expiring", f"sloth kube describe secret bought --namespace {app.name}")
        ]

    eventually(check, 30, every=0.1)
    ingress = stage.client.get("ingresses", app.name, app.name)
    assert await_certificate(ingress, stage.client) == ""
    ingress["spec"]["tls"][0]["secretName"] = "missing"
    assert "sloth kube create secret tls missing" in await_certificate(ingress, stage.client)


@pytest.mark.parametrize("endpoints", [[], [{"addresses": ["127.0.0.1"], "conditions": {"ready": False, "serving": False}}]])
def test_a_site_without_a_ready_pod_responds_with_503(stage, app, endpoints):
    fields = {"addressType": "IPv4", "ports": [{"name": "http", "port": app.server_port}], "endpoints": endpoints}
    labels = {"labels": {"kubernetes.io/service-name": app.name}}
    stage.put("discovery.k8s.io/v1", "EndpointSlice", app.name, app.name, labels, **fields)

    def check():
        assert stage.request(app.name) == 503

    eventually(check, 30, every=0.1)
    assert [each.code for each in stage.check(app.name)] == ["site-down"]


def test_second_ingress_for_the_domain_is_reported(stage, app):
    spec = stage.client.get("ingresses", app.name, app.name)["spec"]
    stage.put("networking.k8s.io/v1", "Ingress", "default", app.name, spec={"rules": spec["rules"]})
    [finding] = [each for each in stage.check(app.name) if each.code == "site-second-ingress"]
    assert f"the Ingress default/{app.name} also serves {app.name}.test" in finding.summary
