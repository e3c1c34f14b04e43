"""traefik: Gateways, Ingresses and those of ingress-nginx answer at the worker. Ports of this machine: test_first_evening.py."""

import subprocess

import pytest

from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.servers import self_signed
from tests.e2e.long.addons.workloads import pod

SPACE = "web"
GATEWAY = """
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: web, namespace: web}
spec:
  gatewayClassName: traefik
  listeners:
    - {name: http, protocol: HTTP, port: 80}
    - {name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: web}
spec:
  parentRefs: [{name: web}]
  hostnames: [shop.test]
  rules: [{backendRefs: [{name: shop, port: 8080}]}]
"""
WELCOME = "welcome\n200"


@pytest.fixture(scope="module")
def curl(lab, tmp_path_factory):
    """Gets the page and the status of a URL from the worker, whatever its host is."""
    certificate, key = self_signed(tmp_path_factory.mktemp("tls"), "DNS:shop.test")
    command = ["curl", "-sS", "--max-time", "5", "--noproxy", "*", "--connect-to", f"::{lab.address('work-1')}:"]
    command += ["--cacert", certificate, "--write-out", "%{http_code}"]
    with lab.installed("traefik"), lab.namespace(SPACE):
        lab.apply(pod(SPACE, "shop"))
        lab.kubectl("expose", "pod", "shop", "--port=8080", "-n", SPACE)
        lab.kubectl("create", "secret", "tls", "tls", "-n", SPACE, f"--cert={certificate}", f"--key={key}")
        yield lambda *words: subprocess.run([*command, *words], capture_output=True, text=True, check=False).stdout


def serves(curl):
    becomes(lambda: [curl(url) for url in ("http://shop.test", "https://shop.test", "http://blog.test")], [WELCOME] * 3)


def test_a_gateway_and_an_ingress_serve_the_page(lab, curl):
    lab.apply(GATEWAY)
    lab.kubectl("create", "ingress", "blog", "-n", SPACE, "--rule=blog.test/*=shop:8080")
    lab.wait(SPACE, "gateway/web", "condition=Programmed")
    serves(curl)
    assert curl("http://other.test").endswith("404")


def test_they_do_after_an_upgrade(lab, curl):
    lab.upgrade("traefik")
    serves(curl)


def test_annotations_of_ingress_nginx_take_effect(lab, curl):
    lab.configure("traefik", nginx=True)
    rewrite = "--annotation=nginx.ingress.kubernetes.io/rewrite-target=/index.html"
    lab.kubectl("create", "ingress", "old", "-n", SPACE, "--class=nginx", "--rule=old.test/start=shop:8080", rewrite)
    becomes(lambda: curl("http://old.test/start"), WELCOME)


def test_all_but_acme_challenges_is_redirected(lab, curl):
    lab.configure("traefik", redirect=True)
    becomes(lambda: [curl(url)[-3:] for url in ("http://shop.test", "http://blog.test", "http://old.test/start")], ["301"] * 3)
    assert curl("--location", "http://shop.test") == WELCOME
    assert curl("http://blog.test/.well-known/acme-challenge/token").endswith("404")


def test_a_removal_closes_the_ports_and_keeps_the_routes(lab, curl):
    lab.remove("traefik")
    becomes(lambda: curl("http://shop.test"), "000")
    assert len(lab.get("gateways,httproutes", "-n", SPACE)["items"]) == 2
