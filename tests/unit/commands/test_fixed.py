"""What a cluster was founded with and keeps: a spec that asks for something else is refused before anything is touched."""

from dataclasses import replace

import pytest

from sloth import registry
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.cluster.plan_action import show_plan
from sloth.errors import ConfigError, SlothError
from sloth.model.saved_cluster_state import Record
from sloth.phases.kubernetes.immutable_fields import list_setting_change_warnings
from tests.unit.commands.world import World

COVERS = ("sloth/phases/kubernetes/immutable_fields.py",)

FIXED = {
    "spec.kubernetes.encryption.enabled": ("kubernetes: {encryption: {enabled: false}}", "true"),
    "spec.network.services": ("network: {services: 10.44.0.0/16}", "10.43.0.0/16"),
    "spec.network.dnsDomain": ("network: {dnsDomain: shop.local}", "cluster.local"),
}


@pytest.fixture
def world(tmp_path, monkeypatch):
    return World(tmp_path).install(monkeypatch)


def ask_for(world, line):
    world.write()
    spec = world.directory / "sloth.yaml"
    spec.write_text(spec.read_text().replace("spec:\n", f"spec:\n  {line}\n"))


@pytest.mark.parametrize("field", FIXED)
def test_a_running_cluster_keeps_it(world, field):
    bring_up(world.options, yes=True)
    then = world.snapshot()
    line, before = FIXED[field]
    ask_for(world, line)
    for verb in (lambda: show_plan(world.options), lambda: bring_up(world.options, yes=True)):
        with pytest.raises(ConfigError) as caught:
            verb()
        assert caught.value.code == "plan/field-fixed" and caught.value.where == field
        assert caught.value.hint.endswith(f"back to {before}")
    assert world.snapshot() == then
    world.write()
    assert bring_up(world.options, yes=True).data["changed"] == [], "what the hint says helps"


@pytest.mark.parametrize("field", FIXED)
def test_so_does_one_whose_first_run_was_cut_off_after_it_was_founded(world, field, monkeypatch):
    monkeypatch.setattr(
        "sloth.phases.kubernetes.join_workers.Workers.run", lambda *_: (_ for _ in ()).throw(SlothError("run/x", "off", hint="x"))
    )
    with pytest.raises(SlothError):
        bring_up(world.options, yes=True)
    monkeypatch.undo()
    world.install(monkeypatch)
    assert world.state.load().founded
    ask_for(world, FIXED[field][0])
    with pytest.raises(ConfigError) as caught:
        bring_up(world.options, yes=True)
    assert caught.value.code == "plan/field-fixed"


def test_before_it_is_founded_everything_may_be_changed(world):
    for line, _ in FIXED.values():
        ask_for(world, line)
        show_plan(world.options)


def test_a_cluster_that_goes_may_ask_for_anything(world):
    bring_up(world.options, yes=True)
    ask_for(world, FIXED["spec.network.services"][0])
    take_down(world.options, yes=True)
    assert world.living() == {}


def test_what_a_changed_field_does_to_a_running_cluster_is_said():
    rke2 = registry.distribution("rke2")
    before, after = ({"spec": {"kubernetes": {"hardening": word}}} for word in ("default", "cis"))
    founded = Record(cluster="demo", document=before).with_node("cp-1", joined=True)
    (text,) = list_setting_change_warnings(founded, after, rke2)
    assert "hardening changes to cis" in text and "restricted" in text
    assert (
        list_setting_change_warnings(founded, before, rke2)
        == list_setting_change_warnings(replace(founded, document=after), before, rke2)
        == []
    )
    assert list_setting_change_warnings(Record(cluster="demo", document=before), after, rke2) == [], "a new cluster has no pods"
