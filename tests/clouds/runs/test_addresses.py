"""A pool with `keepAddresses` at the fake Hetzner, driven by the real commands and the real Pulumi."""

from __future__ import annotations

import json

import pytest

from tests.clouds.fakes.hcloud_addresses import PRIMARY_IP
from tests.clouds.runs.bed import NAME, mark_joined

SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: {NAME}}}
spec:
  access: {{ssh: ["198.51.100.7/32"], api: ["198.51.100.7/32"]}}
  providers:
    hcloud: {{size: cx23, location: fsn1}}
  pools:
    - {{name: control, role: control-plane, provider: hcloud, count: 1}}
    - {{name: work, role: worker, provider: hcloud, OPTIONS}}
"""
KEEP = "keepAddresses: true"


def write(shop, options):
    shop.write(SPEC.replace("OPTIONS", options))


def find_server(shop, node):
    return next(item for item in shop.fakes["hcloud"].all("Server") if item.name == node)


def list_kept(shop):
    ips = shop.fakes["hcloud"].all(PRIMARY_IP)
    return {ip["labels"]["sloth.dev/node"]: ip["ipAddress"] for ip in ips if not ip["autoDelete"]}


def refusal(shop, *words):
    calls = shop.calls()
    done = shop.run(*words, "-o", "json", code=None)
    assert shop.calls() == calls, done.text
    return done.answer["errors"][0]["code"]


def write_site(shop, addons):
    text = SPEC.replace("OPTIONS", "count: 1").replace("access: {", "access: {ports: [80, 443], ")
    shop.write(f"{text}  addons: [{addons}]\n")


@pytest.mark.parametrize("is_applied", [True, False])
def test_a_site_keeps_its_address_by_default_until_down(shop, is_applied):
    write_site(shop, "")
    shop.run("up")
    address, calls = find_server(shop, "work-1")["ipv4Address"], shop.calls()
    write_site(shop, "traefik")
    assert f"work-1 keeps {address}" in shop.run("plan", code=None).stdout
    if is_applied:
        shop.run("up")
        assert (list_kept(shop), shop.calls()) == ({"work-1": address}, calls)
        write_site(shop, "")
        shop.run("up")
        assert list_kept(shop) == {"work-1": address}
    assert (f"address {address}" in shop.run("down", "--yes").text) == is_applied
    assert shop.fakes["hcloud"].all(PRIMARY_IP) == []


def test_running_server_keeps_its_address_through_a_replacement(shop):
    write(shop, "count: 1")
    shop.run("up")
    mark_joined(shop.state())
    before, calls = find_server(shop, "work-1"), shop.calls()
    address = before["ipv4Address"]
    assert refusal(shop, "down", "--yes", "--keep-addresses") == "down/no-addresses"

    write(shop, f"count: 1, {KEEP}")
    assert f"work-1 keeps {address}; 0.50 EUR a month" in shop.run("plan", code=None).stdout
    assert list_kept(shop) == {}
    shop.run("up")
    assert (list_kept(shop), shop.calls()) == ({"work-1": address}, calls)

    write(shop, f"count: 1, {KEEP}, location: hel1")
    assert refusal(shop, "nodes", "replace", "work-1", "--yes", "--allow-data-loss") == "cloud/address-location"

    write(shop, f"count: 1, {KEEP}, size: cx33, location: [hel1, fsn1]")
    shop.run("nodes", "replace", "work-1", "--yes", "--allow-data-loss")
    after = find_server(shop, "work-1")
    assert after.id != before.id
    assert (after["serverType"], after["ipv4Address"]) == ("cx33", address)
    assert "work-2" in shop.calls("Create")  # the spare
    assert list_kept(shop) == {"work-1": address}
    # With this property in the state, a release without the option would make the plugin change the address.
    [state] = (shop.folder / "data").rglob("stacks/*/hcloud.json")
    resources = json.loads(state.read_text())["checkpoint"]["latest"]["resources"]
    assert not any("publicNets" in resource.get(part, {}) for resource in resources for part in ("inputs", "outputs"))

    write(shop, "count: 1, size: cx33")
    calls = shop.calls()
    shop.run("up")
    assert (list_kept(shop), shop.calls()) == ({"work-1": address}, calls)
    assert f"address {address} of work-1" in shop.run("down", "--yes").stderr
    assert shop.fakes["hcloud"].items == {}


def test_one_command_turns_the_option_on_and_replaces_the_node(shop):
    write(shop, "count: 1")
    shop.run("up")
    mark_joined(shop.state())
    before = find_server(shop, "work-1")
    write(shop, f"count: 1, {KEEP}")
    words = ("nodes", "replace", "work-1", "--remove-first", "--yes", "--allow-data-loss")
    assert "kept address shop-work-1-address" in shop.run(*words, "--dry-run").text
    shop.run(*words)
    after = find_server(shop, "work-1")
    assert after.id != before.id
    assert after["ipv4Address"] == before["ipv4Address"]

    with_spare = shop.run("nodes", "replace", "work-1", "--allow-data-loss", "--dry-run").text
    assert "work-2: create machine" in with_spare
    assert "address" not in with_spare.replace("Assign names and addresses", "")

    fake = shop.fakes["hcloud"]
    fake.forget([item for item in fake.items.values() if item.name in ("work-1", "work-1-network")])
    fake.catch_up()
    shop.run("up", "--yes")
    assert find_server(shop, "work-1")["ipv4Address"] == before["ipv4Address"]


def test_no_address_is_lost_by_the_edit_that_turns_the_option_on(shop):
    write(shop, "count: 2")
    shop.write(shop.spec.read_text().replace("count: 1}", f"count: 1, {KEEP}}}"))
    assert "reserved the new address" in shop.run("up").stderr
    mark_joined(shop.state())
    addresses = {node: find_server(shop, node)["ipv4Address"] for node in ("control-1", "work-1", "work-2")}

    shop.write(shop.spec.read_text().replace("count: 2", f"count: 1, {KEEP}"))
    assert refusal(shop, "down", "--yes", "--keep-addresses") == "down/no-addresses"
    assert f"{addresses['work-2']} stays reserved for the next node named work-2" in shop.run("plan", code=None).stdout
    assert list(list_kept(shop)) == ["control-1"]
    shop.run("up", "--yes", "--allow-data-loss")
    shop.run("down", "--yes", "--keep-addresses")
    assert list_kept(shop) == addresses


def test_addresses_outlive_their_nodes_and_their_cluster(shop):
    fake = shop.fakes["hcloud"]
    write(shop, f"count: 2, {KEEP}")
    shop.run("up")
    kept = list_kept(shop)
    assert kept == {node: find_server(shop, node)["ipv4Address"] for node in ("work-1", "work-2")}

    write(shop, f"count: 1, {KEEP}")
    assert "stays reserved without its node" in shop.run("up", "--yes", "--allow-data-loss").stderr
    left = shop.run("down", "--yes", "--keep-addresses", "-o", "json").answer["data"]["left"]
    assert [line.split()[1] for line in left] == list(kept.values())
    shop.run("down", "--yes", "--force")  # without the state, nothing proves that the addresses are this user's
    assert (list_kept(shop), len(fake.items)) == (kept, 2)

    thief = fake.put("hcloud:index/server:Server", "77", name="other", ipv4Address=kept["work-1"], location="fsn1")
    write(shop, f"count: 1, {KEEP}, location: [hel1, fsn1]")
    assert refusal(shop, "up") == "cloud/address-in-use"
    fake.forget([thief])
    shop.run("up")
    assert find_server(shop, "work-1")["ipv4Address"] == kept["work-1"]
    shop.run("down", "--yes")
    assert list_kept(shop) == {"work-2": kept["work-2"]}  # the second cluster never took it


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("provider: digitalocean, size: s-2vcpu-4gb, location: fra1", "digitalocean does not support `keepAddresses`"),
        ("provider: hcloud, public: false", "no public address to keep"),
    ],
)
def test_validate_refuses_pools_that_cannot_keep_addresses(shop, options, text):
    shop.write(SPEC.replace("provider: hcloud, OPTIONS", f"count: 1, {KEEP}, {options}"))
    [error] = shop.run("validate", "-o", "json", code=10).answer["errors"]
    assert text in str(error)
