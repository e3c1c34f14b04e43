"""A site with a database and uploads on three servers loses no acknowledged write, whatever happens to one of them."""

import time

import pytest

from tests.realistic_lab.three_servers import HOSTS, three_servers

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs


@pytest.fixture(scope="module")
def site():
    with three_servers() as made:
        made.publish(replicas=1)
        with made.visit():
            made.await_writes()
            yield made


def test_running_database_gets_replicas(site):
    site.write_spec(replicas=3)
    assert "is down while its data is copied" in site.laptop.type("sloth up --yes")
    site.await_writes()
    assert site.list_lost() == []
    assert "is down if" not in site.laptop.type("sloth status", code=None)
    site.laptop.type("sloth app grant git --user ci >ci.yaml")


@pytest.mark.parametrize("host", HOSTS)
def test_host_loses_power_and_returns(site, host):
    print(f"{site.measure_power_cut(host):.0f} s without writes")
    assert site.list_lost() == []


def test_maintenance_window_reboots_the_servers_in_turn(site):
    print(f"{site.measure_window():.0f} s without writes")
    assert site.list_lost() == []


def test_dead_host_is_replaced_without_consent_to_a_loss(site):
    site.lab.destroy_hosts("h3")
    site.hosts = ("h1", "h2", "s1")
    site.await_writes()
    site.write_spec()
    site.laptop.type("sloth up --yes")
    site.await_all_pods()
    assert site.list_lost() == []


def test_restore_to_a_time_before_the_last_failover(site):
    site.laptop.type("sloth backup create")
    time.sleep(20)
    target = time.time()
    time.sleep(60)  # for the batch with that time
    site.measure_power_cut(site.find_primary())
    undone = [name for name, at in site.writes.rows.copy().items() if at > target + 1]
    site.laptop.type(f"sloth volumes restore git/git-db --at {time.strftime('%FT%TZ', time.gmtime(target))} --yes")
    site.forget_writes(since=target - 1)
    site.await_writes()
    assert site.list_lost() == [] and undone and not site.read_rows() & set(undone)


def test_database_goes_back_to_one_server(site):
    site.write_spec(replicas=1)
    site.laptop.type("sloth up --yes")
    site.await_writes()
    assert site.list_lost() == []
    assert site.kubectl("get", "pvc", "-o", "name") == "persistentvolumeclaim/git-db"
