"""Lists of one name are merged by other keys in other places: the fake knows each place, as a real API server does.

The keys: Kubernetes' OpenAPI document, `x-kubernetes-list-map-keys`.
"""

import gzip
import json

import pytest

from sloth.kube import ApiError
from sloth.kube.merge_schema import build_custom_merge_schema, get_builtin_merge_schema
from tests.kube.test_contract import deployment
from tests.merging import TARGET, packed

UDP, TCP = {"name": "udp", "port": 53, "protocol": "UDP"}, {"name": "tcp", "port": 53, "protocol": "TCP"}
ANY = {"matchLabels": {"app": "web"}}


def service(*ports):
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "dns"}, "spec": {"ports": [dict(each) for each in ports]}}


def pod(**spec):
    item = deployment("web")
    item["spec"]["template"]["spec"] |= spec
    return item


def spread(when):
    return {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": when, "labelSelector": ANY}


# What one manager applies, what another one does, and what is left when the first takes it back: the place in the object.
CASES = {
    "ports of a service": (
        service(UDP), service(TCP), ("spec", "ports"), "name", ["tcp"],
    ),
    "spread constraints": (
        pod(topologySpreadConstraints=[spread("DoNotSchedule")]), pod(topologySpreadConstraints=[spread("ScheduleAnyway")]),
        ("spec", "template", "spec", "topologySpreadConstraints"), "whenUnsatisfiable", ["ScheduleAnyway"],
    ),
    "aliases of hosts": (
        pod(hostAliases=[{"ip": "10.0.0.1", "hostnames": ["a"]}]), pod(hostAliases=[{"ip": "10.0.0.2", "hostnames": ["b"]}]),
        ("spec", "template", "spec", "hostAliases"), "ip", ["10.0.0.2"],
    ),
}  # fmt: skip


@pytest.mark.parametrize("case", CASES)
def test_two_managers_share_a_list(client, space, case):
    one, two, place, key, left = CASES[case]

    def there():
        found = client.get(one["kind"], one["metadata"]["name"], space)
        for step in place:
            found = found[step]
        return sorted(each[key] for each in found)

    client.apply(one, space, manager="first")
    client.apply(two, space, manager="second")
    assert len(there()) == 2
    client.apply({**two, "spec": {}} if two["kind"] == "Service" else deployment("web"), space, manager="first")
    assert there() == left


def test_a_list_without_keys_is_one_value(client, space):
    client.apply(pod(tolerations=[{"key": "a", "operator": "Exists"}]), space, manager="first")
    with pytest.raises(ApiError) as caught:
        client.apply(pod(tolerations=[{"key": "b", "operator": "Exists"}]), space, manager="second")
    assert [cause.field for cause in caught.value.causes] == [".spec.template.spec.tolerations"]


def test_strategic_patches_know_the_place_too(client, space):
    client.create(service(TCP), space)
    client.patch(
        "svc", "dns", {"spec": {"ports": [{"port": 53, "name": "new"}, {"port": 80, "name": "web"}]}}, space, how="strategic"
    )
    ports = client.get("svc", "dns", space)["spec"]["ports"]
    assert sorted((each["port"], each["name"]) for each in ports) == [(53, "new"), (80, "web")]


def test_two_ports_of_one_number(client, space):
    client.apply(service(UDP, TCP), space)
    assert sorted(each["protocol"] for each in client.get("svc", "dns", space)["spec"]["ports"]) == ["TCP", "UDP"]


def test_keys_are_those_of_the_place():
    assert get_builtin_merge_schema("v1", "Service").field("spec").field("ports").keys == ("port", "protocol")
    container = (
        get_builtin_merge_schema("apps/v1", "Deployment").field("spec").field("template").field("spec").field("containers").item
    )
    assert container.field("ports").keys == ("containerPort", "protocol")
    assert container.field("ports").key({"containerPort": 80}) == 'k:{"containerPort":80,"protocol":"TCP"}'
    assert (container.field("ports").merge_key, container.field("args").keys) == ("containerPort", ())
    assert get_builtin_merge_schema("v1", "ServiceAccount").field("secrets").merge_key == "name"
    assert not get_builtin_merge_schema("no/v1", "Such").field("spec").keys


def test_a_custom_kind_says_it_itself():
    parts = {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["id"], "items": {"type": "object"}}
    shape = build_custom_merge_schema({"properties": {"spec": {"properties": {"parts": parts}}}})
    assert shape.field("spec").field("parts").keys == ("id",)
    assert shape.field("metadata").field("finalizers").is_set


def test_what_is_packed_is_what_the_document_says_of_merging():
    ref = {"$ref": "#/definitions/inner"}
    words = {"type": "array", "x-kubernetes-list-type": "set"}
    outer = {"group": "", "version": "v1", "kind": "Outer"}
    found = packed(
        "v1",
        {
            "definitions": {
                "inner": {"description": "text", "properties": {"l": words, "n": {"type": "string"}}},
                "plain": {"properties": {"n": {"type": "string"}}},
                "outer": {
                    "properties": {"a": ref, "b": {"$ref": "#/definitions/plain"}},
                    "x-kubernetes-group-version-kind": [{"group": "", "version": "v1", "kind": "Outer"}],
                },
            },
            "paths": {
                "/api/v1/namespaces/{namespace}/outers": {"delete": {}, "post": {"x-kubernetes-group-version-kind": outer}},
                "/apis/a.b/v1beta1/outers": {"delete": {}, "post": {}},
                "/apis/a.b/v1/reviews": {"post": {}},
            },
        },
    )
    assert json.loads(gzip.decompress(found)) == {
        "version": "v1",
        "resources": [["", "v1", "outers", "Outer", True]],
        "kinds": {"v1/Outer": "outer"},
        "types": {
            "inner": {"properties": {"l": {"x-kubernetes-list-type": "set"}}},
            "outer": {"properties": {"a": {"$ref": "inner"}}},
        },
    }
    assert json.loads(gzip.decompress(TARGET.read_bytes()))["version"].startswith("v1.")


def test_every_kind_that_servers_have_is_taken(fake_client):
    """Of install pages: classes, webhooks, API services, autoscalers."""
    for kind in ("v1/HorizontalPodAutoscaler", "v2/HorizontalPodAutoscaler"):
        fake_client.apply({"apiVersion": f"autoscaling/{kind[:2]}", "kind": kind[3:], "metadata": {"name": kind[:2]}, "spec": {}})
    kinds = {each.kind for each in fake_client.resources()}
    assert kinds >= {"PriorityClass", "IngressClass", "ValidatingWebhookConfiguration", "APIService", "RuntimeClass", "CSIDriver"}


def test_an_item_that_is_there_twice_is_refused(client, space):
    with pytest.raises(ApiError) as caught:
        client.apply(service(TCP, {**TCP, "name": "again"}), space)
    assert 'duplicate entries for key [port=53,protocol="TCP"]' in caught.value.detail
