"""Software that is not in the catalogue: from folders, repositories and charts, rendered for this cluster, with patches."""

import json
import subprocess
import threading
from contextlib import ExitStack
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler

import pytest

from sloth.errors import ConfigError, SlothError, UsageError
from sloth.manifests.source_pins import SourcePins
from sloth.operations.addons.actions import list_addons, plan_addons, remove_addon, show_addon
from sloth.operations.addons.upgrade_and_rollback_actions import roll_back, upgrade_addon
from sloth.runtime.load_spec_and_state import load
from tests.kube.addons.test_verbs import up

COVERS = ("sloth/operations/addons/upgrade_and_rollback_actions.py", "sloth/manifests/source_pins.py")

CONFIG = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: shop}\ndata: {text: %s, more: x}\n"


@pytest.fixture
def deploy(world):
    """A folder with a manifest, next to the spec."""
    folder = world.directory / "deploy"
    folder.mkdir()
    (folder / "shop.yaml").write_text(CONFIG % "one")
    return folder


def data(fake_client, namespace="default"):
    return fake_client.get("configmaps", "shop", namespace)["data"]


def test_a_folder_next_to_the_spec(world, deploy, fake_client, monkeypatch, tmp_path):
    world.addons("[{name: shop, path: deploy, namespace: shop}]")
    monkeypatch.chdir(tmp_path)
    up(world)
    assert data(fake_client, "shop")["text"] == "one"
    again = up(world)
    assert again["changed"] == again["changed_addons"] == []
    (deploy / "shop.yaml").write_text(CONFIG % "two")
    assert [(each["addon"], each["action"]) for each in plan_addons(world.options, ()).data["changes"]][-1] == ("shop", "change")
    up(world)
    assert data(fake_client, "shop")["text"] == "two"
    assert {"name": "shop", "installed": "folder"}.items() <= list_addons(world.options).data["addons"][-1].items()
    world.addons("[]")
    remove_addon(world.options, "shop", yes=True)
    assert fake_client.list("configmaps", "shop") == []


def test_it_is_shown_rolled_back_and_upgraded_in_the_spec_only(world, deploy, fake_client):
    world.addons("[{name: shop, path: deploy}]")
    up(world)
    (deploy / "shop.yaml").write_text(CONFIG % "two")
    up(world)
    assert show_addon(world.options, "shop", manifests=False).data["installed"] == "folder"
    assert "sloth addons plan shop" in show_addon(world.options, "shop", manifests=True).text
    roll_back(world.options, "shop", yes=True)
    assert data(fake_client)["text"] == "one"
    with pytest.raises(UsageError) as caught:
        upgrade_addon(world.options, "shop", to="", back=False)
    assert caught.value.code == "addons/version-in-spec"


def test_a_commit_of_a_repository(world, deploy, fake_client):
    def git(*words):
        who = ["-c", "user.name=a", "-c", "user.email=a@example.com"]
        subprocess.run(["git", "-C", str(world.directory), *who, *words], check=True, capture_output=True)

    git("init")
    git("add", "deploy")
    git("commit", "-m", "one")
    git("tag", "v1")
    (deploy / "shop.yaml").write_text(CONFIG % "two")
    git("commit", "-am", "two")
    world.addons(f'[{{name: shop, git: "file://{world.directory}", ref: v1, path: deploy}}]')
    up(world)
    assert data(fake_client)["text"] == "one"
    assert world.state.load().addons == {"shop": "v1"}
    git("tag", "v2")
    world.addons(f'[{{name: shop, git: "file://{world.directory}", ref: v2, path: deploy}}]')
    up(world)
    assert data(fake_client)["text"] == "two"
    assert world.state.load().addons == {"shop": "v2"}


def test_a_chart_that_is_published_again_with_other_content_is_refused(world, fake_client, real_helm, tmp_path):
    chart, lock = tmp_path / "shop", world.directory / "sloth.lock"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.4.2\n")

    def publish(text):
        (chart / "templates/shop.yaml").write_text(CONFIG % text)
        subprocess.run(["helm", "package", chart], cwd=tmp_path, check=True, capture_output=True)

    up(world)
    with HTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server, ExitStack() as stack:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        stack.callback(server.shutdown)
        url = f"http://127.0.0.1:{server.server_port}/shop-1.4.2.tgz"
        world.addons(f"[{{name: shop, chart: '{url}', version: 1.4.2}}]")
        publish("draft")
        plan_addons(world.options, ())  # pins nothing
        for _ in range(2):
            publish("one")
            up(world)
        assert list(json.loads(lock.read_text())["sources"]) == [f"{url} 1.4.2"]
        publish("two")
        with pytest.raises(SlothError) as caught:
            up(world)
    assert caught.value.code == "artifacts/digest-changed"
    assert data(fake_client)["text"] == "one"


def test_only_full_versions_are_pinned_and_no_login(deploy, tmp_path):
    pins = SourcePins(tmp_path / "sloth.lock", write=True)
    for version in ("main", "v3", "1.x", "v2.1.0"):
        pins.check("https://me:token@git.example.com/shop.git", version, deploy)
    assert list(json.loads(pins.path.read_text())["sources"]) == ["https://git.example.com/shop.git v2.1.0"]


def test_patches_change_objects_and_need_one(world, hello, fake_client):
    patch = "{kind: ConfigMap, name: %s, patch: {data: {text: patched, version: null}}}"
    world.addons(f"[{{name: hello, patches: [{patch % 'hello'}]}}]")
    up(world)
    assert fake_client.get("configmaps", "hello", "kube-system")["data"] == {"text": "patched"}
    world.addons(f"[{{name: hello, patches: [{patch % 'other'}]}}]")
    with pytest.raises(ConfigError) as caught:
        up(world)
    assert caught.value.code == "addons/no-patch-target"


@pytest.mark.parametrize(
    "given",
    [
        "{name: shop, path: deploy, chart: a/b}",
        "{name: hello, path: deploy}",
        "{name: shop, git: 'https://git.example.com/a', path: deploy}",
        "{name: shop, chart: 'oci://registry.example.com/a'}",
    ],
)
def test_a_source_must_be_one_and_say_its_version(world, given):
    world.addons(f"[{given}]")
    with pytest.raises(ConfigError) as caught:
        load(world.options)
    assert caught.value.code == "config/addon-source"


def test_one_name_is_one_addon(world, deploy):
    world.addons("[{name: shop, path: deploy}, {name: shop, path: other}]")
    with pytest.raises(ConfigError) as caught:
        load(world.options)
    assert caught.value.code == "config/duplicate"


def test_an_unknown_addon_is_still_one(world):
    world.addons("[shop]")
    with pytest.raises(ConfigError) as caught:
        load(world.options)
    assert "shop" in caught.value.summary
