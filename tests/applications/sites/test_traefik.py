"""The rule for applications and the end of `up`, against the real Traefik."""

import json
import socket
from dataclasses import replace
from unittest.mock import Mock

import pytest

from sloth.addon_manager.apply_set import get_apply_set_name
from sloth.cluster.change import check_public_site_access, check_websites_after_up
from sloth.cluster.change.result import Result
from sloth.health.addons import check_addons
from sloth.health.applications import http_probe
from sloth.model.spec import AddonSpec
from tests.applications.sites.stage import READY, find_free_ports
from tests.applications.unit.test_health import view_with
from tests.e2e.cluster import eventually
from tests.unit.phases.orders import cluster


def list_codes(stage, app):
    return [finding.code for finding in stage.check(app.name)]


@pytest.mark.parametrize(
    ("status", "headers", "code"),
    [
        (200, {}, "ok"),
        (400, {}, "site-down"),
        (401, {}, "ok"),
        (403, {}, "ok"),
        (404, {}, "ok"),
        (500, {}, "site-down"),
        (302, {"Location": "/pay"}, "site-down"),
        (302, {"Location": "https://other.test/pay"}, "ok"),
        (302, {"Location": "http://localhost:8000/login"}, "site-down"),
        (302, {"Location": "http://0.0.0.0:8000/login"}, "site-down"),
        (302, {"Location": "http://{host}:8000/login"}, "site-down"),
        (302, {"Location": "/a b"}, "ok"),
        (302, {"Location": "/"}, "site-down"),
        (302, {"Location": "/", "Set-Cookie": "a=b"}, "site-down"),
        (302, {"Location": "/", "Set-Cookie": "seen=1; Secure; Domain={host}"}, "ok"),
        (302, {"Location": "http://{host}/pay"}, "site-down"),
        (302, {"Location": "http://{host}/me"}, "ok"),
        (302, {"Location": "https://{host}:443/pay"}, "site-down"),
        (302, {"Location": "https://{host}:8443/pay"}, "ok"),
        (301, {"Location": "http://{host}/"}, "site-down"),
        (302, {"Location": "/?next={path}", "Set-Cookie": "a=b"}, "site-down"),
        (200, {"Content-Length": 9000}, "ok"),
        (200, {"Content-Length": None}, "ok"),
        (200, {"Content-Length": 50000}, "site-down"),
    ],
)
def test_the_front_page_decides(stage, app, status, headers, code):
    app.pages |= {"/": (status, headers), "seen=1": (200, {})}
    assert list_codes(stage, app) == [code]


def test_a_front_page_may_be_a_bad_request_if_another_is_served(stage, app):
    app.pages = {"/": (400, {}), "/up": (200, {})}
    stage.publish("probed", app.server_port, health="/up")
    stage.request(app.name, "/up")
    assert list_codes(stage, app) == [each.code for each in stage.check("probed")] == ["ok"]


def test_a_pod_that_accepts_no_connection_costs_no_request(stage, app):
    # The kernel drops further connection attempts while the queue of a listening socket is full, as a dead node does.
    with socket.create_server(("127.0.0.2", 0), backlog=0) as dead, socket.create_connection(dead.getsockname()):
        port, meta = dead.getsockname()[1], {"labels": {"kubernetes.io/service-name": app.name}}
        endpoints = [{"addresses": ["127.0.0.2"], "conditions": {"ready": True, "serving": True}}]
        fields = {"addressType": "IPv4", "ports": [{"name": "http", "port": port}], "endpoints": endpoints}
        stage.put("discovery.k8s.io/v1", "EndpointSlice", app.name, "dead", meta, **fields)

        def check():
            assert f":{port}" in stage._read_admin("/api/http/services?perPage=1000")

        eventually(check, 60, every=0.1)
        assert [stage.request(app.name, seconds=20) for _ in range(3)] == [200] * 3


def test_a_page_that_hangs_times_out(stage, app, monkeypatch):
    monkeypatch.setattr(http_probe, "SECONDS", 0.3)
    app.pages["/"] = None, {}
    assert "timed out" in stage.check(app.name)[0].summary


def test_a_stream_or_a_long_page_is_not_cut(stage, app, monkeypatch):
    monkeypatch.setattr(http_probe, "SECONDS", 3)
    app.pages["/"] = 200, {"Content-Length": None, "Content-Type": "text/event-stream"}
    assert list_codes(stage, app) == ["ok"]
    monkeypatch.setattr(http_probe, "_MOST_BYTES", 100)
    app.pages["/"] = 200, {"Content-Length": 9000}
    assert list_codes(stage, app) == ["ok"]


@pytest.mark.parametrize("broken", ["service", "router"])
def test_traefiks_own_404_is_an_outage(stage, app, broken):
    def check():
        assert stage.request(app.name) == 404

    stage.request(app.name, "/favicon.ico")
    if broken == "service":
        stage.client.delete("services", app.name, app.name)
    else:
        annotations = {"traefik.ingress.kubernetes.io/router.middlewares": "gone@kubernetescrd"}
        stage.client.patch("ingresses", app.name, {"metadata": {"annotations": annotations}}, app.name)
    eventually(check, 30, every=0.1)
    for _ in range(2):
        assert "has no route" in stage.check(app.name)[0].summary


@pytest.mark.parametrize(("status", "values"), [(400, {}), (403, {}), (400, {"health": "/api"})])
def test_a_front_page_that_turns_to_a_refusal_is_down_until_visitors_are_served(stage, app, status, values):
    stage.publish(app.name, app.server_port, **values)
    assert list_codes(stage, app) == ["ok"]
    app.pages = {"/": (status, {}), "/api": (200, {})}
    for served, refused, code in ((25, 0, "site-down"), (3, 0, "site-down"), (20, 30, "site-down"), (20, 0, "ok"), (0, 30, "ok")):
        for path in ["/api"] * served + ["/"] * refused:
            stage.request(app.name, path)
        assert list_codes(stage, app) == [code]


def test_a_first_check_takes_no_earlier_version_for_proof(stage, app):
    stage.request(app.name)
    app.pages = {"/": (400, {}), "/api": (200, {})}
    meta = {"annotations": {"deployment.kubernetes.io/revision": "2"}}
    stage.client.patch("deployments", app.name, {"metadata": meta}, app.name)
    assert list_codes(stage, app) == list_codes(stage, app) == ["site-down"]
    stage.request(app.name, "/api")
    assert list_codes(stage, app) == ["ok"]


def test_visitors_who_give_up_waiting_end_no_failure(stage, app):
    app.pages["/slow"] = None, {}
    assert list_codes(stage, app) == ["ok"]
    for _ in range(10):
        stage.request(app.name, "/pay")
    assert list_codes(stage, app) == ["site-failing"]
    for _ in range(25):
        with pytest.raises(TimeoutError):
            stage.request(app.name, "/slow", seconds=0.2)
    assert list_codes(stage, app) == ["site-failing"]


@pytest.mark.parametrize("status", [400, 404])
def test_an_api_may_have_a_quiet_night_after_a_deploy(stage, app, status):
    app.pages["/"] = status, {}
    stage.request(app.name, "/me")
    for revision in "122":
        meta = {"annotations": {"deployment.kubernetes.io/revision": revision}}
        stage.client.patch("deployments", app.name, {"metadata": meta}, app.name)
        assert list_codes(stage, app) == ["ok"]


@pytest.mark.parametrize("status", [200, 500])
def test_a_second_domain_counts(stage, app, monkeypatch, status):
    www, is_down = f"www.{app.name}.test", status == 500
    stage.publish(app.name, app.server_port, domain=[f"{app.name}.test", www])
    app.pages[www] = status, {}
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda _: ["127.0.0.1"])
    monkeypatch.setattr(check_public_site_access, "HTTPS_PORT", stage.https)
    site = replace(stage.observe(app.name).site, addresses=["127.0.0.1"])
    for local in ("", f"127.0.0.1:{stage.https}"):
        assert (
            check_public_site_access.check_public_route(site, local).problems
            == [f"from this computer, {www} responds with 500"] * is_down
        )
    app.pages["/"] = 301, {"Location": f"https://{www}/"}
    assert ("site-down" in list_codes(stage, app)) == is_down


def test_only_a_foreign_controller_may_have_no_pods(stage, app):
    stage.put_traefik({"app": "other"})
    assert list_codes(stage, app) == ["not-read"]
    assert not stage.observe(app.name, has_own_ingress=False).error
    stage.client.patch("ingresses", app.name, {"spec": {"ingressClassName": "nginx"}}, app.name)
    assert list_codes(stage, app) == ["not-read"]
    stage.put_traefik()
    assert list_codes(stage, app) == ["ok"]


@pytest.mark.parametrize("chart", ["", "traefik", "rke2-traefik"])
def test_visitors_failures_count_and_their_mistakes_do_not(stage, app, chart):
    if chart:  # label and port of traefik/traefik-helm-chart
        stage.put_traefik({"app.kubernetes.io/name": chart}, "metrics")
    for path, code in (("/me", "ok"), ("/pay", "site-failing"), ("/", "ok")):
        for _ in range(25):
            stage.request(app.name, path)
        assert list_codes(stage, app) == list_codes(stage, app) == [code]
    assert stage.tallies[app.name].requests == 0  # sloth's own prove nothing


@pytest.mark.parametrize(
    ("revision", "year", "first"), [("1", 2021, "site-failing"), ("3", 2019, "site-failing"), ("3", 2021, "ok"), ("3", 0, "ok")]
)
def test_a_first_check_counts_only_failures_of_the_running_version(stage, app, revision, year, first):
    stage.put_traefik(status={**READY, "containerStatuses": [{"state": {"running": {"startedAt": "2020-01-01T00:00:00Z"}}}]})
    meta = {"annotations": {"deployment.kubernetes.io/revision": revision}}
    ended = {"type": "Progressing", "reason": "NewReplicaSetAvailable", "lastUpdateTime": f"{year}-01-01T00:00:00Z"}
    status = {"conditions": [ended] if year else []}
    stage.client.patch("deployments", app.name, {"metadata": meta}, app.name)
    stage.client.patch("deployments", app.name, {"status": status}, app.name, subresource="status")
    try:
        for code in (first, "site-failing"):
            for _ in range(10):
                stage.request(app.name, "/pay")
            assert list_codes(stage, app) == list_codes(stage, app) == [code]
    finally:
        stage.put_traefik(status={**READY, "containerStatuses": []})


def test_a_deleted_service_leads_to_apply(stage, app):
    members = json.dumps([{"group": "", "version": "v1", "kind": "Service", "namespace": app.name, "name": app.name}])

    def check():
        return list(
            check_addons(view_with(stage.observe(app.name), name=app.name, more=f"{get_apply_set_name(app.name)}\t{members}\n"))
        )

    assert "addon-missing" not in [each.code for each in check()]
    stage.client.delete("services", app.name, app.name)
    first = check()[0]
    assert first.summary.endswith(f"Service {app.name} does not exist")
    assert first.hint == "sloth addons apply"


@pytest.mark.parametrize("has_certificate", [True, False])
def test_up_says_that_browsers_refuse_a_site_without_a_certificate(stage, app, has_certificate):
    if not has_certificate:
        stage.publish(app.name, app.server_port, domain=f"new.{app.name}.test")
    seen = stage.observe(app.name)
    address, error = check_websites_after_up._check_site_address(
        app.name, seen, seen.site, f"127.0.0.1:{stage.https}", is_public=True
    )
    assert address.summary.endswith("responds with 200" if has_certificate else "until it has a certificate")
    assert error is None


def test_a_controller_that_cannot_serve_or_be_read_is_not_healthy(stage, app, monkeypatch):
    stage.put_traefik(status={"conditions": [{"type": "Ready", "status": "False"}]})
    assert list_codes(stage, app) == ["site-down"]
    for port in ("admin", "https"):
        with monkeypatch.context() as patch:
            patch.setattr(stage, port, find_free_ports(1)[0])
            stage.put_traefik()
        assert list_codes(stage, app) == ["not-read"]


def test_the_served_certificate_is_read(stage, app):
    stage.publish("old", app.server_port, days=5)
    summaries = [each.summary.partition(":")[0] for each in stage.check("old")]
    assert "the certificate of old.test expires in 5 days" in summaries


def test_the_last_ended_run_of_a_job_counts(stage, app):
    meta = stage.client.get("cronjobs", f"{app.name}-sum", app.name)["metadata"]
    owner = {"apiVersion": "batch/v1", "kind": "CronJob", "name": meta["name"], "uid": meta["uid"], "controller": True}
    for name, end, code in (("a", "Failed", "job-failed"), ("b", "", "job-failed"), ("c", "Complete", "ok")):
        status = {"conditions": [{"type": end, "status": "True"}]} if end else {"active": 1}
        stage.put("batch/v1", "Job", app.name, name, {"ownerReferences": [owner]}, spec={}, status=status)
        assert list_codes(stage, app) == [code]


@pytest.mark.parametrize(
    ("published", "in_dns", "words"),
    [
        ("127.0.0.1", "127.0.0.1", ""),
        ("127.0.0.2", "127.0.0.1", ""),  # as through a router
        ("127.0.0.1", "", ".test A 127.0.0.1"),
        ("balancer.test", "", ".test ALIAS balancer.test"),
        ("127.0.0.1", "::1 127.0.0.1", "also points at ::1"),
        ("127.0.0.2", "::1 127.0.0.1", "also points at ::1"),
        ("127.0.0.1", "127.0.0.2", "points at 127.0.0.2"),
        ("127.0.0.2", "127.0.0.2", "port 443 of 127.0.0.2"),
    ],
)
def test_the_public_route_arrives_or_says_what_to_do(stage, app, monkeypatch, published, in_dns, words):
    zone = {f"{app.name}.test": in_dns, "balancer.test": "127.0.0.1"}
    monkeypatch.setattr(check_public_site_access, "resolve_hostname", lambda name: zone.get(name, name).split())
    monkeypatch.setattr(check_public_site_access, "HTTPS_PORT", stage.https)
    route = check_public_site_access.check_public_route(replace(stage.observe(app.name).site, addresses=[published]))
    assert (bool(route.visit), bool(route.problems)) == ("127.0.0.1" in in_dns, bool(words))
    assert words in "".join(route.problems)


@pytest.mark.parametrize("addresses", [[], ["127.0.0.1"]])
@pytest.mark.parametrize("is_balanced", [False, True])
def test_dns_is_not_pointed_at_a_node_while_the_balancer_is_missing(stage, app, monkeypatch, is_balanced, addresses):
    seen, made = stage.observe(app.name), cluster("cp-1")
    seen = replace(seen, site=replace(seen.site, addresses=addresses))
    made = replace(made, spec=replace(made.spec, addons=(AddonSpec(name="traefik", values={"loadBalancer": is_balanced}),)))
    monkeypatch.setattr(check_websites_after_up, "read_ingress_balancer", lambda *_: [])
    monkeypatch.setattr(check_websites_after_up, "_observe_until_settled", lambda *_: {app.name: seen})
    context = Mock(record=made.record, options=Mock(dry_run=None))
    (site,) = check_websites_after_up.check_sites_after_up(context, Result(data={}, nodes=(), cluster=made), waits=False).sites
    assert site.summary.endswith("200 inside the cluster")
    assert ("record" in "".join(site.problems)) != is_balanced
