"""`plan`, `up` and `down` on toy machines, with a real DNS server."""

import json
import sys
from dataclasses import replace

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.cluster.plan_action import show_plan
from sloth.config.rules import cloud_access_and_dns_checks
from sloth.dns.publish_api_records import OctoDns
from sloth.errors import SlothError
from sloth.model.api_dns_record_types import NamePlan
from sloth.operations.backup.action_restore import restore_backup
from tests.dns.servers import KEY, ZONE, free_port
from tests.unit.commands.restore_flow import standing
from tests.unit.commands.world import World

HOST = f"api.{ZONE}"
with_bind = pytest.mark.parametrize("service", ["bind"], indirect=True)


@pytest.fixture
def world(tmp_path, monkeypatch, service):
    monkeypatch.setattr(
        cloud_access_and_dns_checks, "_can_be_public", lambda *_: True
    )  # the toy's provider has the name of local containers
    found = World(tmp_path).install(monkeypatch)
    write(found, service)
    return found


def write(world, service=None, host=HOST, **options):
    world.write(workers=0)
    add_name(world, service, host, **options)


def add_name(world, service, host=HOST, **options):
    lines = f"  kubernetes: {{api: {{hostname: {host}}}}}\n"
    if service:
        dns = {"provider": service.provider, "zone": ZONE, "options": service.options | options}
        lines += f"  network: {{dns: {json.dumps(dns)}}}\n"
    world.spec.write_text(world.spec.read_text() + lines)


def planned(world):
    return [each["title"] for each in show_plan(world.options).data["steps"] if "DNS" in each["title"]]


def read_all(world):
    return "".join(path.read_text(errors="replace") for path in (world.directory / "data").rglob("*") if path.is_file())


def test_the_name_is_planned_published_and_deleted_without_the_spec(world, service, capsys):
    assert planned(world) == [f"DNS record {HOST} -> the new address"] and service.ask("_sloth.api", "TXT") == []
    bring_up(world.options, yes=True)
    assert service.ask("api", "A") == [machine.address for machine in world.machines.survey()]
    assert planned(world) == [] and bring_up(world.options, yes=True).data["changed"] == []
    assert KEY not in f"{read_all(world)}{world.state.load()}{capsys.readouterr()}"
    world.spec.unlink()
    data = take_down(replace(world.options, files=(), cluster="demo"), yes=True).data
    assert f"DNS record {HOST} ({service.provider})" in data["deleted"]
    assert (service.ask("api", "A"), service.ask("_sloth.api", "TXT"), service.ask("www", "A")) == ([], [], ["192.0.2.80"])


@with_bind
def test_up_names_the_record_that_it_has_deleted(world, service):
    bring_up(world.options, yes=True)
    assert "nothing to change" in bring_up(world.options, yes=True).text
    write(world)
    done = bring_up(world.options, yes=True)
    assert service.ask("api", "A") == []
    assert done.data["changed_names"] == [HOST] and f"changed: DNS record {HOST}" in done.text


@with_bind
def test_a_record_that_somebody_changed_is_planned_and_restored(world, service):
    bring_up(world.options, yes=True)
    (address,) = service.ask("api", "A")
    moved = NamePlan(cluster="demo", host=HOST, zone=ZONE, targets=("192.0.2.250",), cluster_id=world.state.load().cluster_id)
    OctoDns(service.provider, service.options).publish(moved, None)
    assert planned(world) == [f"DNS record {HOST} -> {address}"]
    bring_up(world.options, yes=True)
    assert service.ask("api", "A") == [address]


@with_bind
def test_names_that_leave_the_spec_are_planned_and_deleted(world, service):
    bring_up(world.options, yes=True)
    write(world, service, host=f"new.{ZONE}")
    assert planned(world) == [f"DNS record new.{ZONE} -> {service.ask('api', 'A')[0]}", f"delete DNS record {HOST}"]
    bring_up(world.options, yes=True)
    write(world, host=f"new.{ZONE}")
    assert planned(world) == [f"delete DNS record new.{ZONE}"]
    bring_up(world.options, yes=True)
    assert (service.ask("api", "A"), service.ask("new", "A")) == ([], [])


@with_bind
def test_a_server_that_is_down_stops_up_only_while_the_name_is_not_published(world, service):
    write(world, service, port=free_port())
    for _ in range(2):
        with pytest.raises(SlothError) as caught:
            bring_up(world.options, yes=True)
        assert caught.value.code == "dns/provider-failed"
    write(world, service)
    bring_up(world.options, yes=True)
    write(world, service, port=free_port())
    bring_up(world.options, yes=True)
    assert "so it was not compared" in read_all(world)


@with_bind
def test_down_can_leave_a_name_behind_and_says_so(world, service, monkeypatch):
    bring_up(world.options, yes=True)
    monkeypatch.delenv("DNS_KEY")
    with pytest.raises(SlothError) as caught:
        take_down(world.options, yes=True)
    assert caught.value.hint.endswith("delete spec.network.dns") and not world.machines.survey()
    write(world)
    assert take_down(world.options, yes=True).data["left"] == [f"DNS record {HOST} (rfc2136)"]
    assert not world.machines.survey()


@with_bind
def test_a_missing_extra_stops_up_before_any_machine_exists(world, monkeypatch):
    monkeypatch.setitem(sys.modules, "octodns_bind", None)
    with pytest.raises(SlothError) as caught:
        bring_up(world.options, yes=True)
    assert caught.value.code == "dns/not-installed" and "install" in caught.value.hint
    assert "octodns-bind" in caught.value.hint or "`rfc2136`" in caught.value.hint  # as the installation's metadata knows it
    assert not world.machines.survey()


@with_bind
def test_a_restore_after_down_publishes_the_name_with_the_new_id(tmp_path, monkeypatch, service):
    monkeypatch.setattr(cloud_access_and_dns_checks, "_can_be_public", lambda *_: True)
    world = standing(tmp_path, monkeypatch)
    old_id = world.state.load().cluster_id
    take_down(world.options, yes=True)
    add_name(world, service)
    restore_backup(world.options, "", survivor="", yes=True)
    assert set(service.ask("api", "A")) == {machine.address for machine in world.machines.survey() if "cp-" in machine.name}
    (mark,) = service.ask("_sloth.api", "TXT")
    assert mark.strip('"').rpartition("/")[2] == world.state.load().cluster_id != old_id
