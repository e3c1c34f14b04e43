"""`sloth mesh client`, `sloth mesh export`, and the ranges that `sloth init` chooses."""

import json
import re
from dataclasses import replace

import pytest
import yaml

from sloth.config.starter_specs import list_spec_templates
from sloth.mesh.export_cluster_for_linking import parse_export
from sloth.model.phase_and_request_types import Say
from sloth.model.spec import ClientSpec
from sloth.phases.cluster_links import SetUpLinksAndClients
from sloth.testing.plugin_contract_checks import sample_cluster

COVERS = (
    "sloth/operations/mesh",
    "sloth/mesh/wireguard_client_config.py",
    "sloth/mesh/export_cluster_for_linking.py",
    "sloth/phases/cluster_links.py",
    "sloth/phases/mesh/check_linked_cluster_routes.py",
    "sloth/runtime/read_linked_clusters.py",
    "sloth/cluster/delete_cluster.py",
    "sloth/operations/certificates/report_key_rotation_lockouts.py",
)


@pytest.fixture
def running(world, sloth):
    world.write(workers=0)
    world.spec.write_text(re.sub(r".*name: work.*\n", "", world.spec.read_text()))
    assert sloth("up", "-y").exit_code == 0


def private_key(path):
    return re.search(r"PrivateKey = (.*)", path.read_text())[1]


def test_private_key_is_only_in_the_clients_file(world, sloth, running):
    done = sloth("mesh", "client", "laptop", "--reach", "api,services", "--debug")
    file = world.directory / "laptop.conf"
    secret = private_key(file)
    assert (done.exit_code, file.stat().st_mode & 0o777) == (0, 0o600)
    assert "AllowedIPs = 10.43.0.0/16, 10.90.0.0/16\n" in file.read_text()
    assert secret not in done.output
    assert [path for path in world.directory.rglob("*") if path.is_file() and secret.encode() in path.read_bytes()] == [file]

    entry = re.search(r"^  - .*$", done.stdout, re.MULTILINE)[0]
    world.spec.write_text(f"{world.spec.read_text()}  mesh:\n    clients:\n  {entry}\n")
    written = file.read_text()
    again = sloth("mesh", "client", "laptop")
    assert (again.exit_code, file.read_text()) == (0, written)
    assert "spec.mesh.clients" not in again.stdout
    assert "put its private key" in sloth("mesh", "client", "laptop", "--out", "other.conf").stdout


def test_a_file_is_written_while_another_run_holds_the_lock(world, sloth, running):
    state = world.state
    state.lock("up")
    try:
        done = sloth("mesh", "client", "laptop")
    finally:
        state.unlock()
    assert done.exit_code == 0 and "`sloth health` will not know of it" in done.output
    assert world.state.load().client_files == {}
    sloth("mesh", "client", "laptop")
    assert world.state.load().client_files["laptop"]["node"] == "cp-1"


def test_a_rotation_of_mesh_keys_first_names_whom_it_shuts_out(world, envelope, running):
    client = f"{{name: laptop, publicKey: {'A' * 43}=}}"
    links = "{cluster: west}, {cluster: north, from: north.json}"
    world.spec.write_text(f"{world.spec.read_text()}  mesh: {{clients: [{client}], links: [{links}]}}\n")
    (error,) = envelope("certs", "rotate", "--mesh-keys")[1]["errors"]
    assert "client laptop: sloth mesh client laptop" in error["detail"]
    assert "link west: run `sloth up` with the spec of west" in error["detail"]
    assert "link north: give the output of `sloth mesh export`" in error["detail"]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (["../up"], "mesh/client"),
        (["laptop", "--reach", "all"], "mesh/client"),
        (["laptop", "--via", "nobody"], "mesh/client"),
        (["laptop", "--out", "sloth.yaml"], "mesh/client-file"),
        (["laptop", "--out", "."], "mesh/client-file"),
        (["laptop", "--out", "no/folder.conf"], "mesh/client-file"),
    ],
)
def test_client_refusals_write_nothing(world, envelope, running, words, code):
    spec = world.spec.read_text()
    assert envelope("mesh", "client", *words)[1]["errors"][0]["code"] == code
    assert (world.spec.read_text(), list(world.directory.glob("*.conf"))) == (spec, [])


def test_file_for_another_cluster_is_not_replaced(world, sloth, envelope, running):
    sloth("mesh", "client", "laptop")
    file = world.directory / "laptop.conf"
    file.write_text(other := file.read_text().replace("cluster demo", "cluster demo-2"))
    assert envelope("mesh", "client", "laptop")[1]["errors"][0]["code"] == "mesh/client-file"
    assert file.read_text() == other


def test_client_of_a_cluster_without_nodes_needs_an_up(world, envelope):
    assert envelope("mesh", "client", "laptop")[1]["errors"][0]["code"] == "usage/not-running"


def test_plan_names_who_gets_in_and_relays_that_are_no_nodes(world, sloth, running):
    client = f"{{name: laptop, publicKey: {'A' * 43}=, reach: [pods]}}"
    world.spec.write_text(f"{world.spec.read_text()}  mesh: {{relays: [cp, cp-7], clients: [{client}]}}\n")
    shown = sloth("plan").output
    assert "the mesh will let in client laptop (pods)" in shown
    assert "no effect for cp-7:" in shown


def test_export_is_read_in_both_output_formats(sloth, running):
    printed = [sloth("mesh", "export", "-o", form).stdout for form in ("text", "json")]
    real = [re.sub(r'(?<="publicKey": ")[^"]+', "A" * 43 + "=", each) for each in printed]  # a toy machine's key is none
    assert parse_export(real[0].encode(), "demo", "a.json") == parse_export(real[1].encode(), "demo", "a.json")


def test_export_has_keys_endpoints_and_ranges(world, sloth, running):
    found = json.loads(sloth("mesh", "export").stdout)
    node, machine = found["nodes"][0], world.machines.survey()[0]
    assert (found["name"], found["services"]) == ("demo", "10.43.0.0/16")
    assert (node["publicKey"], node["endpoint"]) == (world.state.load().node("cp-1").mesh_public_key, f"{machine.address}:51820")


def test_missing_export_stops_up_before_any_machine(world, envelope):
    world.spec.write_text(world.spec.read_text() + "  mesh: {links: [{cluster: west, from: west.json}]}\n")
    assert envelope("up", "-y")[1]["errors"][0]["code"] == "mesh/link-file"
    assert not world.machines.survey()


def test_down_names_the_cluster_that_keeps_its_side_of_a_link(world, sloth, running):
    world.spec.write_text(world.spec.read_text() + "  mesh: {links: [{cluster: west}]}\n")
    assert "take demo out of spec.mesh.links of west" in sloth("down", "-y").output


def test_init_avoids_the_ranges_of_other_clusters(sloth, running):
    assert "network" not in yaml.safe_load(sloth("init", "demo").stdout)["spec"]
    for template in list_spec_templates():
        network = yaml.safe_load(sloth("init", "west", "--template", template).stdout)["spec"]["network"]
        assert network == {"pods": "10.142.0.0/16", "services": "10.143.0.0/16"}


@pytest.mark.parametrize(("cni", "warns"), [("mesh", False), ("cilium", False), ("none", True)])
def test_up_warns_where_the_pod_network_bypasses_the_reach_of_clients(cni, warns):
    cluster = sample_cluster("kubeadm", "v1.36.3")
    mesh = replace(cluster.spec.mesh, clients=(ClientSpec(name="laptop", public_key=f"{'A' * 43}="),))
    spec = replace(cluster.spec, mesh=mesh, network=replace(cluster.spec.network, cni=cni))
    orders = SetUpLinksAndClients().run(replace(cluster, spec=spec, nodes=()))
    assert any(isinstance(order, Say) and order.warning and "`reach`" in order.text for order in orders) == warns
