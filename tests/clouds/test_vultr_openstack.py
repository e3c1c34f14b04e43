"""What the plugins `vultr` and `openstack` find, offer and need, against their fake clouds, without the engine."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth import registry
from sloth.errors import CredentialsError
from sloth.model.cloud_plugin_types import Volume, Wanted
from sloth.model.spec import ClusterSpec
from tests.clouds import fakes, strict
from tests.clouds.engine import Engine
from tests.clouds.fakes import openstack
from tests.clouds.fakes.rules import Refused
from tests.clouds.strict import made, run, spec_of

IMAGE = {"vultr": "2625", "openstack": openstack.IMAGES["Debian 13"]}
NAMES = ("vultr", "openstack")


def plan_of(name, which):
    plan = strict.plan_of(name, which)
    if which != "pools":
        return plan
    disks = {"data": (Volume(name="data", size=100),)}
    return replace(plan, servers=tuple(replace(server, volumes=disks.get(server.pool, ())) for server in plan.servers))


# Kinds that cannot be found by themselves: they go with what they belong to.
PARTS = {"FirewallRule", "SecGroupRule", "VolumeAttach"}


@pytest.mark.parametrize(
    ("name", "which"), [("vultr", "pools"), ("vultr", "balanced"), *(("openstack", w) for w in ("pools", "private", "balanced"))]
)
def test_a_survey_finds_everything_under_the_names_that_the_program_gives(name, which):
    """Token and name are what a lost resource is taken over by."""
    plan = plan_of(name, which)
    fake = made(name, plan)
    found = run(fake, lambda: registry.provider(name).survey(spec_of(name, plan)))
    by = {token: rules.alias or (lambda item: item.id) for token, rules in fake.rules.items()}
    there = {(item.token, plan.named(item.name), by[item.token](item)) for item in fake.items.values()}
    assert {(one.token, one.name, one.id) for one in found} == {one for one in there if one[0].rpartition(":")[2] not in PARTS}
    assert {one.node for one in found if one.kind == "server"} == {server.name for server in plan.servers}
    assert all(one.billable for one in found if one.kind in ("server", "volume"))


@pytest.mark.parametrize("way", ["router_interface", "router_interface_distributed", "ha_router_replicated_interface"])
def test_a_routers_interface_is_found_whatever_kind_of_router_it_is(way):
    """With another name for it the router could be neither taken over nor deleted."""
    plan = plan_of("openstack", "single")
    fake = made("openstack", plan)
    fake.way = f"network:{way}"
    found = run(fake, lambda: registry.provider("openstack").survey(spec_of("openstack", plan)))
    assert [one.id for one in found if one.token.endswith(":RouterInterface")] == [fake.all("RouterInterface")[0].id]


@pytest.mark.parametrize("name", NAMES)
def test_a_survey_tells_where_servers_are(name):
    plan = plan_of(name, "ha")
    found = run(made(name, plan), lambda: registry.provider(name).survey(spec_of(name, plan)))
    machines = {one.node: one.machine for one in found if one.machine}
    assert len({machine.private_address for machine in machines.values()}) == len(plan.servers)
    assert len({machine.network for machine in machines.values()}) == 1
    assert all(machine.address.startswith("203.0.113.") and machine.running for machine in machines.values())
    assert {machine.user for machine in machines.values()} == {"sloth"}
    zone = {machine.labels["topology.kubernetes.io/zone"] for machine in machines.values()}
    assert zone == {registry.provider(name).example["location"]}


@pytest.mark.parametrize("name", NAMES)
def test_a_survey_of_another_cluster_finds_nothing(name):
    plan = plan_of(name, "pools")
    other = replace(spec_of(name, plan), name="other")
    assert run(made(name, plan), lambda: registry.provider(name).survey(other)) == []


@pytest.mark.parametrize("name", NAMES)
def test_a_volume_is_found_when_its_server_is_gone(name):
    plan = plan_of(name, "pools")
    fake = made(name, plan)
    server = next(item for item in fake.items.values() if item.name == "data-1")
    fake.delete(server.token, server.id)
    fake.catch_up()
    found = run(fake, lambda: registry.provider(name).survey(spec_of(name, plan)))
    assert [one.name for one in found if one.kind == "volume"] == ["shop-data-1-data"]
    assert "data-1" not in {one.node for one in found if one.kind == "server"}


@pytest.mark.parametrize("name", NAMES)
def test_two_things_of_one_name_are_no_silence(name):
    plan = plan_of(name, "single")
    fake = made(name, plan)
    firewall = next(item for item in fake.items.values() if item.name == "firewall")
    fake.create(firewall.token, "firewall", dict(firewall.inputs))
    found = run(fake, lambda: registry.provider(name).survey(spec_of(name, plan)))
    assert [one.name for one in found if one.ambiguous] == ["shop-firewall"]


@pytest.mark.parametrize("name", NAMES)
def test_a_refused_login_is_no_empty_survey(name):
    plan = plan_of(name, "single")
    fake = made(name, plan)
    fake.token = "expired"
    with pytest.raises(Exception, match=r"(?i)401|invalid api token"):
        run(fake, lambda: registry.provider(name).survey(spec_of(name, plan)))


def test_private_servers_are_reached_through_a_public_one():
    plan = plan_of("openstack", "private")
    found = run(made("openstack", plan), lambda: registry.provider("openstack").survey(spec_of("openstack", plan)))
    machines = {one.node: one.machine for one in found if one.machine}
    assert machines["control-1"].jump is None
    assert machines["control-1"].address.startswith("203.0.113.")
    assert all(machine.jump == machines["control-1"] for node, machine in machines.items() if node != "control-1")
    assert machines["work-2"].address == machines["work-2"].private_address


def test_a_server_that_is_being_made_is_found():
    """The engine's plugin refuses to tell its state."""
    plan = plan_of("openstack", "single")
    fake = made("openstack", plan)
    server = fake.all("Instance")[0]
    told = fake.ask

    def ask(token, args):
        if token.endswith("getInstanceV2"):
            raise Refused(f"Invalid power_state for instance {server.id}: BUILD")
        return told(token, args)

    fake.ask = ask
    found = run(fake, lambda: registry.provider("openstack").survey(spec_of("openstack", plan)))
    assert [(one.id, one.machine.running) for one in found if one.machine] == [(server.id, False)]


def test_a_public_address_waits_for_the_router():
    """The cloud refuses one on a subnet that no router leads to; the fake does too."""
    fake = made("openstack", plan_of("openstack", "single"))
    port = fake.all("Port")[0]
    way = fake.all("RouterInterface")[0]
    del fake.items[way.token, way.id]
    with pytest.raises(Exception, match="not reachable from subnet"):
        fake.create("openstack:networking/floatingIp:FloatingIp", "late", {"pool": "public", "portId": port.id})


@pytest.mark.parametrize("name", NAMES)
def test_the_catalogue_has_what_there_is_and_nothing_else(name):
    cloud, fake = registry.provider(name), fakes.find(name)()
    size, place = cloud.example["size"], cloud.example["location"]
    wanted = Wanted(sizes=(size, "nonsense"), locations=(place, "mars"), images=("debian-13", IMAGE[name], "nothing-1"))
    answer = run(fake, lambda: cloud.catalogue(ClusterSpec(name="shop"), wanted))
    assert place in answer.locations
    assert "mars" not in answer.locations
    assert set(answer.sizes) == {size}
    assert (answer.sizes[size].cpus, answer.sizes[size].memory) == (2, 4096)
    assert answer.images == {"debian-13": IMAGE[name], IMAGE[name]: IMAGE[name]}


def test_vultr_tells_where_a_plan_can_be_had_now():
    cloud, fake = registry.provider("vultr"), fakes.find("vultr")()
    fake.faults.full = {"vc2-2c-4gb@fra"}
    wanted = Wanted(sizes=("vc2-2c-4gb",), locations=("fra",), images=())
    answer = run(fake, lambda: cloud.catalogue(ClusterSpec(name="shop"), wanted))
    assert answer.sizes["vc2-2c-4gb"].locations == {"ams", "ewr"}
    assert answer.currency == "USD"


def test_openstack_tells_its_limits_to_who_is_no_administrator():
    fake = made("openstack", plan_of("openstack", "ha"))
    fake.faults.quota = 6
    cloud = registry.provider("openstack")
    offer = run(fake, lambda: cloud.catalogue(ClusterSpec(name="shop"), Wanted(sizes=(), locations=(), images=())))
    assert {quota.what: quota.limit for quota in offer.quotas} == {"servers": 6, "vCPUs": 100, "memory (MiB)": 204800}
    assert offer.untold == ""


def test_openstack_needs_no_role_for_load_balancers_where_none_is_wanted():
    plan = plan_of("openstack", "single")
    fake, cloud, spec = made("openstack", plan), registry.provider("openstack"), spec_of("openstack", plan)
    fake.balances = False
    assert "server" in {one.kind for one in run(fake, lambda: cloud.survey(spec))}
    wanted = replace(spec, kubernetes=replace(spec.kubernetes, load_balancer="provider"))
    with pytest.raises(Exception, match="403"):
        run(fake, lambda: cloud.survey(wanted))


@pytest.mark.parametrize(("zone", "disk"), [("nova", "nova"), ("zone-b", "zone-b"), ("zone-c", "nova")])
def test_a_volume_is_made_in_the_zone_of_its_server_where_volumes_have_that_zone(zone, disk):
    """Clouds with real zones refuse to attach it otherwise; the fake does too."""
    plan = plan_of("openstack", "pools")
    fake = made("openstack", replace(plan, servers=tuple(replace(server, location=zone) for server in plan.servers)))
    assert [item["availabilityZone"] for item in fake.all("Volume")] == [disk]


def test_an_unknown_external_network_is_noticed_before_anything_is_made():
    cloud, fake = registry.provider("openstack"), fakes.find("openstack")()
    spec = ClusterSpec(name="shop", providers={"openstack": {"externalNetwork": "moon"}})
    with pytest.raises(Exception, match="no results"):
        run(fake, lambda: cloud.catalogue(spec, Wanted(sizes=(), locations=(), images=())))


@pytest.mark.parametrize("name", NAMES)
def test_a_new_ssh_key_touches_no_server(name, tmp_path):
    """With the real engine, which alone knows what a replaced key pair does to those that use it."""
    fake, plan = fakes.find(name)(), plan_of(name, "single")
    with fake.serve() as provider:
        engine = Engine(tmp_path, registry.provider(name), provider)
        engine.up(plan)
        (server,) = fake.all("Instance")
        engine.up(replace(plan, ssh_public_key=plan.ssh_public_key.replace("sloth", "another")))
    assert fake.all("Instance") == [server]
    assert fake.made("Delete") == (["ssh-key"] if name == "openstack" else [])
    assert fake.made("Update") == ([] if name == "openstack" else ["ssh-key"])
    assert next(key["publicKey"] or key["sshKey"] for key in (*fake.all("Keypair"), *fake.all("SSHKey"))).endswith("another")


def test_flavors_without_a_disk_boot_from_a_volume():
    plan = replace(plan_of("openstack", "single"), options={"rootDisk": "40Gi", "volumeType": "ssd"})
    server = made("openstack", plan).all("Instance")[0]
    assert "imageId" not in server.inputs
    assert server["blockDevices"][0]["volumeSize"] == 40
    assert server["blockDevices"][0]["uuid"] == IMAGE["openstack"]


def test_a_balancer_for_nobody_is_closed_not_open():
    plan = replace(plan_of("openstack", "balanced"), access_api=("2001:db8::/32",))
    assert made("openstack", plan).all("Listener")[0]["allowedCidrs"] == [plan.network]


def test_vultr_pools_share_a_region():
    plan = plan_of("vultr", "ha")
    spec = spec_of("vultr", plan, size="vc2-2c-4gb", location=["fra", "ams"])
    (problem,) = registry.provider("vultr").check(spec)
    assert problem.code == "cloud/network-zone"
    assert list(registry.provider("vultr").check(replace(spec, providers={"vultr": {"size": "a", "location": "fra"}}))) == []


# Credentials

URL = "https://keystone.example.com/v3"


@pytest.fixture(autouse=True)
def bare(monkeypatch):
    """No variable of the machine that the tests run on."""
    import os

    for name in [name for name in os.environ if name.startswith(("OS_", "VULTR_"))]:
        monkeypatch.delenv(name)


def environment(name, **options):
    found = registry.provider(name).environment(ClusterSpec(name="shop", providers={name: options}))
    return {key: value if isinstance(value, str) else ("secret", value.reveal()) for key, value in found.items()}


def test_vultr_takes_its_key_from_the_spec_or_else_the_environment(monkeypatch):
    monkeypatch.setenv("VULTR_API_KEY", "key-of-the-environment")
    monkeypatch.setenv("MY_KEY", "key-of-the-spec")
    assert environment("vultr") == {"VULTR_API_KEY": ("secret", "key-of-the-environment")}
    assert environment("vultr", apiKey={"env": "MY_KEY"}) == {"VULTR_API_KEY": ("secret", "key-of-the-spec")}


def test_vultr_without_a_key_says_how_to_give_one():
    with pytest.raises(CredentialsError) as caught:
        environment("vultr")
    assert caught.value.code == "cloud/no-credentials"
    assert "VULTR_API_KEY" in caught.value.hint


def test_openstack_names_everything_that_is_missing_at_once():
    with pytest.raises(CredentialsError) as caught:
        environment("openstack", authUrl=URL)
    assert caught.value.code == "cloud/no-credentials"
    assert all(name in caught.value.summary for name in ("OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_NAME"))
    assert "OS_AUTH_URL" not in caught.value.summary


def test_openstack_with_an_application_credential_hides_the_user_of_the_environment(monkeypatch):
    for name in ("OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_NAME"):
        monkeypatch.setenv(name, "somebody-else")
    monkeypatch.setenv("OS_REGION_NAME", "RegionOne")
    monkeypatch.setenv("MY_SECRET", "secret-of-the-credential")
    found = environment("openstack", authUrl=URL, credentialId="c0ffee", credentialSecret={"env": "MY_SECRET"})
    assert found == {
        "OS_AUTH_URL": URL, "OS_APPLICATION_CREDENTIAL_ID": "c0ffee", "OS_REGION_NAME": "RegionOne",
        "OS_APPLICATION_CREDENTIAL_SECRET": ("secret", "secret-of-the-credential"),
        "OS_USERNAME": "", "OS_PASSWORD": "", "OS_PROJECT_NAME": "",
    }  # fmt: skip


def test_openstack_reads_an_openrc_environment(monkeypatch):
    rc = {"OS_AUTH_URL": URL, "OS_USERNAME": "robot", "OS_PROJECT_NAME": "web", "OS_USER_DOMAIN_NAME": "Default"}
    for name, value in {**rc, "OS_PASSWORD": "pass-of-the-robot"}.items():
        monkeypatch.setenv(name, value)
    assert environment("openstack") == {**rc, "OS_PASSWORD": ("secret", "pass-of-the-robot")}


def test_openstack_takes_an_entry_of_clouds_yaml(monkeypatch):
    monkeypatch.setenv("OS_CLOUD", "mycloud")
    assert environment("openstack") == {"OS_CLOUD": "mycloud"}
    assert environment("openstack", cloud="other", region="R2") == {"OS_CLOUD": "other", "OS_REGION_NAME": "R2"}


@pytest.mark.parametrize("name", NAMES)
def test_refusals_are_understood(name):
    """The texts of the fake are the cloud's own, as far as its sources tell them."""
    from sloth.pulumi.error_translation import classify_error_text

    fake, own = fakes.find(name), registry.provider(name).faults
    words = {"size": "m", "location": "l", "what": "Port a", "by": "Instance b", "seconds": 1}
    conflicts = ("conflict",) if name == "openstack" else ()  # names at Vultr need not differ
    for kind in ("credentials", "quota", "capacity", "rate-limit", "in-use", "not-found", *conflicts):
        fault = classify_error_text(fake.texts[kind].format(**words), own)
        assert fault is not None, kind
        assert fault.kind == kind, fake.texts[kind]
