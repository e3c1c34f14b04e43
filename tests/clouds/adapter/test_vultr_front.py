"""The front between the real engine and a Vultr plugin that fails at every server, as the released one does."""

from __future__ import annotations

import itertools
import json
import os
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from sloth.errors import StateError
from sloth.pulumi import plugins, prepare_plugin_proxy
from sloth.pulumi.read_resources_outside_stacks import PulumiReader
from sloth.runtime.pulumi import build_pulumi_settings
from tests.clouds.adapter import world as worlds
from tests.clouds.adapter.test_drift import mentioned, plan, resources
from tests.clouds.adapter.test_secrecy import leaks
from tests.clouds.adapter.world import failing, until
from tests.clouds.fakes.rules import Item
from tests.clouds.fakes.servicer import Servicer, pb
from tests.clouds.fakes.vultr import INSTANCE, VPC
from tests.clouds.plugins import CLOUDS

KEY = "vultr-key-Hq72mXa"
STORED = Path(__file__).parents[1] / "stored" / "vultr-60eb651f.json"
# What the real plugin adds to a server's inputs (terraform-provider-vultr 2.27.1, resource_vultr_instance.go).
DEFAULTS = {"backups": "disabled", "ddosProtection": False, "isoId": "", "userScheme": "root"}
# Stands for the plugin's program: notes its process and arguments, and prints the fake's port.
PROGRAM = """#!{python}
import os, sys, time
with open({log!r}, "a") as log:
    print(os.getpid(), os.getppid(), os.environ["VULTR_API_KEY"] != "", *sys.argv[1:], file=log)
print({port}, flush=True)
print("more output", flush=True)
time.sleep(600)
"""


@pytest.fixture
def plain_secrets(monkeypatch):
    """Let the engine unwrap secrets for the plugin, as it does for bridged ones (pulumi-terraform-bridge, Configure)."""
    monkeypatch.setattr(Servicer, "Handshake", lambda *_: pb.ProviderHandshakeResponse(accept_secrets=False))
    monkeypatch.setattr(Servicer, "Configure", lambda *_: pb.ConfigureResponse(supportsPreview=True))


def open_stored(elsewhere):
    """Return the cluster that the release has written while VPC 2.0 existed."""
    sample = json.loads(STORED.read_text())
    world = elsewhere(**sample["shape"])
    for resource in sample["stack"]["checkpoint"]["latest"]["resources"]:
        if resource["type"] == INSTANCE:
            resource["inputs"] |= {**DEFAULTS, "__defaults": list(DEFAULTS)}
            resource["outputs"] |= {**DEFAULTS, "__meta": "{}", "backupsSchedule": None, "vpc2Ids": None}
    files = {**sample["files"], "state/.pulumi/stacks/sloth-shop/vultr.json": json.dumps(sample["stack"])}
    for name, text in files.items():
        (world.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (world.folder / name).write_text(text)
    world.record = world.record.with_placements("vultr", sample["placements"])
    world.fake.items = {(item["token"], item["id"]): Item(**item) for item in sample["account"]}
    world.fake._numbers = itertools.count(5_000_001)
    return world


@pytest.mark.usefixtures("plain_secrets")
def test_a_stored_cluster_keeps_its_servers_through_every_change(elsewhere):
    world = open_stored(elsewhere)
    before = {name: item.id for name, item in resources(world).items()}
    hidden = [server[key] for server in world.fake.all(INSTANCE) for key in ("kvm", "defaultPassword")]
    was_plain = [text for text in hidden if any(text in content for content in world.files().values())]
    assert plan(world) == set()
    world.up()
    assert world.calls() == []

    settings = {"backups": "enabled", "enableIpv6": True}
    theirs = world.fake.put(VPC, "database", region="fra", v4Subnet="10.9.0.0", v4SubnetMask=24)
    settings["vpcIds"] = [before["network"], theirs.id]
    world.fake.edit(resources(world)["work-1"], **settings)
    world.labels = {"team": "web"}
    world.up()
    assert mentioned(world) == ["backups of work-1", "enableIpv6 of work-1"]
    assert sorted(world.calls()) == [("Update", name) for name in world.names]
    assert {name: item.id for name, item in resources(world).items()} == before
    assert all("team:web" in server["tags"] for server in world.fake.all(INSTANCE))
    assert {key: resources(world)["work-1"][key] for key in settings} == settings
    assert plan(world) == set()
    assert mentioned(world) == []
    assert leaks(world) == []
    assert [text for text in hidden if any(text in content for content in world.files().values())] == was_plain

    world.work = 1
    world.delete("work-2")
    assert sorted(server.name for server in world.fake.all(INSTANCE)) == world.names


def test_an_update_sends_nothing_that_could_restart_a_server(elsewhere):
    world = open_stored(elsewhere)
    world.fake.edit(resources(world)["work-1"], plan="vc2-4c-8gb", hostname="renamed")
    world.fake.edit(resources(world)["work-2"], vpcIds=[])
    world.labels = {"team": "web"}
    world.up()
    assert [list(request.body) for request in world.fake.api.requests if request.body] == [["tags"]] * 3


def test_a_stored_cluster_is_deleted(elsewhere):
    world = open_stored(elsewhere)
    world.fake.api.lingering = 2
    assert world.down() == []
    assert world.fake.items == {}


def test_without_the_front_no_server_can_be_created(elsewhere, monkeypatch):
    monkeypatch.setattr(worlds, "prepare_plugin_proxy", lambda *_: {})
    assert "VPCs 2.0" in failing(elsewhere("vultr", work=0).up).detail


@pytest.mark.usefixtures("plain_secrets")
def test_a_killed_engine_leaves_no_process_and_no_second_server(elsewhere, tmp_path, monkeypatch):
    world = elsewhere("vultr", work=1)
    log, program = tmp_path / "started", tmp_path / "program"
    port = os.environ["PULUMI_DEBUG_PROVIDERS"].partition(":")[2]
    program.write_text(PROGRAM.format(python=sys.executable, log=str(log), port=port))
    plugins.install_plugin_binary(world.folder / "home", CLOUDS["vultr"].sdk, program)
    monkeypatch.delenv("PULUMI_DEBUG_PROVIDERS")
    monkeypatch.setenv("VULTR_API_KEY", KEY)
    monkeypatch.setenv("PULUMI_IGNORE_AMBIENT_PLUGINS", "true")
    proxy = {"http_proxy": "http://127.0.0.1:1"}  # not for calls between front and plugin
    monkeypatch.setattr(worlds, "prepare_plugin_proxy", lambda *given: prepare_plugin_proxy.prepare_plugin_proxy(*given) | proxy)

    world.on_create = lambda name, made: name == "work-1" and not made and world.kill()
    failing(world.up)
    world.settled()
    world.on_create = lambda name, made: None
    machines = world.up()

    assert sorted(machine.id for machine in machines) == sorted(server.id for server in world.fake.all(INSTANCE))
    assert sorted(server.name for server in world.fake.all(INSTANCE)) == world.names
    assert {request.headers["Authorization"] for request in world.fake.api.requests} == {f"Bearer {KEY}"}
    assert leaks(world) == []
    assert [path for path, text in world.files().items() if KEY in text] == []
    starts = [line.split() for line in log.read_text().splitlines()]
    assert all(words[2] == "True" and words[-1].startswith("127.0.0.1:") for words in starts)  # the key, the engine's address
    until(lambda: not any(is_running(pid) for words in starts for pid in words[:2]))


def is_running(pid):
    with suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


def test_a_plugin_that_does_not_start_is_named(elsewhere, monkeypatch):
    world = elsewhere("vultr", work=0)
    monkeypatch.delenv("PULUMI_DEBUG_PROVIDERS")
    assert failing(world.up).code == "engine/no-plugin"


def test_only_clouds_with_direct_resources_get_a_front(tmp_path):
    assert [name for name, cloud in CLOUDS.items() if prepare_plugin_proxy.prepare_plugin_proxy(cloud, tmp_path)] == ["vultr"]
    assert (
        prepare_plugin_proxy.prepare_plugin_proxy(CLOUDS["vultr"], tmp_path, "aws:1,vultr:2")[prepare_plugin_proxy.ATTACHED]
        == f"aws:1,{prepare_plugin_proxy.BEHIND}:2"
    )


def test_a_front_that_cannot_be_run_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(prepare_plugin_proxy.os, "access", lambda *_: False)
    with pytest.raises(StateError, match="cannot write"):
        prepare_plugin_proxy.prepare_plugin_proxy(CLOUDS["vultr"], tmp_path)


def test_the_engine_of_a_command_has_the_front_and_the_key_of_the_spec(elsewhere, tool, tmp_path, monkeypatch):
    world = elsewhere("vultr", provider={"apiKey": {"env": "SPEC_KEY"}})
    monkeypatch.setenv("SPEC_KEY", KEY)
    monkeypatch.setenv("SLOTH_PULUMI", tool[0])
    server = world.fake.create(INSTANCE, "a", {"region": "fra", "plan": "vc2-4c-8gb", "osId": 2625})
    engine = build_pulumi_settings(CLOUDS["vultr"], world.spec, tmp_path, world.events.append)
    live = PulumiReader(CLOUDS["vultr"], engine).read(INSTANCE, [server.id, "gone"])
    assert {ident: properties["plan"] for ident, properties in live.items()} == {server.id: "vc2-4c-8gb"}
    assert {request.headers["Authorization"] for request in world.fake.api.requests} == {f"Bearer {KEY}"}
