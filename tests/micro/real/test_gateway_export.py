"""Exported objects, judged by a real API server with upstream's definitions and their rules."""

from contextlib import suppress

import pytest
import yaml

from sloth.errors import SlothError
from sloth.kube import Client
from sloth.micro.gateway.export_as_gateway_api import export_objects
from sloth.micro.gateway.pod_arguments_and_mounts import with_mounted_secrets
from sloth.micro.gateway.resolve_route_conflicts import Claimant, decide_claims
from sloth.micro.gateway.settings import read_settings
from tests.micro.envoy import JWT, route, until
from tests.micro.real.test_pilot import kube  # noqa: F401
from tests.release_files import FOLDER, RAW

GATEWAY_API = "kubernetes-sigs/gateway-api/v1.5.1/config/crd/standard/gateway.networking.k8s.io_{}.yaml"
ENVOY_GATEWAY = "envoyproxy/gateway/v1.9.0/charts/gateway-helm/charts/crds/crds/generated/gateway.envoyproxy.io_{}.yaml"
SETTINGS = {
    "cors": {"origins": ["https://app.example"]},
    "tls": {"secret": "edge", "client_ca_secret": "clients", "require_client_cert": True},
    "middleware": {"tag": {"request_headers": {"x-tag": "5%"}, "remove_response_headers": ["server"], "max_body": "1kB"}},
    "trusted_proxies": 1,
    "hosts": {"default": ["staging.example"]},
}
ROUTES = (
    route("GET /users/{id}", roles=["admin"], limit="10/s", cache="30s", timeout="1500ms"),
    route("GET /users/secret", internal=True),
    route("POST /a+b/é", auth="mtls", middleware=["tag"], retries=0, timeout="1d"),
    route("PUT /{rest:path}", limit="5/d"),
    route("GET /feed", websocket=True, auth="jwt"),
    route("GET /news", auth="optional", login={"prefix": "Token"}, limit="5/m", limit_by="address"),
)


@pytest.mark.parametrize(
    ("source", "plurals"),
    [
        (GATEWAY_API, ["gatewayclasses", "gateways", "httproutes"]),
        (ENVOY_GATEWAY, ["securitypolicies", "backendtrafficpolicies", "clienttrafficpolicies", "httproutefilters"]),
    ],
    ids=["gateway-api", "envoy-gateway"],
)
def test_the_api_server_accepts_every_object_and_prunes_no_field(request, source, plurals):
    names = [source.format(each) for each in plurals]
    if absent := [name for name in names if not (FOLDER / name).is_file()]:
        pytest.skip(f"{RAW}{absent[0]} is not in {FOLDER}")
    definitions = [yaml.load((FOLDER / name).read_bytes(), yaml.CSafeLoader) for name in names]
    kinds, objects = {each["spec"]["names"]["kind"] for each in definitions}, []
    for name, jwks in (("inline", JWT["jwks"]), ("remote", "https://login.example/keys")):
        settings = with_mounted_secrets(read_settings(SETTINGS | {"jwt": JWT | {"jwks": jwks}}))
        staging = Claimant(name=f"{name}-staging", namespace="default", routes=ROUTES, prefix="/v1.0")
        table = decide_claims([Claimant(name=name, routes=ROUTES), staging], settings)
        assert not table.refused
        objects += [
            each for each in export_objects(table, settings, "default")[0] if each["kind"] in kinds and each not in objects
        ]
    assert {each["kind"] for each in objects} == kinds
    connection = request.getfixturevalue("kube").connection
    with Client(connection) as client:
        for definition in definitions:
            client.create(definition)
    until(lambda: all(is_served(connection, each["metadata"]["name"]) for each in definitions))
    with Client(connection) as client:
        for each in objects:
            assert_contains(client.create(each)["spec"], each["spec"])


def assert_contains(stored, sent):
    if isinstance(sent, dict):
        for name, value in sent.items():
            assert_contains(stored[name], value)
    elif isinstance(sent, list):
        for pair in zip(stored, sent, strict=True):
            assert_contains(*pair)
    else:
        assert stored == sent


def is_served(connection, kind):
    with Client(connection) as client, suppress(SlothError):
        return client.list(kind, "*") is not None
    return False
