"""Which texts of an entry count as a call of another entry."""

import base64
import json

import pytest

from sloth.applications.build_network_policies import read_caller_namespaces, render_policy, with_callers
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.spec import AddonSpec

COVERS = (
    "sloth/applications/find_cross_namespace_calls.py",
    "sloth/manifests/find_referenced_services.py",
    "sloth/applications/build_network_policies.py",
)
POLICY = render_policy("redis", "shop", {"app": "redis"}, [], value="allowFrom")
URL = "redis://:password@redis.shop:6379"


def app(**values):
    return {"use": "app", "values": {"image": "blog:1", **values}}


def read_calls(folder, **fields):
    return ExternalAddons(folder).read_calls(AddonSpec(name="blog", **{"namespace": "blog", **fields}))


@pytest.mark.parametrize(
    ("text", "is_call"),
    [
        *((text, True) for text in (URL, "redis.shop", "a,REDIS.shop.svc:1", "redis.shop.svc.cluster.local.", "a\nredis.shop")),
        *((text, False) for text in ("redis", "my-redis.shop", "redis.shop-2", "redis.shop.example.com", "www.redis.shop")),
    ],
)
def test_only_the_whole_name_of_a_service_is_a_call(tmp_path, text, is_call):
    assert read_calls(tmp_path, **app(env={"HOST": text})).list_callers(POLICY) == ({"blog"} if is_call else set())


@pytest.mark.parametrize(
    ("fields", "callers"),
    [
        (app(command=["run", f"--cache={URL}"]), {"blog"}),
        (app(jobs={"sync": {"schedule": "0 3 * * *", "command": f"sync {URL}"}}), {"blog"}),
        (app(envFile="blog.env"), {"blog"}),
        (app(files={"/etc/blog.yaml": "values.yaml"}), {"blog"}),
        (app() | {"secrets": {"CACHE": {"file": "url"}}}, {"blog"}),
        ({"chart": "oci://example.com/blog", "values": {"cache": {"url": URL}}, "namespace": ""}, {"default"}),
        ({"chart": "oci://example.com/blog", "values": {"file": "values.yaml"}}, {"blog"}),
        ({"chart": "oci://example.com/blog", "secrets": {"cache": {"file": "url"}}}, {"blog"}),
        ({"path": "secret.json"}, {"reports"}),
        (app(port=80, domain="redis.shop", image="redis.shop/blog:1"), set()),
        (app(env={"CACHE": URL}) | {"namespace": "shop"}, set()),
    ],
)
def test_every_part_of_an_entry_can_show_a_call(tmp_path, fields, callers):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a", "namespace": "reports"}}
    secret["data"] = {"url": base64.b64encode(URL.encode()).decode()}
    for name, text in {"blog.env": f"A={URL}", "values.yaml": f"a: {URL}", "url": URL, "secret.json": json.dumps(secret)}.items():
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o600)
    calls = read_calls(tmp_path, **fields)
    assert (calls.list_callers(POLICY), calls.unknown) == (callers, set()) and "redis" not in repr(calls)


@pytest.mark.parametrize(
    "fields", [app(envFile="absent.env"), app() | {"secrets": {"A": {"file": "absent"}}}, {"path": "absent"}]
)
def test_what_cannot_be_read_is_unknown_and_allows_nothing(tmp_path, fields):
    calls = read_calls(tmp_path, **fields)
    assert (calls.list_callers(POLICY), calls.unknown) == (set(), {"blog"})


def test_a_policy_without_callers_has_no_empty_rule():
    opened = with_callers(POLICY, {"wiki", "blog"})
    assert read_caller_namespaces(opened) == {"blog", "wiki"} and with_callers(opened, set()) == POLICY
