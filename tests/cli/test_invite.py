"""`sloth nodes invite` on a toy control plane: its refusals, and where the secret goes. tests/mesh has the real calls."""

import json
import re
import time
from contextlib import nullcontext
from dataclasses import replace
from importlib.resources import files
from pathlib import Path

import pytest

from sloth import registry
from sloth.addon_manager.locate_ingress_controller import build_ingress_facts
from sloth.cluster.delete_cluster import DOWN
from sloth.cluster.up_and_plan_requirements import UP
from sloth.config.load import load_recorded_spec
from sloth.engine.dry_run import DryRunTransport
from sloth.errors import ConfigError, UsageError
from sloth.mesh.invitations.entry_node_steps import FOLDER
from sloth.model.command_preconditions import RECOVERING, Command
from sloth.model.detect_nftables_bypass import BYPASS_TEST
from sloth.model.spec import AddonSpec, ClientSpec
from sloth.operations.recover.flow import up_phases_for_repair
from sloth.phases.kubernetes.immutable_fields import refuse_bypassed_filter, refuse_widened_reach
from sloth.runtime.run_context import run_context
from sloth.testing.plugin_contract_checks import sample_cluster

COVERS = (
    "sloth/operations/nodes/action_invite_host.py",
    "sloth/operations/nodes/command_invite_host.py",
    "sloth/operations/nodes/phase_open_host_invitation.py",
    "sloth/phases/admit_invited_hosts.py",
    "sloth/mesh/invitations",
    "sloth/model/host_invitation.py",
    "sloth/cluster/replace_guard.py",
    "sloth/phases/kubernetes/immutable_fields.py",
)

HOSTS = "    - {name: home, role: worker, provider: ssh, hosts: [{name: pi}]}\n"
SERVERS = "    - {name: c, role: control-plane, provider: ssh, hosts: [{name: a, address: a}, {name: b, address: b}]}\n"
CALLER = "SHA256:" + "A" * 43
SSH = registry.provider("ssh")


def answer_for_invitations(host):
    def list_files(host, _):
        files = [path for path in host.files if path.startswith(FOLDER)]
        return "\n".join([str(int(time.time())), *(f"{path}:{host.text(path).strip()}" for path in files)])

    host.handlers[:0] = [
        (re.compile(r"date \+%s && \{ grep -rsH.*"), list_files),
        (re.compile(r"! grep -qsF .*"), lambda *_: 1),
        (re.compile(r".*invitations.*", re.DOTALL), lambda *_: None),
    ]


@pytest.fixture
def waiting(world, sloth, monkeypatch):
    """A cluster whose spec has got a host without an address."""
    toy = registry.provider("local")
    monkeypatch.setattr(registry, "provider", lambda name: SSH if name == "ssh" else toy)
    world.spec.write_text(re.sub(r".*name: work.*\n", "", world.spec.read_text()))
    assert sloth("up", "-y").exit_code == 0
    world.spec.write_text(world.spec.read_text() + HOSTS)
    answer_for_invitations(world.host("cp-1"))


def test_up_and_plan_name_the_host_and_what_to_type(world, envelope, sloth, waiting):
    for command in ("plan", "up"):
        code, document = envelope(command)
        (error,) = document["errors"]
        assert (code, error["code"], error["hint"]) == (13, "connect/not-called", "sloth nodes invite home-pi")
    assert sloth("nodes", "invite", "home-pi").exit_code == 0
    assert "sudo sh home-pi.join.sh" in sloth("up").output


def test_the_one_time_key_is_only_in_the_script_which_has_no_key_of_the_cluster(world, sloth, waiting):
    done = sloth("nodes", "invite", "pi", "--debug")
    file = world.directory / "home-pi.join.sh"
    secret = re.search("one_time_key='(.+)'", file.read_text())[1]
    assert (done.exit_code, file.stat().st_mode & 0o777) == (0, 0o600)
    assert secret not in done.output
    assert [path for path in world.directory.rglob("*") if path.is_file() and secret.encode() in path.read_bytes()] == [file]
    host, record = world.host("cp-1"), world.state.load()
    assert not [path for path in host.files if secret in host.text(path)]
    for key in (record.mesh_seed, record.ssh_key, record.kubeconfig):
        assert not [part for part in re.findall(r"[\w+/=]{20,}", key.reveal()) if part in file.read_text()]


def test_a_node_has_one_invitation_and_no_lease_before_up(world, sloth, waiting):
    scripts = {sloth("nodes", "invite", "pi", "--out", "-").stdout for _ in range(2)}
    record = world.state.load()
    assert len(scripts) == 2 and all(script.startswith("#!/bin/sh\n") for script in scripts)
    assert [(each.node, each.state, each.number) for each in record.invitations] == [("home-pi", "open", 2)]
    assert [lease.name for lease in record.leases] == ["cp-1"]


@pytest.mark.parametrize("rotation", ["--ssh-key", "--mesh-keys"])
def test_new_keys_make_an_invitation_void(world, sloth, waiting, rotation):
    sloth("nodes", "invite", "pi")
    record = world.state.load()
    rotated = {"--ssh-key": replace(record, ssh_public_key="new"), "--mesh-keys": record.with_node("cp-1", mesh_public_key="new")}
    world.state.save(rotated[rotation])
    assert "its invitation is void" in sloth("up").output
    assert world.state.load().invitations == ()


@pytest.mark.parametrize("rotation", ["--ssh-key", "--mesh-keys"])
def test_a_rotation_names_the_invitations_that_it_voids_before_any_change(world, sloth, waiting, monkeypatch, rotation):
    sloth("nodes", "invite", "pi")
    revision = world.state.load().revision
    questions = []

    def decline(_, question):
        questions.append(question)
        raise UsageError("usage/declined", "declined")

    monkeypatch.setattr("sloth.operations.certificates.actions.confirm", decline)
    sloth("certs", "rotate", rotation)
    assert "invitation home-pi: sloth nodes invite home-pi" in questions[0]
    assert world.state.load().revision == revision


def call(world, ago=0):
    """Note a call on the entry node, as its script does."""
    world.host("cp-1").write(f"{FOLDER}/1/claim", f"key {CALLER} 198.51.100.7 {int(time.time()) - ago}\n")


def age_invitation(world, seconds):
    """Let the promised expiry lie that far back, while the entry node goes on offering it."""
    record = world.state.load()
    world.state.save(replace(record, invitations=(replace(record.invitations[0], expires=int(time.time()) - seconds),)))


@pytest.mark.parametrize("has_called", [False, True])
def test_an_invitation_ends_although_the_entry_node_s_time_stands_still(world, sloth, waiting, has_called):
    sloth("nodes", "invite", "pi")
    age_invitation(world, 3600)
    if has_called:
        call(world, ago=600)
    assert "its invitation expired" in sloth("up").output
    record = world.state.load()
    assert (record.invitations, record.node("home-pi").invited_key) == ((), "")


@pytest.mark.parametrize(("host", "is_asked"), [("{name: pi}", False), (f"{{name: pi, hostKey: '{CALLER}'}}", True)])
def test_a_plan_logs_in_to_a_caller_only_if_the_spec_has_its_key(world, sloth, waiting, monkeypatch, host, is_asked):
    sloth("nodes", "invite", "pi")
    age_invitation(world, 3600)
    call(world, ago=4000)  # in time
    world.spec.write_text(world.spec.read_text().replace("{name: pi}", host))
    opened, open_session = {}, DryRunTransport.open

    def note(transport, login):
        opened[login.node] = login
        return open_session(transport, login)

    monkeypatch.setattr(DryRunTransport, "open", note)
    planned = sloth("plan")
    assert CALLER in planned.output
    assert ("home-pi does not respond" in planned.output) is is_asked, "there is no such toy, so a login shows as silence"
    assert is_asked or not planned.output.count("error")
    assert opened["home-pi"].unconfirmed_key == ("" if is_asked else CALLER)


def test_no_invitation_where_the_node_routes_with_ebpf_against_the_spec(world, envelope, waiting):
    world.host("cp-1").handlers.insert(0, (re.compile(r"date \+%s && \{ grep -rsH.*"), lambda *_: "1\nbypassed"))
    (error,) = envelope("nodes", "invite", "pi")[1]["errors"]
    assert error["code"] == "invite/no-entry" and "eBPF" in error["summary"]
    assert world.state.load().invitations == ()


def test_nodes_know_ebpf_routing_by_one_test_that_fits_the_offered_cilium():
    assert BYPASS_TEST in files("sloth.templates").joinpath("mesh", "sloth-guests").read_text()
    offered = re.findall(r"- \{version: (v[\d.]+)", (Path(__file__).parents[2] / "addons/cilium/addon.yaml").read_text())
    assert offered == ["v1.20.5"], "check that the new agent still writes the line of BYPASS_TEST"


@pytest.mark.parametrize(
    ("before", "reach", "is_refused"),
    [("cilium", ("api",), True), ("cilium", ("pods",), True), ("cilium", ("pods", "services"), False), ("none", ("api",), False)],
)
def test_ebpf_routing_does_not_widen_the_reach_of_existing_clients(before, reach, is_refused):
    spec = sample_cluster("kubeadm", "v1.36.3").spec
    spec = replace(spec, mesh=replace(spec.mesh, clients=(ClientSpec(name="desk", public_key="key", reach=reach),)))
    old, new = (replace(spec, network=replace(spec.network, cni=cni)) for cni in (before, "none"))
    with pytest.raises(ConfigError, match="desk") if is_refused else nullcontext():
        refuse_widened_reach(old, new, UP)


def test_an_entry_node_that_has_lost_the_invitation_does_not_get_it_again(world, sloth, waiting):
    sloth("nodes", "invite", "pi")
    host = world.host("cp-1")
    del host.files[f"{FOLDER}/1/offer"]
    assert "its invitation is void" in sloth("up").output
    assert world.state.load().invitations == () and not host.has(f"{FOLDER}/1/offer")


@pytest.mark.parametrize(
    ("words", "more", "code"),
    [
        (["nobody"], "", "invite/impossible"),
        (["cp-1"], "", "invite/impossible"),
        (["pi"], HOSTS.replace("home", "shop"), "invite/impossible"),
        (["a"], SERVERS, "invite/impossible"),
        (["pi"], "    - {name: c, role: control-plane, provider: ssh, hosts: [{name: a}, {name: b}]}\n", "config/no-address"),
        (["pi", "--via", "nobody"], "", "invite/no-entry"),
        (["pi", "--out", "sloth.yaml"], "", "invite/file"),
        (["pi", "--out", "."], "", "invite/file"),
        (["pi", "--out", "no/folder.sh"], "", "invite/file"),
        (["pi", "--expires", "8d"], "", "usage/duration"),
    ],
)
def test_refusals_change_nothing(world, envelope, waiting, words, more, code):
    world.spec.write_text(spec := world.spec.read_text() + more)
    assert envelope("nodes", "invite", *words)[1]["errors"][0]["code"] == code
    assert (world.spec.read_text(), world.state.load().invitations, list(world.directory.glob("*.sh"))) == (spec, (), [])
    world.write()


def test_exports_reach_the_host_through_a_node_and_leave_it_out_before(world, sloth, waiting):
    sloth("up")
    assert "home-pi" not in sloth("export", "ssh-config").stdout
    world.state.save(world.state.load().with_node("home-pi", mesh_public_key="key", invited_key="SHA256:key"))
    block = sloth("export", "ssh-config").stdout.partition("Host home-pi.demo\n")[2]
    assert "HostName 10.90.0.2\n" in block and "ProxyJump cp-1.demo\n" in block


def test_ingresses_get_the_address_of_a_node_that_has_one():
    cluster = sample_cluster("kubeadm", "v1.36.3")
    server, *_ = cluster.control_plane
    worker = replace(cluster.workers[0], machine=replace(cluster.workers[0].machine, address=""))
    facts = build_ingress_facts(AddonSpec(name="traefik"), replace(cluster, nodes=(server, worker)))
    assert list(facts.values()) == [server.machine.address]


def test_a_host_without_an_address_is_not_replaced(sloth, envelope, waiting):
    sloth("up")
    assert envelope("nodes", "replace", "home-pi", "--yes")[1]["errors"][0]["code"] == "invite/impossible"


def test_a_repair_with_an_older_spec_keeps_the_invitation(world, sloth, waiting):
    sloth("nodes", "invite", "pi")
    before = world.state.load().invitations
    with run_context(world.options, load_recorded_spec(world.state.load().document), Command("recover", RECOVERING)) as context:
        context.run(up_phases_for_repair(context.tools, []), context.cluster(as_recorded=True))
    assert world.state.load().invitations == before


def test_a_silent_entry_node_leaves_the_earlier_invitation_alone(world, sloth, envelope, waiting):
    sloth("nodes", "invite", "pi")
    before = world.state.load().invitations
    world.refused.add("cp-1")
    assert envelope("nodes", "invite", "pi")[1]["errors"][0]["code"] == "invite/no-entry"
    assert world.state.load().invitations == before


def test_the_next_node_takes_the_call_while_the_first_is_off(world, sloth, envelope, waiting):
    sloth("nodes", "invite", "pi")
    world.write(control=3, workers=1)  # one of them must confirm that the record is the newest
    world.spec.write_text(world.spec.read_text() + HOSTS)
    sloth("up")
    for name in ("cp-2", "cp-3"):
        answer_for_invitations(world.host(name))
    world.refused |= {"cp-1", "cp-2"}
    code, document = envelope("nodes", "invite", "pi")
    assert (code, document["data"]["via"]) == (0, "cp-3")
    assert [(each.entry, each.state) for each in world.state.load().invitations] == [("cp-1", "cancelled"), ("cp-3", "open")]
    world.refused.clear()
    sloth("up")
    assert [each.entry for each in world.state.load().invitations] == ["cp-3"], "cp-1 is told when it is back"


def test_a_private_node_takes_the_call_only_if_it_is_named(world, envelope, waiting, monkeypatch):
    monkeypatch.setattr("sloth.operations.nodes.phase_open_host_invitation.is_private", lambda _: True)
    (error,) = envelope("nodes", "invite", "pi")[1]["errors"]
    assert error["code"] == "invite/no-entry" and "--via cp-1" in error["detail"]
    assert envelope("nodes", "invite", "pi", "--via", "cp-1")[0] == 0


@pytest.mark.parametrize(
    ("host", "code"), [("{name: pi}", "config/no-address"), ("{name: pi, address: pi}", "invite/impossible")]
)
def test_a_tailnet_has_no_invitations(world, envelope, waiting, host, code):
    mesh = "  mesh: {kind: tailscale, tailscale: {authKey: {env: KEY}}}\n"
    world.spec.write_text(world.spec.read_text().replace("{name: pi}", host) + mesh)
    assert code in [error["code"] for error in envelope("nodes", "invite", "pi")[1]["errors"]]


@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize(
    "fields",
    [
        {"network": {"cni": "none"}},
        {"network": {"cni": "cilium", "kubeProxy": {"enabled": False}}},
        {"network": {"cni": "cilium"}, "addons": [{"name": "cilium", "values": {"chart": {"kubeProxyReplacement": True}}}]},
    ],
)
def test_no_invitation_where_the_pod_network_bypasses_the_filter(world, envelope, waiting, fields, is_running):
    if is_running:
        record = world.state.load()
        world.state.save(replace(record, document={**record.document, "spec": {**record.document["spec"], **fields}}))
    else:
        world.spec.write_text(world.spec.read_text() + "".join(f"  {key}: {json.dumps(each)}\n" for key, each in fields.items()))
    (error,) = envelope("nodes", "invite", "pi")[1]["errors"]
    assert error["code"] == "invite/impossible" and "eBPF" in error["summary"]
    assert (world.state.load().invitations, list(world.directory.glob("*.sh"))) == ((), [])


@pytest.mark.parametrize(
    ("command", "left"),
    [("up -y", {}), ("plan", {"invited_until": 1}), ("addons apply -y", {"invitations": ()})],
    ids=["open", "not-closed", "spent"],
)
def test_the_filter_stays_while_an_invitation_has_a_peer(world, sloth, envelope, waiting, command, left):
    assert sloth("nodes", "invite", "pi").exit_code == 0
    record = world.state.load()
    network = {**record.document["spec"]["network"], "cni": "cilium"}
    document = {**record.document, "spec": {**record.document["spec"], "network": network}}
    before = world.state.save(replace(record, document=document, **left))
    addons = "  addons: [{name: cilium, values: {chart: {kubeProxyReplacement: true}}}]\n"
    world.spec.write_text(world.spec.read_text() + "  network: {cni: cilium}\n" + addons)
    (error,) = envelope(*command.split())[1]["errors"]
    assert error["code"] == "plan/field-fixed" and "invitation" in error["summary"]
    assert world.state.load().revision == before.revision


def test_the_filter_may_go_once_all_invitations_have_expired():
    cluster = sample_cluster("kubeadm", "v1.36.3")
    spec = replace(cluster.spec, network=replace(cluster.spec.network, cni="none"))
    refuse_bypassed_filter(replace(cluster.record, invited_until=int(time.time()) - 1), spec, UP)
    invited = replace(cluster.record, invited_until=int(time.time()) + 600)
    refuse_bypassed_filter(invited, spec, DOWN)
    with pytest.raises(ConfigError):
        refuse_bypassed_filter(invited, spec, UP)
