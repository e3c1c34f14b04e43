"""Applications and their addresses on the overview."""

import pytest

from sloth.web.overview.group_workloads_into_apps import Applications, group_workloads, rank_applications
from sloth.web.overview.problem_and_risk_types import Concern
from tests.web.api.test_overview import SERVICE, C, deployment, item
from tests.web.overview import await_overview, put

GROUP = "gateway.networking.k8s.io"
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}
LISTENERS = [
    {"name": "plain", "protocol": "HTTP", "port": 8080},
    {"name": "secure", "protocol": "HTTPS", "port": 443, "hostname": "*.example"},
]
GATEWAY = item(f"{GROUP}/v1", "Gateway", "edge", {"listeners": LISTENERS}, {"addresses": [{"value": "192.0.2.1"}]})


def ingress(host, *paths, backend=BACKEND, **spec):
    rule = {"host": host, "http": {"paths": [{"path": path, "backend": backend} for path in paths or ["/"]]}}
    status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
    return item("networking.k8s.io/v1", "Ingress", "web", {"rules": [rule], **spec}, status)


def route(*hosts, **parent):
    spec = {"hostnames": list(hosts), "parentRefs": [{"name": "edge", **parent}], "rules": [{"backendRefs": [{"name": "web"}]}]}
    return item(f"{GROUP}/v1", "HTTPRoute", "web", spec)


def balancer(port, *addresses, **more):
    spec = {**SERVICE["spec"], "type": "LoadBalancer", "ports": [{"port": port, **more}]}
    return item("v1", "Service", "public", spec, {"loadBalancer": {"ingress": [{"ip": each} for each in addresses]}})


def name_plural(each):
    return each["kind"].lower().replace("ingress", "ingresse") + "s"


def group(*objects):
    lists = {}
    for each in objects:
        lists.setdefault(f"{name_plural(each)}.{each['apiVersion'].rpartition('/')[0]}".rstrip("."), []).append(each)
    return group_workloads(lists)


@pytest.mark.parametrize(
    ("publisher", "expected"),
    [
        (ingress("a.example", "/", "/api"), ["http://a.example"]),
        (ingress("a.example", "/api/", tls=[{"hosts": ["*.example"]}]), ["https://a.example/api"]),
        (ingress("a.example", tls=[{"hosts": ["b.example"]}]), ["http://a.example"]),
        (ingress("", rules=[], defaultBackend=BACKEND), ["http://192.0.2.1"]),
        (ingress("*.example"), ["*.example"]),
        (ingress("a.example", "/v(.*)", "@b.example"), ["a.example/v(.*)", "a.example@b.example"]),
        (ingress("a.example", backend={"service": {"name": "other"}}), []),
        (route("a.example", "b.test", sectionName="secure"), ["https://a.example"]),
        (route(port=8080), ["http://192.0.2.1:8080"]),
        (route("a.example", namespace="hidden"), ["https://a.example"]),
        (route("a.example", kind="Service"), []),
        (balancer(443, "2001:db8::1"), ["https://[2001:db8::1]"]),
        (balancer(5432, "192.0.2.1"), ["192.0.2.1:5432"]),
        (balancer(443, "192.0.2.1", protocol="UDP"), ["192.0.2.1:443 (UDP)"]),
        (balancer(80), []),
    ],
)
def test_address_is_a_link_only_if_a_browser_can_open_it(publisher, expected):
    [application] = group(deployment(), SERVICE, GATEWAY, publisher)
    assert [address.url or address.text for address in application.addresses] == expected


def test_parts_are_one_application_within_their_namespace():
    parts = [item("apps/v1", "Deployment", "mailer"), deployment(), item("apps/v1", "StatefulSet", "db")]
    parts += [item("batch/v1", "CronJob", "report"), deployment()]
    parts[-1]["metadata"]["namespace"] = "other"
    for each in parts:
        each["metadata"]["labels"] = {"app.kubernetes.io/part-of": "shop"}
    shop, other = group(*parts, SERVICE, ingress("a.example"))
    assert [each.name for each in shop.workloads] == ["web", "mailer", "db", "report"]
    assert (shop.name, shop.ready, shop.wanted, len(shop.addresses), other.addresses) == ("shop", 1, 3, 1, [])
    assert shop.tone != other.tone == "good"


def test_ready_application_has_the_tone_of_its_problem():
    found = Applications(items=group(deployment()), total=1, unread=[])
    problem = Concern(rule="workload", tone="bad", summary="requests fail", about=found.items[0].workloads[0])
    assert [rank_applications(found, problems).items[0].tone for problems in ([problem], [])] == ["bad", "good"]


def test_overview_reads_routes_and_leaves_out_the_system(site, client):
    for each in (GATEWAY, route()):
        spec = {"group": GROUP, "scope": "Namespaced", "names": {"kind": each["kind"], "plural": name_plural(each)}}
        spec["versions"] = [{"name": "v1", "served": True, "storage": True, "subresources": {"status": {}}}]
        client.create({"metadata": {"name": f"{name_plural(each)}.{GROUP}"}, "spec": spec}, kind="customresourcedefinitions")
    system = deployment()
    system["metadata"]["namespace"] = "kube-system"
    put(client, deployment(), system, SERVICE, GATEWAY, route("a.example", sectionName="plain"))
    [web] = await_overview(site.http, C, lambda found: found["applications"])["applications"]["items"]
    assert web["addresses"] == [{"text": "a.example:8080", "url": "http://a.example:8080"}]
