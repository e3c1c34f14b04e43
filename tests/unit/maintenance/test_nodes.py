"""Which secrets nodes get, what is refused first, and what a node makes of its copy. long/unattended has real hosts."""

import json
import os
import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.clouds import detect_own_public_ip
from sloth.config.load import load, load_recorded_spec
from sloth.contracts import resolve_secret_references
from sloth.errors import ConfigError, CredentialsError, StateError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.maintenance_state import MaintenanceState
from sloth.model.node import Machine, Node
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Put
from sloth.model.phase_and_request_types import Each, Say, UpdateRecord
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.node_setup.maintenance import install_and_remove_steps
from sloth.operations.backup.drill.drill_spec import build_drill_spec
from sloth.operations.certificates.phase_rotate_tokens_mesh_ssh import RotateSshKey
from sloth.operations.maintenance import notify_failed_start
from sloth.phases.hosts.uninstall import clean_removed_host
from sloth.phases.machines.create import Machines
from sloth.phases.maintenance.firewall import AllowOwnNode
from sloth.phases.maintenance.install import CheckMaintenance, InstallMaintenance
from sloth.phases.plan_node_changes import plan_node_changes
from sloth.runtime.applied_spec import select_upgrade_settings, with_applied_pins
from sloth.runtime.build_ssh_logins import generate_ssh_key
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.maintenance import with_environment
from sloth.runtime.maintenance.node_workspace import enter_node_workspace
from sloth.runtime.maintenance.sloth_on_node_installer import NodeInstaller
from sloth.runtime.state_sync.replica_format import pack_replica
from sloth.state.export_file import Export
from sloth.state.keep_ssh_key_on_rollback import with_newer_ssh_keys
from sloth.testing.dry_run_script_steps import rehearse

COVERS = (
    "sloth/phases/maintenance/install.py",
    "sloth/phases/maintenance/firewall.py",
    "sloth/node_setup/maintenance",
    "sloth/cli/node_round.py",
    "sloth/operations/maintenance/notify_failed_start.py",
    "sloth/runtime/applied_spec.py",
    "sloth/operations/backup/drill/drill_spec.py",
    "sloth/operations/certificates/phase_rotate_tokens_mesh_ssh.py",
)

URL = "http://127.0.0.1:1/topic"
NOTIFY = {"url": {"env": "NOTIFY_URL"}}
PRUNE = {"window": "@weekly", "prune": True}
KEYS = {name: {"env": name.upper()} for name in ("accessKey", "secretKey", "nodeAccessKey", "nodeSecretKey")}
BACKUP = {"to": "s3://backups/shop?region=eu-west-1", "keep": {"last": 3}}


def describe(provider="hcloud", options=None, **fields):
    pools = [{"name": role[0], "role": role, "provider": provider, "count": 3} for role in ("control-plane", "worker")]
    spec = {
        "providers": {provider: options or {"location": "fsn1"}},
        "pools": [pool | {"size": "cx23"} for pool in pools],
        "access": {"ssh": ["192.0.2.0/24"], "api": ["192.0.2.0/24"]},
        "notify": NOTIFY,
    }
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"}, "spec": spec | fields}


@pytest.fixture(autouse=True)
def environment(monkeypatch, tmp_path):
    values = {name: f"value of {name}" for name in ("HCLOUD_TOKEN", *map(str.upper, KEYS))}
    monkeypatch.setattr(os, "environ", {**values, "NOTIFY_URL": URL, "HOME": str(tmp_path), "PATH": os.environ["PATH"]})
    monkeypatch.setattr(NodeInstaller, "list_archives", lambda *_: [])
    monkeypatch.setattr(resolve_secret_references, "_supplied", [])
    monkeypatch.chdir(tmp_path)


def make_installer(document=None, rehearses=False):
    return NodeInstaller(load_recorded_spec(document or describe()), rehearses=rehearses)


def read_secrets(document=None):
    return make_installer(document).read_secrets(Record(cluster="shop"))


def make_cluster(facts=(), **fields):
    spec = load_recorded_spec(describe(**fields)).spec
    planned = plan_node_changes(spec, Record(cluster="shop"))
    nodes = tuple(Node(lease=each, machine=Machine(name=each.name, id="1", address="")) for each in planned.leases)
    facts = {name: Facts(values=values) for name, values in dict(facts).items()}
    return Cluster(spec=spec, record=Record(cluster="shop", leases=planned.leases), plan=planned, nodes=nodes, facts=facts)


def run(phase, cluster):
    """Return the record, each node's steps, and the warnings."""
    record, sent, said, orders, answer = cluster.record, {}, [], phase.run(cluster), None

    def keep_result(name, script):
        answer[name] = yield from script

    while True:
        try:
            order, answer = orders.send(answer), {}
        except StopIteration:
            return record, sent, said
        if isinstance(order, UpdateRecord):
            answer = record = order.change(record)
        elif isinstance(order, Say):
            said.append(order.text)
        elif isinstance(order, Each):
            for name, script in order.scripts.items():
                sent.setdefault(name, []).extend(
                    rehearse(keep_result(name, script), {"read a secret for maintenance runs": "held"})
                )


@pytest.mark.parametrize("workers", [False, True])
@pytest.mark.parametrize("prune", [False, True])
def test_strong_keys_come_only_with_their_field(workers, prune):
    backup = BACKUP | KEYS | {"schedule": "@daily"}
    found = json.dumps(
        read_secrets(describe(backup=backup, selfHeal=["workers"] * workers, maintenance=PRUNE | {"prune": prune}))
    )
    assert URL in found and "of NODESECRETKEY" in found
    assert ("of HCLOUD_TOKEN" in found, "of SECRETKEY" in found, "backup_keys" in found) == (workers, prune, prune)


@pytest.mark.parametrize("names", [[], ["PROFILE"], ["ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN"]])
def test_login_that_would_not_last_on_a_node_is_refused(names):
    os.environ.update({f"AWS_{name}": "of this laptop" for name in names})
    assert (
        read_secrets(describe("aws", {"region": "eu-west-1"}, selfHeal=["workers"]))["login-aws"].code == "credentials/for-nodes"
    )


@pytest.mark.parametrize(
    "fields",
    [
        {"options": {"location": "fsn1", "image": "ubuntu-22.04"}},
        {"backup": BACKUP | {"schedule": "never"}, "maintenance": PRUNE},
    ],
)
def test_spec_that_nodes_cannot_serve_is_invalid(fields):
    with pytest.raises(ConfigError) as refusal:
        load(["sloth.yaml"], texts={"sloth.yaml": json.dumps(describe(**fields)).encode()})
    assert refusal.value.code == "config/maintenance"


def test_plugin_of_another_package_is_refused(monkeypatch):
    check, cluster = CheckMaintenance(make_installer()), make_cluster()
    monkeypatch.setattr("sloth.registry.list_bundled", lambda _: {"kubeadm"})
    with pytest.raises(ConfigError, match="another package: hcloud"):
        run(check, cluster)


@pytest.mark.parametrize("old", [{"maintain.pythons": "10"}, {"os": "ubuntu 22.04"}])
def test_old_python_is_refused_on_the_control_plane(old):
    check = CheckMaintenance(make_installer())
    run(check, make_cluster({"w-1": old, "c-1": old | {"maintain.pythons": "10 12"}}))
    with pytest.raises(ConfigError, match="c-2 cannot run"):
        run(check, make_cluster({"c-2": old}))


def test_first_up_looks_for_wheels_before_an_architecture_is_recorded(monkeypatch):
    asked = []
    monkeypatch.setattr(NodeInstaller, "list_archives", lambda _, *platform: asked.append(platform))
    run(CheckMaintenance(make_installer()), make_cluster({"c-1": {"arch": "arm64", "maintain.pythons": "11"}}))
    assert asked == [("arm64", 11)]


def test_account_that_sshd_lets_nobody_use_is_refused():
    with pytest.raises(ConfigError, match="log in to w-1"):
        run(CheckMaintenance(make_installer()), make_cluster({"w-1": {"maintain.root_barred": "yes"}}))


def test_secret_that_nobody_has_stops_up_but_no_plan_or_restore():
    del os.environ["NOTIFY_URL"]
    with pytest.raises(CredentialsError, match="NOTIFY_URL"):
        run(CheckMaintenance(make_installer()), make_cluster())
    for restores in (False, True):
        _, _, [warning] = run(
            InstallMaintenance(make_installer(rehearses=not restores), generate_ssh_key, restores), make_cluster()
        )
        assert "NOTIFY_URL" in warning


def test_new_servers_get_from_a_node_what_a_colleague_lacks():
    del os.environ["NOTIFY_URL"]
    [name] = read_secrets()
    _, sent, _ = run(
        InstallMaintenance(make_installer(), generate_ssh_key), make_cluster({"c-1": {f"maintain.file.{name}": "0"}})
    )
    secret = Put(path=f"{install_and_remove_steps.SECRETS}/{name}", content=Secret("held"), mode=0o600)
    assert secret in sent["c-2"] and secret not in sent["w-1"]


def test_environment_keeps_the_inherited_url_on_its_nodes(tmp_path, monkeypatch):
    [former] = read_secrets()
    (tmp_path / "sloth.yaml").write_text(json.dumps(describe()))
    (tmp_path / "other.yaml").write_text("metadata: {name: test}")
    installer = NodeInstaller(load(["sloth.yaml", "other.yaml"]), rehearses=False)
    with pytest.raises(CredentialsError, match="TEST_NOTIFY_URL"):
        run(CheckMaintenance(installer), make_cluster())

    def read_secret(_node, name):
        yield from ()
        return json.dumps({"references": {"any": f"value in {name}"}})

    monkeypatch.setattr("sloth.phases.maintenance.install._read_secret", read_secret)
    cluster = make_cluster({"c-1": {f"maintain.file.{former}": "0"}})
    run(CheckMaintenance(installer), cluster)
    sent = run(InstallMaintenance(installer, generate_ssh_key), cluster)[1]["c-1"]
    [secret] = [step for step in sent if isinstance(step, Put) and step.path.startswith(install_and_remove_steps.SECRETS)]
    assert json.loads(secret.content.reveal())["references"] == {'{"env": "TEST_NOTIFY_URL"}': f"value in {former}"}


def load_environment(folder, overlay="", **fields):
    (folder / "sloth.yaml").write_text(json.dumps(describe(notify={}, **fields)))
    (folder / "other.yaml").write_text(f"metadata: {{name: test}}\n{overlay}")
    return load(["sloth.yaml", "other.yaml"])


@pytest.mark.parametrize("token", [{}, {"token": {"env": "HCLOUD_TOKEN"}}], ids=["variable", "reference"])
def test_environment_gets_the_cloud_token_only_from_its_overlay(tmp_path, token):
    def install(overlay=""):
        fields = {"options": {"location": "fsn1", **token}, "selfHeal": ["workers"], "maintenance": {"window": "@weekly"}}
        return NodeInstaller(load_environment(tmp_path, overlay, **fields), rehearses=False)

    os.environ["OWN_TOKEN"] = "own"
    for overlay in ("", "spec: {providers: {hcloud: {location: nbg1}}}"):
        with pytest.raises(CredentialsError, match=r"spec\.providers\.hcloud\.token, which an environment does not inherit"):
            run(CheckMaintenance(install(overlay)), make_cluster())
    for variable in ("OWN_TOKEN", "HCLOUD_TOKEN"):
        found = install(f"spec: {{providers: {{hcloud: {{token: {{env: {variable}}}}}}}}}").read_secrets(Record(cluster="test"))
        assert found["login-hcloud"] == {"variables": {"HCLOUD_TOKEN": os.environ[variable]}}

    held = {f"maintain.file.{name}": "0" for name in install().read_secrets(Record(cluster="test"))}
    running = make_cluster(dict.fromkeys(("c-1", "c-2", "c-3"), held))
    sent = run(InstallMaintenance(install(), generate_ssh_key), running)[1]["c-1"]
    assert not [step for step in sent if install_and_remove_steps.SECRETS + "/" in (getattr(step, "path", "") or step.title)]


def test_spec_from_the_state_gives_an_environment_no_cloud_token(tmp_path):
    fields = {"options": {"location": "fsn1"}, "selfHeal": ["workers"], "maintenance": {"window": "@weekly"}}
    recorded = load_recorded_spec(load_environment(tmp_path, **fields).raw)

    def read_login(loaded, *overlays):
        installer = NodeInstaller(with_environment(loaded, overlays), rehearses=False)
        return installer.read_secrets(Record(cluster="test"))["login-hcloud"]

    assert isinstance(read_login(recorded, "other.yaml"), CredentialsError)
    assert read_login(recorded) == read_login(load(["sloth.yaml"]), "other.yaml") != {}
    assert not isinstance(read_login(recorded), CredentialsError)


def test_environment_keeps_the_inherited_bucket_keys_on_its_nodes(tmp_path, monkeypatch):
    def read_secret(_node, name):
        yield from ()
        return json.dumps({"references": {"any": f"value in {name}"}})

    fields = {"backup": BACKUP | KEYS, "maintenance": {"window": "@weekly"}}
    formers = list(read_secrets(describe(notify={}, **fields)))
    monkeypatch.setattr("sloth.phases.maintenance.install._read_secret", read_secret)
    cluster = make_cluster({"c-1": {f"maintain.file.{name}": "0" for name in formers}})
    sent = run(
        InstallMaintenance(NodeInstaller(load_environment(tmp_path, **fields), rehearses=False), generate_ssh_key), cluster
    )[1]
    files = [
        json.loads(step.content.reveal())
        for step in sent["c-1"]
        if isinstance(step, Put) and install_and_remove_steps.SECRETS in step.path
    ]
    assert len(formers) == 2
    assert [value for file in files for value in file["references"].values()] == [f"value in {name}" for name in formers]


def test_key_is_remembered_until_a_silent_node_has_lost_it():
    cluster = make_cluster({name: {"maintain.installed": "yes"} for name in ("c-1", "w-1")}, notify={})
    cluster = replace(cluster, record=replace(cluster.record, round_key=Secret("key")))
    for silent in ({"w-1": OSError()}, {}):
        record, sent, _ = run(InstallMaintenance(make_installer(), generate_ssh_key), cluster.with_silent(silent))
        assert (bool(record.round_key), set(sent)) == (bool(silent), {"c-1", "w-1"} - set(silent))


def test_only_the_control_plane_reaches_sshd():
    cluster = make_cluster()
    [script] = [
        step.content
        for step in install_and_remove_steps.install_ssh_server_steps(cluster.nodes[0], cluster)
        if step.title.endswith("/serve")
    ]
    script = script.partition("mkdir")[0] + "echo in"
    servers = [node.mesh_address for node in cluster.control_plane]
    for peer in ("", f"{servers[0]}0", *(node.mesh_address for node in cluster.nodes)):
        assert bool(subprocess.check_output(["/bin/sh", "-c", script], env={"SOCAT_PEERADDR": peer})) == (peer in servers)


@pytest.mark.parametrize(
    ("news", "due"), [({}, 600), ({"seen": {"a": 1}}, 300), ({"outbox": ["a"]}, 300), ({"jobs": ["os"]}, 300)]
)
def test_turns_are_skipped_until_a_round_is_due(news, due, tmp_path, monkeypatch):
    file, cluster = tmp_path / "round.json", make_cluster()
    file.write_bytes(MaintenanceState(**news).as_json())
    os.utime(file, (1010, 1010))  # the end of the round that began at 1000
    monkeypatch.setattr(install_and_remove_steps, "MAINTENANCE_STATE_FILE", str(file))
    script = install_and_remove_steps.install_service_steps(cluster.nodes[0], cluster, "release", 11)[1].content.replace(
        "exec ", "echo "
    )
    for turn in (-100, *range(100, 800, 100)):
        started = subprocess.check_output(["/bin/sh", "-c", f"date() {{ echo {1000 + turn}; }}\n{script}"])
        assert bool(started) == (turn < 0 or turn >= due)


def test_node_works_from_its_copy_and_runs_no_command_of_the_spec(tmp_path):
    document = describe(notify={"url": {"command": ["cat", str(tmp_path / "url")]}})
    (tmp_path / "url").write_text(URL)
    (tmp_path / "secrets").mkdir()
    for name, content in read_secrets(document).items():
        (tmp_path / "secrets" / name).write_text(json.dumps(content))
    (tmp_path / "url").unlink()
    for version in ("v1.36.2", "v1.36.1"):  # as after a restore
        record = Record(cluster="shop", document=document, kubernetes_version=version)
        (tmp_path / "state").write_bytes(b"head\n" + pack_replica(Export(record=record)))
        (tmp_path / version).mkdir()
        options, loaded = enter_node_workspace(tmp_path, tmp_path / "secrets", tmp_path / version)
        assert state_of(options, "shop").load().kubernetes_version == version
        assert loaded.spec.notify.url.value.reveal() == URL
    with pytest.raises(CredentialsError, match="only the operator's computer"):
        resolve_secret_references.resolve({"command": ["echo", "ran"]})


def test_copy_of_a_drill_has_no_rounds(tmp_path):
    source = load_recorded_spec(describe(maintenance={"window": "@weekly"}))
    assert not load_recorded_spec(build_drill_spec("drill", source, 2048, tmp_path)).spec.has_rounds


def with_machines(cluster, **fields):
    return replace(cluster, nodes=tuple(replace(node, machine=replace(node.machine, **fields)) for node in cluster.nodes))


@pytest.mark.parametrize(
    ("address", "outside", "sources"),
    [
        ("203.0.113.7", None, "203.0.113.7/32"),
        ("192.0.2.7", None, ""),
        ("10.0.0.2", "203.0.113.8/32", "10.0.0.2/32 203.0.113.8/32"),
        ("10.0.0.2", "", "10.0.0.2/32"),
        ("home.example.com", "203.0.113.8/32", "203.0.113.8/32"),
    ],
)
def test_node_records_the_addresses_that_the_firewall_lacks(monkeypatch, address, outside, sources):
    def ask(_):
        assert outside is not None, "a public address needs no question"
        if not outside:
            raise ConfigError("access/auto", "no service responded", hint="wait")
        return outside

    monkeypatch.setattr(detect_own_public_ip, "ask", ask)
    os.environ["SLOTH_NODE"] = "c-2"
    record, _, said = run(AllowOwnNode("hcloud"), with_machines(make_cluster(), address=address))
    detect_own_public_ip.forget()
    assert (record.node("c-2").ssh_sources.get("hcloud", ""), len(said)) == (sources, outside == "")


@pytest.mark.parametrize("has_rounds", [False, True])
@pytest.mark.parametrize("scales", [False, True])
def test_nodes_get_only_the_services_and_secrets_that_the_spec_asks_for(has_rounds, scales):
    pools = describe()["spec"]["pools"]
    pools[1] |= {"autoscale": {"min": 3, "max": 4}} if scales else {}
    fields = {"pools": pools, "notify": NOTIFY if has_rounds else {}, "backup": BACKUP | KEYS | {"schedule": "@daily"}}
    _, sent, _ = run(InstallMaintenance(make_installer(describe(**fields)), generate_ssh_key), make_cluster(**fields))
    titles = [step.title for step in sent.get("c-1", ())]
    assert ("start the timer of sloth maintain" in titles, "start the autoscaler's server" in titles) == (has_rounds, scales)
    if has_rounds != scales:
        assert f"remove {'sloth-maintain.timer' if scales else 'sloth-autoscaler.service'}" in titles
    secrets = json.dumps(read_secrets(describe(**fields)))
    assert ("of HCLOUD_TOKEN" in secrets, "of NODESECRETKEY" in secrets) == (scales, has_rounds)
    assert not any("secrets" in step.title or "autoscaler" in step.title for step in sent.get("w-1", ()))


@pytest.mark.parametrize(("own", "kept"), [("0.9.0", "0.10.0"), ("0.10.0.dev0", "0.10.0"), ("0.10.1", "0.10.1")])
def test_newer_sloth_stays_on_a_node(monkeypatch, own, kept):
    monkeypatch.setattr("sloth.phases.maintenance.install.__version__", own)
    cluster = make_cluster({"c-1": {"maintain.installed": "yes"}})
    cluster = replace(cluster, record=cluster.record.with_nodes({"c-1": {"round_version": "0.10.0"}}))
    record, sent, _ = run(InstallMaintenance(make_installer(), generate_ssh_key), cluster)
    assert (record.node("c-1").round_version, record.node("c-2").round_version) == (kept, own)
    assert any("start the timer" in step.title for step in sent["c-1"]) == (own == kept)


def test_rotation_replaces_the_rounds_key_on_own_hosts_for_good(monkeypatch):
    monkeypatch.setattr("sloth.operations.certificates.phase_rotate_tokens_mesh_ssh.check_logins", lambda *_: ())
    cluster = with_machines(make_cluster(), existing=True)
    old = replace(cluster.record, ssh_public_key="first", round_key=Secret("leaked"), round_public_key="leaked")
    record, sent, _ = run(RotateSshKey(generate_ssh_key, None), replace(cluster, record=old))
    assert with_newer_ssh_keys(old, record).round_key == record.round_key != old.round_key
    for node in cluster.nodes:
        [admitted] = [step.content for step in sent[node.name] if step.title.endswith("/authorized_keys")]
        assert record.round_public_key in admitted and "leaked" not in admitted


def test_recreated_machine_has_no_host_key_for_rounds():
    cluster = make_cluster()
    cluster = replace(cluster, record=cluster.record.with_nodes({"w-1": {"round_host_key": "former"}}))
    update = next(Machines._save_one_time_host_keys(SimpleNamespace(make_key=generate_ssh_key), cluster, ["w-1"]))
    assert not update.change(cluster.record).node("w-1").round_host_key


def test_uncleaned_control_plane_host_has_its_secrets_named():
    cluster = make_cluster(selfHeal=["workers"], maintenance=PRUNE, backup=BACKUP | KEYS)
    cluster = replace(cluster, record=replace(cluster.record, round_key=Secret("key")))
    for node in cluster.nodes:
        *_, last = clean_removed_host(None, None, node.lease, cluster)
        assert ("cloud's token" in last.text) == ("--backup-key" in last.text) == node.is_control_plane


def test_upgrade_records_no_edit_of_the_rounds():
    both = [describe(notify={}), describe(selfHeal=["services"], maintenance={"window": "@weekly"})]
    for applied, written in (both, both[::-1]):
        assert select_upgrade_settings(written, Record(cluster="shop", document=applied)) == applied


def test_rounds_without_a_window_keep_pins():
    assert with_applied_pins(Record(cluster="shop", pins="{}"), load_recorded_spec(describe())).pins


def test_lasting_failure_to_start_is_told_once_and_so_is_its_end(tmp_path, monkeypatch):
    sent, loaded, secrets = [], load_recorded_spec(describe()), tmp_path / "secrets"
    monkeypatch.setattr(
        notify_failed_start, "send_message", lambda spec, text: sent.append((spec.notify.url.value.reveal(), text))
    )
    secrets.mkdir()
    for name, content in read_secrets().items():
        (secrets / name).write_text(json.dumps(content))
    del os.environ["NOTIFY_URL"]
    notify_failed_start.record_successful_start(tmp_path, loaded)
    for count in (0, 1):
        for _ in range(2):
            notify_failed_start.report_failed_start(tmp_path, secrets, StateError("state/newer", "too new", hint="sloth up"))
        assert len(sent) == count
        os.utime(tmp_path / "start-failed", (0, 0))
    for _ in range(2):
        notify_failed_start.record_successful_start(tmp_path, loaded)
    (url, failure), (_, end) = sent
    assert url == URL and "too new" in failure and "Well again" in end
