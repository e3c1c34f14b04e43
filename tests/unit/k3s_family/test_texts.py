"""The texts that go onto nodes: they parse as what they are, and the small ones run for real."""

from __future__ import annotations

import hashlib
import os
import subprocess
from dataclasses import replace
from pathlib import Path
from shlex import quote

import pytest

from sloth.certificates.distribution_protocols import Certificates
from sloth.contracts.distribution import Distribution
from sloth.contracts.lifecycle import HasEtcd, HasKubectl, Recognizes, Restores, Upgrades
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Do, Put, Result, Step, Wait
from sloth.model.secret import Secret
from sloth.node_setup.local_api_load_balancer import BALANCER_CONFIG
from sloth.phases.hosts.record_changes_for_undo import build_mesh_inventory_steps, build_prepare_inventory_steps
from sloth.testing.plugin_contract_checks import check_steps
from tests.unit.distributions.kubeadm.clusters import kubernetes
from tests.unit.distributions.kubeadm.run import run

from .clusters import BOTH, CONTAINER, INFO, K3S, NAMES, RKE2, cluster, files, variant_of

COVERS = ("sloth/phases/hosts/record_changes_for_undo.py",)

both = pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
SNAPSHOT = "/var/lib/sloth/restore"


def everything(plugin: Distribution) -> list[Step]:
    assert isinstance(plugin, Upgrades) and isinstance(plugin, Restores) and isinstance(plugin, Certificates)
    plain, local = cluster(plugin, 3, 2), cluster(plugin, 3, 2, CONTAINER)
    hard = cluster(
        plugin, 1, 1, spec=kubernetes(options={"hardening": "cis"}, registries={"docker.io": ("https://m.example.com",)})
    )
    steps = [step for of in (plain, local, hard) for node in of.nodes for step in plugin.prepare(node, of)]
    first, second, worker = plain.nodes[0], plain.nodes[1], plain.nodes[3]
    for seen in ("", "left", "member", "answers"):
        tokens = {"read the server token": f"K10{'ab' * 32}::server:s", "read the agent token": "a"}
        answers = {"read the node's state": seen, "check whether the membership works": Result(exit=1), **tokens}
        scripts = [plugin.first_server(first, plain), plugin.join(second, plain, INFO), plugin.join(worker, plain, INFO)]
        scripts += [plugin.settle(first, plain), plugin.evict(first, "work-1", plain), plugin.remove(second, plain)]
        scripts += [plugin.upgrade(node, plain, first=False) for node in (first, worker)]
        scripts += [plugin.renew(first, plain), plugin.halt(first, plain), plugin.restore(first, plain, SNAPSHOT)]
        steps += [step for script in scripts for step in run(script, answers).steps]
        steps += run(plugin.join_info(first, plain), answers).steps
    alone = {"check whether etcd has a single member": Result(exit=1)}
    return steps + run(plugin.force_alone(first, plain), alone).steps


def shell_texts(plugin: Distribution) -> dict[str, str]:
    texts = {"probe": plugin.probe()}
    for number, step in enumerate(everything(plugin)):
        match step:
            case Put() if str(step.content).startswith("#!/bin/sh"):
                texts[f"{number} {step.path}"] = str(step.content)
            case Do():
                texts[f"{number} {step.title}"] = step.run
                texts[f"{number} unless {step.title}"] = step.unless or ":"
            case Ask():
                texts[f"{number} {step.title}"] = step.run
            case Wait():
                texts[f"{number} {step.title}"] = f"{step.until}\n{step.diagnose}"
    return texts


@both
def test_every_shell_text_parses(plugin: Distribution) -> None:
    together = shell_texts(plugin)
    for name, text in {text: name for name, text in together.items()}.items():
        done = subprocess.run(["sh", "-n"], input=name, text=True, capture_output=True, check=False)
        assert done.returncode == 0, f"{text}: {done.stderr}"


@both
def test_steps_keep_the_contract(plugin: Distribution) -> None:
    assert check_steps(everything(plugin)) == []


@both
def test_no_script_names_a_secret_in_a_command(plugin: Distribution) -> None:
    for name, text in shell_texts(plugin).items():
        assert "password-0123456789" not in text, name


@both
def test_every_failure_of_a_step_has_a_hint(plugin: Distribution) -> None:
    silent = {"record the membership", "apply kernel settings", "restore the cluster's tokens"}
    for step in everything(plugin):
        if isinstance(step, (Do, Wait)) and not step.title.startswith("install /"):
            assert step.hint or step.title in silent, step.title


@both
def test_the_probe_only_reads_and_prints_facts(plugin: Distribution) -> None:
    done = subprocess.run(["sh", "-s"], input=plugin.probe(), text=True, capture_output=True, check=False)
    lines = done.stdout.splitlines()
    assert lines and all("=" in line for line in lines) and "kube.state=none" in lines


def probe(plugin: Distribution, root: Path, *present: str) -> dict[str, str]:
    """The probe's answers on a host below `root` that has these files; a leading `=` marks their owner's folder."""
    for path in present:
        file = root / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("x")
    text = plugin.probe()
    for folder in ("/var/lib/rancher", "/etc/rancher", "/etc/sloth", "/etc/systemd", "/usr/local/bin"):
        text = text.replace(folder, f"{root}{folder}")
    path = f"{root}/stubs:{os.environ['PATH']}"
    done = subprocess.run(["sh", "-s"], input=text, text=True, capture_output=True, check=False, env={**os.environ, "PATH": path})
    return dict(line.split("=", 1) for line in done.stdout.splitlines())


@both
def test_the_state_of_a_node(plugin: Distribution, tmp_path: Path) -> None:
    variant = variant_of(plugin)
    agent = [f"{variant.data}/agent/client-kubelet.crt", variant.kubelet_kubeconfig]
    states = {
        "bare": ([], "none"),
        "images": ([f"{variant.data}/agent/images/x.tar.zst", variant.config], "none"),
        "begun": ([variant.membership], "broken"),
        "cut-off": ([variant.membership, *agent], "broken"),
        "member": ([variant.membership, variant.note, *agent], "joined"),
    }
    if variant.tombstone:
        states["taken-out"] = ([variant.membership, variant.note, *agent, variant.tombstone], "broken")
    assert {name: probe(plugin, tmp_path / name, *present)["kube.state"] for name, (present, _) in states.items()} == {
        name: wanted for name, (_, wanted) in states.items()
    }


MEMBERS = """8e9e05c52164694d, started, control-1-1a2b3c4d, https://10.90.0.1:2380, https://10.90.0.1:2379, false
91bc3c398fb3c146, started, control-3-5e6f7a8b, https://10.90.0.3:2380, https://10.90.0.3:2379, false
"""


@pytest.mark.parametrize(
    ("ready", "listed", "state"),
    [
        (False, MEMBERS, "broken"),
        (False, MEMBERS.replace("10.90.0.3", "10.90.0.2"), "joined"),  # it is a member, and only down
        (False, "", "joined"),  # nobody answers: nothing is known, and its data may be the last there is
        (True, MEMBERS, "joined"),
    ],
)
def test_rke2_asks_the_other_servers_whether_a_silent_member_was_taken_out(
    tmp_path: Path, ready: bool, listed: str, state: str
) -> None:
    """RKE2 runs etcd as a pod, which leaves no file when its member is removed."""
    of, variant = cluster(RKE2, 3), variant_of(RKE2)
    made = files(RKE2, of, of.nodes[1])
    for path in (variant.config, BALANCER_CONFIG):
        file = tmp_path / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(made[path])
    stubs = tmp_path / "stubs"
    stubs.mkdir()
    (stubs / "curl").write_text(f"#!/bin/sh\n{'exit' if ready else 'exit 7'}\n")
    (stubs / "members").write_text(listed)
    (stubs / "etcdctl").write_text(f'#!/bin/sh\necho "$@" >{stubs}/asked\ncat {stubs}/members\n[ -s {stubs}/members ]\n')
    for stub in stubs.iterdir():
        stub.chmod(0o755)
    present = [variant.note, variant.kubelet_kubeconfig, variant.etcd.key, f"{variant.data}/server/db/etcd/member/wal"]
    assert probe(RKE2, tmp_path, *present)["kube.state"] == state
    if not ready:
        assert "--endpoints=https://10.90.0.1:2379,https://10.90.0.3:2379 " in (stubs / "asked").read_text(), "not itself"


def test_whether_secrets_are_encrypted_is_seen_on_servers_with_data(tmp_path: Path) -> None:
    variant = variant_of(K3S)
    data, keys = f"{variant.data}/server/db/etcd/member/wal", f"{variant.data}/server/cred/encryption-config.json"
    assert "kube.secrets" not in probe(K3S, tmp_path / "bare", f"{variant.data}/server/db/etcd/name")
    assert probe(K3S, tmp_path / "plain", data)["kube.secrets"] == "plain"
    assert probe(K3S, tmp_path / "on", data, keys)["kube.secrets"] == "encrypted"


@both
def test_the_version_is_read_from_the_note_and_asked_where_the_binary_changed(plugin: Distribution, tmp_path: Path) -> None:
    binary = tmp_path / "usr/local/bin" / plugin.name
    binary.parent.mkdir(parents=True)
    binary.write_text(f"#!/bin/sh\necho '{plugin.name} version v9.9.9+x (abcdef)'\necho go version go1\n")
    binary.chmod(0o755)
    assert "kube.version" not in probe(plugin, tmp_path), "the host's own program is not started"
    status = binary.stat()
    note = tmp_path / variant_of(plugin).version_note.lstrip("/")
    note.parent.mkdir(parents=True)
    note.write_text("1:1 v1.0.0\n")
    assert probe(plugin, tmp_path)["kube.version"] == "v9.9.9+x"
    note.write_text(f"{status.st_size}:{int(status.st_mtime)} v1.2.3+noted\n")
    assert probe(plugin, tmp_path)["kube.version"] == "v1.2.3+noted"


@both
def test_nothing_that_was_put_on_a_host_stays(plugin: Distribution) -> None:
    """Every file that any script writes is below something that the inventory notes."""
    of = cluster(plugin, 3, 2, CONTAINER)
    noted = set()
    for node in (*of.nodes, *cluster(plugin, 3, 2).nodes):  # containers install no packages
        host = replace(node, machine=replace(node.machine, existing=True))
        for steps in (
            build_mesh_inventory_steps(host, of),
            build_prepare_inventory_steps(plugin, host, of, plugin.prepare(host, of)),
        ):
            noted |= set(steps[-1].run.split())
    written = {each.path for each in everything(plugin) if isinstance(each, Put)}
    assert [path for path in written if not noted & {path, *map(str, Path(path).parents)}] == []


@both
def test_removal_ends_processes_before_mounts_and_interfaces(plugin: Distribution) -> None:
    of = cluster(plugin, 1, 1)
    text = "".join(step.run for step in run(plugin.remove(of.nodes[0], of)).steps)
    order = ["systemctl stop", "containerd-shim", "umount -l", "link delete", "iptables"]
    assert [text.index(each) for each in order] == sorted(text.index(each) for each in order)


@both
def test_what_can_be_done_later(plugin: Distribution) -> None:
    for ability in (HasEtcd, HasKubectl, Upgrades, Restores, Certificates):
        assert isinstance(plugin, ability)


def node_of(plugin: Distribution, index: int) -> Node:
    return cluster(plugin, 3, 2).nodes[index]


@both
@pytest.mark.parametrize("index", [0, 3], ids=["server", "agent"])
def test_an_upgrade_replaces_the_files_then_restarts_once_and_waits_for_the_version(plugin: Distribution, index: int) -> None:
    assert isinstance(plugin, Upgrades)
    of = cluster(plugin, 3, 2, version=plugin.versions()[0])
    node = of.nodes[index]
    done = run(plugin.upgrade(node, of, first=index == 0))
    unit = variant_of(plugin).unit(server=index == 0)
    restart = f"restart {unit} with the new version"
    assert done.titles[0] == f"install /usr/local/bin/{plugin.name}" and done.titles[-2:] == [
        restart,
        f"wait until {node.name} runs {of.version}",
    ]
    assert done.text(restart) == ("/usr/local/lib/sloth/restart-server" if index == 0 else f"systemctl restart {unit}")
    (step,) = [step for step in done.steps if step.title == restart]
    assert isinstance(step, Do) and f"-nt /run/sloth/{unit}.loaded" in step.unless, "a node that has it is left alone"


@both
def test_a_restore_uses_the_variants_own_reset_and_forgets_old_passwords(plugin: Distribution) -> None:
    assert isinstance(plugin, Restores)
    of, variant = cluster(plugin, 3, 2), variant_of(plugin)
    done = run(plugin.restore(of.nodes[0], of, SNAPSHOT))
    text = done.text("restore the snapshot")
    assert f"{variant.binary} server --cluster-reset --cluster-reset-restore-path={SNAPSHOT}/etcd.db" in text
    membership = [str(step.content) for step in done.steps if isinstance(step, Put) and step.path == variant.membership]
    assert "server:" not in membership[0] and variant.join_url in membership[1], "a reset is refused where a server is named"
    (forget,) = [step for step in done.steps if step.title == "delete the nodes' old passwords"]
    assert isinstance(forget, Wait) and done.titles.index(forget.title) < done.titles.index(
        "wait until the node is a working member"
    )
    assert done.titles[-1] == "record the membership"
    assert set(plugin.backup_paths()) == {variant.server_token, variant.agent_token}


@both
def test_a_worker_belongs_to_the_control_plane_whose_token_it_has(plugin: Distribution) -> None:
    """What it joined with is compared with what it would join with now."""
    assert isinstance(plugin, Recognizes)
    of = cluster(plugin, 1, 1)
    worker = of.nodes[1]
    (token,) = [
        step
        for step in run(plugin.join(worker, of, INFO), {"read the node's state": ""}).steps
        if isinstance(step, Put) and step.path == variant_of(plugin).agent_token
    ]
    assert isinstance(token.content, Secret)
    for text, known in ((token.content.reveal(), True), ("K10ab::node:of-after-a-rotation", False)):
        said = f"{hashlib.sha256(text.encode()).hexdigest()}  {token.path}"
        assert run(plugin.belongs(worker, of, INFO), {"check whether the node's token is valid": said}).value is known


@both
def test_passwords_of_all_nodes_are_forgotten_in_one_request(plugin: Distribution) -> None:
    """A server whose node is refused ends some seconds after each start: there may be no time for a second request."""
    assert isinstance(plugin, Restores)
    of = cluster(plugin, 1, 1)
    (forget,) = [
        step for step in run(plugin.restore(of.nodes[0], of, SNAPSHOT)).steps if step.title.startswith("delete the nodes")
    ]
    assert isinstance(forget, Wait) and forget.until.count("kubectl --kubeconfig") == 1 and forget.every < 1
    names = f"control-1.node-password.{plugin.name} work-1.node-password.{plugin.name}"
    assert f"delete secret {names} --ignore-not-found" in forget.until and "--server" not in forget.until


@both
def test_a_member_that_is_alone_already_is_left_alone(plugin: Distribution) -> None:
    assert isinstance(plugin, Restores)
    of = cluster(plugin, 3, 0)
    assert run(plugin.force_alone(of.nodes[0], of), {"check whether etcd has a single member": Result()}).titles == [
        "check whether etcd has a single member"
    ]
    done = run(plugin.force_alone(of.nodes[0], of), {"check whether etcd has a single member": Result(exit=1)})
    assert done.titles.index("save etcd's current data") < done.titles.index("restart etcd with a single member")
    assert "restore-path" not in done.text("restart etcd with a single member")


@both
def test_certificates_are_named_once_each(plugin: Distribution) -> None:
    assert isinstance(plugin, Certificates)
    found = plugin.certificates()
    assert len({each.path for each in found}) == len(found) and len({each.name for each in found}) == len(found)
    assert sum(each.authority for each in found) == 5


def test_disabled_dns_is_not_waited_for() -> None:
    off = cluster(RKE2, 1, 1, spec=kubernetes(options={"disable": ["rke2-coredns"]}))
    assert "rollout" not in str(run(RKE2.settle(off.nodes[0], off)).steps[-1])
    on = cluster(RKE2, 1, 1)
    assert "deployment/rke2-coredns-rke2-coredns" in str(run(RKE2.settle(on.nodes[0], on)).steps[-1])


@both
def test_the_variants_own_role_label_is_not_fought_over(plugin: Distribution) -> None:
    of = cluster(plugin, 1, 1)
    lines = "\n".join(f'{node.name}\t{{"node-role.kubernetes.io/control-plane": "true"}}\t\t\t' for node in of.nodes)
    done = run(plugin.settle(of.nodes[0], of), {"read the nodes": lines})
    assert not [step for step in done.steps if isinstance(step, Do) and "node-role.kubernetes.io/control-plane=" in step.run]


@both
def test_scripts_are_short(plugin: Distribution) -> None:
    of = cluster(plugin, 3, 2)
    assert len(run(plugin.settle(of.nodes[0], of)).trips) == 2 and len(run(plugin.remove(of.nodes[0], of)).trips) == 1
    assert files(plugin, of)


@both
def test_evidence_has_the_last_errors_of_kubelet_and_containerd(plugin: Distribution, tmp_path: Path) -> None:
    """RKE2's write to files of their own, and so does K3s' containerd."""
    text = files(plugin, cluster(plugin))["/usr/local/lib/sloth/kube-why"]
    logs = {
        "agent/logs/kubelet.log": 'E1218 17:00:00 run.go:72] "command failed" err="failed to load config"\nI1218 fine\n',
        "agent/containerd/containerd.log": 'time="x" level=error msg="no space left"\ntime="x" level=info msg="fine"\n',
    }
    for name, content in logs.items():
        log = tmp_path / variant_of(plugin).data.lstrip("/") / name
        log.parent.mkdir(parents=True, exist_ok=True)
        log.write_text(content)
    text = text.replace("/var/lib/rancher", f"{tmp_path}/var/lib/rancher")
    said = subprocess.run(["sh", "-s"], input=text, text=True, capture_output=True, check=True).stdout
    assert "failed to load config" in said and "no space left" in said and "fine" not in said


@pytest.mark.needs("ps")
def test_etcd_has_ended_before_its_data_is_copied(tmp_path: Path) -> None:
    """RKE2's etcd is a pod: it outlives the unit."""
    of = cluster(RKE2, 3, 0)
    steps = run(RKE2.force_alone(of.nodes[0], of), {"check whether etcd has a single member": Result(exit=1)}).steps  # type: ignore[attr-defined]
    (keep,) = [step for step in steps if isinstance(step, Do) and step.title == "save etcd's current data"]
    data = tmp_path / "var/lib/rancher/rke2/server/db/etcd"
    (data / "member").mkdir(parents=True)
    (data / "config").write_text("")
    (data / "member/written").write_text("no")
    # As a member that closes its files in the moment in which it is told to end.
    member = f"trap 'echo yes >{data}/member/written; exit' TERM; while :; do sleep 0.05; done"
    etcd = subprocess.Popen(["bash", "-c", f"exec -a etcd bash -c {quote(member)} --config-file={data}/config"])
    try:
        wanted = ["etcd", "-c", member, f"--config-file={data}/config"]
        while Path(f"/proc/{etcd.pid}/cmdline").read_text().split("\0")[:-1] != wanted:
            pass
        text = keep.run.replace("/var/lib/", f"{tmp_path}/var/lib/").replace("/etc/", f"{tmp_path}/etc/")
        text = text.replace("etcd --config-file", "etcd .*--config-file")
        subprocess.run(["sh", "-s"], input=f"systemctl() {{ :; }}\nsync() {{ :; }}\n{text}", text=True, check=True)
        assert next(tmp_path.glob("var/lib/sloth/aside/*/etcd/member/written")).read_text() == "yes\n"
    finally:
        etcd.kill()
        etcd.wait()
