"""Commands on a computer that cannot ask the provider."""

from dataclasses import replace

import pytest

from sloth import registry
from sloth.clouds import detect_own_public_ip
from sloth.clouds.resolve_firewall_sources import with_auto_cidr
from sloth.errors import CredentialsError
from sloth.model.node import Machine, Profile
from sloth.model.serialize_machine import dump_machine, parse_machine
from sloth.registry import provider
from sloth.runtime import create_provider_adapter
from sloth.testing import FakeMachines

COVERS = (
    "sloth/runtime/machines_from_state.py",
    "sloth/runtime/create_provider_adapter.py",
    "sloth/runtime/allow_own_ip_in_firewall.py",
    "sloth/model/serialize_machine.py",
    "sloth/cluster/change/pre_change_safety_review.py",
)

SPEC = """apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  providers:
    CLOUD: {size: SIZE, location: LOCATION}
  pools:
    - {name: cp, role: control-plane, provider: CLOUD}
    - {name: work, role: worker, provider: CLOUD, count: 1}
"""
UNASKED = "was not queried, so its machines are as last recorded"


def found_at(cloud, world, sloth, monkeypatch):
    """Create the cluster with toys in place of the engine; then be a computer without the engine, at another address."""
    example = provider(cloud).example
    world.spec.write_text(SPEC.replace("CLOUD", cloud).replace("SIZE", example["size"]).replace("LOCATION", example["location"]))
    world.machines.preflight = lambda new, *_: {name: {"size": example["size"], "location": example["location"]} for name in new}
    monkeypatch.setattr(registry, "provider", provider)
    monkeypatch.setattr(detect_own_public_ip, "public_address", lambda: "198.51.100.8/32")
    with monkeypatch.context() as equipped:
        equipped.setattr(create_provider_adapter, "cloud_machines", lambda *_, **__: world.machines)
        done = sloth("up", "-y")
        assert done.exit_code == 0, done.output
        world.state.save(with_auto_cidr(world.state.load(), cloud, "198.51.100.7/32"))
    monkeypatch.setenv("PATH", "")


def test_only_commands_that_leave_the_cloud_alone_work_without_it(world, sloth, envelope, monkeypatch):
    found_at("hcloud", world, sloth, monkeypatch)
    sloth("up", "-y")  # it gives the nodes the fixture's last save
    before, text = world.state.load(), world.spec.read_text()
    for words in (["status"], ["nodes", "list"], ["plan"], ["up", "-y"]):
        done = sloth(*words)
        assert (done.exit_code, " ".join(done.output.split()).count(UNASKED)) == (0, 1), done.output
    edits = (text.replace("count: 1", "count: 2"), text.replace("count: 1", "count: 0"), text + "  access: {api: []}\n")
    cases = [(each, words) for each in edits for words in (["plan"], ["up", "-y"])]
    for spec, words in [*cases, (text, ["down", "-y"]), (text, ["nodes", "replace", "work-1", "-y"])]:
        world.spec.write_text(spec)
        assert [error["code"] for error in envelope(*words)[1]["errors"]] == ["engine/no-cli"], (spec, words)
        assert world.state.load() == before, (spec, words)
    world.state.save(before.with_node("work-1", machine={}))
    assert envelope("status")[1]["errors"][0]["code"] == "engine/no-cli", "else the node would seem to be gone"


@pytest.mark.parametrize(("code", "exit_code"), [("cloud/no-credentials", 0), ("cloud/credentials", 11)])
def test_a_plugin_that_finds_no_login_counts_as_missing_but_a_rejected_one_fails(world, sloth, monkeypatch, code, exit_code):
    class Refusing(FakeMachines):
        def survey(self):
            raise CredentialsError(code, "no way in", hint="log in")

    found_at("aws", world, sloth, monkeypatch)
    monkeypatch.setattr(type(provider("aws")), "name_login", lambda *_: create_provider_adapter.DEFAULT_LOGIN)
    monkeypatch.setattr(create_provider_adapter, "cloud_machines", lambda *_, **__: Refusing())
    assert sloth("nodes", "list").exit_code == exit_code


def test_a_node_does_not_ask_the_local_provider_and_an_idle_up_saves_nothing(world, sloth, monkeypatch):
    sloth("up", "-y")
    before = world.state.load()
    sloth("up", "-y")
    monkeypatch.setattr(registry.provider("local"), "machines", lambda *_: pytest.fail("a node has no Docker"))
    for words in (["status"], ["up", "-y"]):
        done = sloth(*words, env={"SLOTH_NODE": "cp-1"})
        assert done.exit_code == 0, done.output
    assert world.state.load() == before


def test_a_machine_comes_back_without_what_differs_between_runs():
    profile = Profile(kubelet={"a": {"b": False}}, ignore_preflight=("Swap",), shared_kernel=True)
    jump = Machine(name="cp-1", id="1", address="192.0.2.1", user="ubuntu", port=2222)
    machine = Machine(name="work-1", id="2", address="", jump=jump, profile=profile, sans=("a",), labels={"zone": "b"})
    fresh = replace(machine, host_key="ssh-ed25519 AAAA", running=False, profile=replace(profile, baked=True))
    assert parse_machine(dump_machine(fresh)) == machine
