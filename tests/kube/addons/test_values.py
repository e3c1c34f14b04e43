"""Values, secrets and upstream files in an addon's objects."""

import base64
import json
from dataclasses import replace

import pytest
import yaml

from sloth.addon_manager import definition
from sloth.addon_manager.render_manifest_templates import CONFIG, with_config_digests
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.artifacts.download_or_build_all import ensure_artifacts
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.errors import ConfigError, CredentialsError
from sloth.kube.convert_secret_string_data import fold_string_data
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.operations.addons.actions import show_addon
from sloth.runtime.load_spec_and_state import load
from tests.kube.addons.test_verbs import up

SECRET = """
apiVersion: v1
kind: Secret
metadata: {name: hello, namespace: kube-system, annotations: {sloth.dev/if: "${values.token}"}}
stringData: {token: "${values.token}", cluster: "${cluster.name}"}
"""
TOKEN = "correct-horse-battery"


@pytest.fixture
def secretive(hello):
    """The addon takes a token."""
    given = (hello / "addon.yaml").read_text()
    (hello / "addon.yaml").write_text(f"{given}    token: {{description: The token., secret: true}}\n")
    (hello / "manifests" / "secret.yaml").write_text(SECRET)
    definition.load_addon.cache_clear()


def test_a_secret_comes_by_reference_and_reaches_the_cluster_only(world, secretive, fake_client, monkeypatch, capsys):
    world.addons("[{name: hello, values: {token: {env: HELLO_TOKEN}}}]")
    monkeypatch.setenv("HELLO_TOKEN", TOKEN)
    assert "***" in show_addon(world.options, "hello", manifests=True).text
    up(world)
    stored = fake_client.get("secrets", "hello", "kube-system")
    assert TOKEN in json.dumps(stored) or "Y29ycmVjdC1ob3JzZS1iYXR0ZXJ5" in json.dumps(stored)
    assert world.state.load().document["spec"]["addons"][0]["values"] == {"token": {"env": "HELLO_TOKEN"}}
    assert TOKEN not in "".join(capsys.readouterr())
    assert TOKEN not in show_addon(world.options, "hello", manifests=True).text
    monkeypatch.delenv("HELLO_TOKEN")
    with pytest.raises(CredentialsError):
        up(world)


def test_an_environment_keeps_the_key_that_it_has_inherited(world, secretive, fake_client, monkeypatch):
    world.addons("[{name: hello, values: {token: {env: HELLO_TOKEN}}}]")
    monkeypatch.setenv("HELLO_TOKEN", TOKEN)
    up(world)
    world.spec.write_text(world.spec.read_text().replace("name: demo", "name: live", 1))
    overlay = world.spec.with_name("test.yaml")
    overlay.write_text("metadata: {name: demo}")
    monkeypatch.setenv("HELLO_TOKEN", "the-next-live-token")
    for expected in (TOKEN, "a-token-of-its-own"):
        bring_up(replace(world.options, files=(world.spec, overlay)), yes=True)
        stored = fold_string_data(fake_client.get("secrets", "hello", "kube-system"))["data"].values()
        assert {base64.b64decode(value).decode() for value in stored} == {expected, "demo"}
        monkeypatch.setenv("DEMO_HELLO_TOKEN", "a-token-of-its-own")


def test_a_secret_in_the_spec_is_refused(world, secretive):
    world.addons(f"[{{name: hello, values: {{token: {TOKEN}}}}}]")
    with pytest.raises(ConfigError) as caught:
        load(world.options)
    assert caught.value.code == "config/secret-literal"
    assert TOKEN not in str(caught.value)


def test_without_its_secret_an_object_can_be_left_out(world, secretive, fake_client):
    world.addons("[hello]")
    up(world)
    assert fake_client.list("secrets", "kube-system") == []


def pods(text, key=""):
    template = {"spec": {"containers": [{"name": "a", "envFrom": [{"configMapRef": {"name": "settings"}}]}]}}
    objects = [
        {"kind": "ConfigMap", "metadata": {"name": "settings"}, "data": {"text": text}},
        {"kind": "Deployment", "metadata": {"name": "a"}, "spec": {"template": template}},
        {"kind": "Deployment", "metadata": {"name": "b"}, "spec": {"template": {"spec": {"containers": []}}}},
    ]
    return with_config_digests(objects, key)


def test_pods_restart_when_what_they_read_changes():
    def digest(found):
        return found[1]["spec"]["template"]["metadata"]["annotations"][CONFIG]

    assert digest(pods("a")) == digest(pods("a"))
    assert len({digest(pods("a")), digest(pods("b")), digest(pods("a", key="other"))}) == 3
    assert "metadata" not in pods("a")[2]["spec"]["template"]


def with_files(world, hello, *files):
    given = yaml.safe_load((hello / "addon.yaml").read_text())
    (hello / "addon.yaml").write_text(yaml.safe_dump({**given, "files": list(files)}))
    definition.load_addon.cache_clear()
    world.addons("[hello]")
    (made,) = chosen(load(world.options).spec, "v1.36.3")
    return made


@pytest.mark.parametrize("source", ["auto", "upstream", "build"])
def test_file_of_a_go_module_asks_for_a_url(world, hello, tmp_path, source):
    made = with_files(world, hello, {"name": "kinds", "source": "x", "module": "example.com/kinds", "member": "crds"})
    with pytest.raises(ConfigError, match=r"kinds v1\.2\.0 has no `url` in its addon\.yaml") as caught:
        ensure_artifacts(made.needs(), source=source, cache=tmp_path / "empty", source_dirs=tmp_path, emit=print)
    assert "example.com/kinds" in caught.value.detail
    assert show_addon(world.options, "hello", manifests=False).data["files"] == ["kinds v1.2.0"]


def test_chart_replaces_an_object_of_an_earlier_file(world, hello, tmp_path):
    made = with_files(world, hello, *({"name": name, "url": f"https://example.com/{name}"} for name in ("kinds", "chart")))
    kind = {"kind": "CustomResourceDefinition", "metadata": {"name": "a"}}
    (tmp_path / "kinds").write_text(json.dumps([kind]))
    (tmp_path / "chart").write_text(json.dumps({"Chart.yaml": ""}))
    files = tuple(Artifact(name=name, version="", kind="file", sha256="", size=1, file=name) for name in ("kinds", "chart"))
    found = made.objects(Delivery(files=files, store=str(tmp_path)), chart=lambda _: [{**kind, "spec": "of the chart"}])
    assert [each.get("spec") for each in found if each["kind"] == kind["kind"]] == ["of the chart"]


def test_chart_values_can_switch_on_an_unlisted_image(world, hello, tmp_path):
    made = with_files(world, hello, {"name": "chart", "url": "https://example.com/hello.tgz"})
    (tmp_path / "chart").write_text(json.dumps({"Chart.yaml": ""}))
    stored = Artifact(name="chart", version="", kind="file", sha256="", size=1, file="chart")
    listed = Artifact(name="web", version="", kind="image", sha256="", size=1, file="", ref="example.com/web:2")
    delivery = Delivery(artifacts=(listed,), files=(stored,), store=str(tmp_path))
    containers = [{"image": "example.com/web:1"}, {"image": "example.com/db:1"}]
    pod = {"kind": "Pod", "metadata": {"name": "a"}, "spec": {"containers": containers}}
    with pytest.raises(ConfigError, match="does not list"):
        made.objects(delivery, chart=lambda _: [pod])
    made = replace(made, spec=replace(made.spec, values={"chart": {"db": {"enabled": True}}}))
    first, *_ = made.objects(delivery, chart=lambda _: [pod])
    assert [each["image"] for each in first["spec"]["containers"]] == ["example.com/web:2", "example.com/db:1"]


def test_objects_of_upstreams_files_belong_to_the_addon(world, hello, tmp_path):
    made = with_files(world, hello, {"name": "kinds", "url": {"v1.2.0": "https://example.com/kinds-7.yaml"}})
    (need,) = made.needs()
    assert (need.kind, need.url, need.version, need.roles) == ("file", "https://example.com/kinds-7.yaml", "v1.2.0", ())
    (tmp_path / "kinds.json").write_text(json.dumps([{"kind": "CustomResourceDefinition", "metadata": {"name": "a"}}]))
    stored = Artifact(name="kinds", version="v1.2.0", kind="file", sha256="", size=1, file="kinds.json")
    first, *_ = made.objects(Delivery(files=(stored,), store=str(tmp_path)))
    assert first["metadata"] == {
        "name": "a", "labels": {"app.kubernetes.io/managed-by": "sloth", "sloth.dev/addon": "hello"},
    }  # fmt: skip
    assert made.objects(Delivery())[0]["kind"] == "ConfigMap"
