"""Putting data back: nothing is deleted, nothing is begun that cannot be read, and a flag that forces is taken out again."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace

import pytest

from sloth.backup.state_entries import OperationResult, with_last_result, with_next_revision
from sloth.contracts.lifecycle import HasEtcd, Restores
from sloth.model.node_step_types import Ask, Put, Result
from sloth.model.secret import Secret
from sloth.model.secrets_at_rest_key_rotation import Encryption, advance_rotation, create_initial_encryption, start_key_rotation
from sloth.state.record_json import dump_record, parse_record
from sloth.testing.plugin_contract_checks import READING_VERBS
from tests.unit.distributions.kubeadm.clusters import KUBEADM, VERSION, cluster
from tests.unit.distributions.kubeadm.run import run

COVERS = ("sloth/backup/move_node_data_aside.py",)

SEED, OTHER = Secret("ab" * 32), Secret("cd" * 32)
THREE = cluster(3, 1)
FIRST = THREE.nodes[0]


def test_it_can():
    assert isinstance(KUBEADM, Restores) and isinstance(KUBEADM, HasEtcd)


def test_a_backup_holds_every_authority_and_no_certificate_of_a_node():
    paths = KUBEADM.backup_paths()
    assert {f"/etc/kubernetes/pki/{name}.key" for name in ("ca", "front-proxy-ca", "etcd/ca", "sa")} <= set(paths)
    assert not any("apiserver.crt" in path or path.endswith("pki") or "healthcheck" in path for path in paths)


def test_the_restored_member_is_alone_and_watchers_notice():
    done = run(KUBEADM.restore(FIRST, THREE, "/folder"))
    text = done.text("restore the snapshot")
    assert f"--initial-cluster control-1=https://{FIRST.mesh_address}:2380 " in text
    assert "--bump-revision 1000000000 --mark-compacted" in text
    assert '--initial-cluster-token "$(cat /proc/sys/kernel/random/uuid)"' in text
    assert done.titles.index("switch etcd to the restored data") < done.titles.index("kubeadm init on the restored data")
    assert done.titles[-1] == "record the membership"
    assert any(isinstance(step, Put) and "kubeadm.k8s.io" in str(step.content) for step in done.steps)


@pytest.mark.parametrize(("restored", "again"), [("hcloud://1", True), ("hcloud://42", False), ("", False)])
def test_a_restored_node_on_a_new_machine_registers_again(tmp_path, restored, again):
    machine = replace(FIRST.machine, provider_id="hcloud://42")
    done = run(KUBEADM.restore(replace(FIRST, machine=machine), THREE, "/folder"))
    [step] = [step for step in done.steps if step.title == "register the node with the id of its new machine"]
    for name in ("kubectl", "systemctl", "kubeadm"):
        (tmp_path / name).write_text(
            f'#!/bin/sh\necho {name} "$@" >>{tmp_path}/log\ncase "$*" in *jsonpath*) echo {restored};; esac\n'
        )
        (tmp_path / name).chmod(0o755)
    path = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    subprocess.run(["sh", "-c", f"{{ {step.unless}; }} || {{ {step.run}; }}"], env=path, check=True)
    said = [line.split()[:3] for line in (tmp_path / "log").read_text().splitlines()]
    assert (["kubectl", "delete", "node"] in said and ["systemctl", "restart", "kubelet"] in said) is again


@pytest.mark.parametrize(
    ("cni", "restored", "deleted"),
    [
        ("cilium", "10.42.7.0/24", ["node"]),
        ("calico", "10.42.7.0/24", ["node"]),
        ("cilium", FIRST.lease.pod_cidr, []),
        ("mesh", "10.42.7.0/24", []),
    ],
)
def test_a_restored_node_with_another_pod_cidr_registers_again(tmp_path, cni, restored, deleted):
    spec = replace(THREE.spec, network=replace(THREE.spec.network, cni=cni))
    steps = [step for step in run(KUBEADM.restore(FIRST, replace(THREE, spec=spec), "/folder")).steps if "pod CIDR" in step.title]
    tools = f"""systemctl() {{ :; }}; kubeadm() {{ :; }}
    kubectl() {{ case $1 in delete) echo "$2" >>deleted ;; get) [ -s deleted ] || echo {restored} ;; esac; }}"""
    (tmp_path / "deleted").touch()
    for step in steps:
        subprocess.run(["sh", "-c", f"{tools}; {{ {step.unless}; }} || {{ {step.run}; }}"], cwd=tmp_path, check=True)
    assert (tmp_path / "deleted").read_text().split() == deleted


def test_existing_hosts_have_no_id_to_compare():
    assert not [title for title in run(KUBEADM.restore(FIRST, THREE, "/folder")).titles if "new machine" in title]


def test_the_text_that_halts_is_a_shell_program():
    [step] = run(KUBEADM.halt(FIRST, THREE)).steps
    subprocess.run(["sh", "-n"], input=step.run, text=True, check=True)


@pytest.mark.parametrize("alone", [True, False])
def test_forcing_is_for_one_start_only(alone):
    answers = {"check whether etcd has a single member": Result(exit=0 if alone else 1)}
    done = run(KUBEADM.force_alone(FIRST, THREE), answers)
    forced = [title for title in done.titles if title in ("save etcd's current data", "restart etcd with a single member")]
    assert forced == ([] if alone else ["save etcd's current data", "restart etcd with a single member"])
    assert done.titles[-2:] == ["restore etcd's normal start", "wait for the API server of this node"]


MANIFEST = """spec:
  containers:
  - command:
    - etcd
    - --advertise-client-urls=https://10.90.0.1:2379
    - --data-dir=/var/lib/etcd
    image: registry.k8s.io/etcd:3.6.8-0
"""


def test_the_flag_goes_in_beside_the_others_and_out_again(tmp_path):
    path = tmp_path / "etcd.yaml"
    path.write_text(MANIFEST)
    done = run(KUBEADM.force_alone(FIRST, THREE), {"check whether etcd has a single member": Result(exit=1)})
    real = "/etc/kubernetes/manifests/etcd.yaml"
    aside = ("/etc/kubernetes/sloth-etcd.new", str(tmp_path / "aside"))
    into = done.text("restart etcd with a single member").partition(" && { systemctl")[0].replace(real, str(path)).replace(*aside)
    subprocess.run(["sh", "-c", into], check=True)
    assert "    - etcd\n    - --force-new-cluster=true\n    - --advertise" in path.read_text()
    out = done.text("restore etcd's normal start").replace(real, str(path)).replace(*aside)
    subprocess.run(["sh", "-c", out], check=True)
    assert path.read_text() == MANIFEST


def written(now):
    """The configuration, as a node gets it and a backup holds it."""
    done = run(KUBEADM.restore(FIRST, replace(THREE, record=replace(THREE.record, encryption=now.dump())), "/folder"))
    [step] = [step for step in done.steps if isinstance(step, Put) and step.path == KUBEADM.encryption_file()]
    return step.content.reveal()


@pytest.mark.parametrize(
    "now",
    [
        create_initial_encryption(SEED),
        start_key_rotation(create_initial_encryption(SEED), OTHER),
        advance_rotation(start_key_rotation(create_initial_encryption(SEED), OTHER)),
        start_key_rotation(Encryption(), SEED),
        Encryption(),
    ],
)
def test_keys_of_secrets_are_read_back_from_the_file_in_a_backup(now):
    assert KUBEADM.encryption_file() in KUBEADM.backup_paths()
    found = KUBEADM.read_encryption(written(now))
    assert (found.providers, found.keys, found.serial) == (now.providers, now.keys, now.serial)


def test_a_configuration_that_is_not_sloths_is_refused():
    text = written(create_initial_encryption(SEED)).replace("secretbox", "aesgcm")
    with pytest.raises(ValueError, match="aesgcm"):
        KUBEADM.read_encryption(text)


def test_the_records_configuration_is_there_before_the_data_and_stays(tmp_path):
    record = replace(THREE.record, encryption=create_initial_encryption(SEED).dump())
    done = run(KUBEADM.restore(FIRST, replace(THREE, record=record), "/folder"))
    write = done.titles.index("write /etc/sloth/apiserver/encryption.json")
    assert write < done.titles.index("restore the cluster's keys") < done.titles.index("restore the snapshot")
    assert "--exclude=etc/sloth/apiserver/encryption.json" in done.text("restore the cluster's keys")


UNKNOWN_CA = "Unable to connect to the server: tls: failed to verify certificate: x509: certificate signed by unknown authority"


@pytest.mark.parametrize(
    ("said", "code", "known"),
    [
        ('{"kind":"APIVersions"}', 0, True),
        (UNKNOWN_CA, 1, False),
        ("error: You must be logged in to the server (Unauthorized)", 1, False),
        ("The connection to the server 127.0.0.1:6444 was refused - did you specify the right host or port?", 1, True),
    ],
)
def test_a_worker_asks_with_its_own_certificate_whether_it_is_trusted(tmp_path, said, code, known):
    """As kubectl words it; a control plane that does not answer has not refused anybody."""
    [ask] = run(KUBEADM.belongs(THREE.nodes[3], THREE, None)).steps
    for name, text in (("kubectl", f"echo '{said}'; exit {code}"), ("sleep", ":")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    path = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert (subprocess.run(["sh", "-c", ask.run], check=False, env=path, timeout=60).returncode == 0) is known


def test_questions_read():
    done = run(KUBEADM.force_alone(FIRST, THREE))
    for step in done.steps:
        if isinstance(step, Ask):
            assert step.run.split()[0] in READING_VERBS


def test_the_scratch_etcd_comes_from_the_image_that_is_there():
    begin, end = KUBEADM.scratch_etcd(THREE)
    assert "registry.k8s.io/etcd:" in begin and "images mount" in begin
    assert "unmount --rm" in end
    bare = KUBEADM.scratch_etcd(cluster(1, delivery=type(THREE.delivery)()))
    assert "manifests/etcd.yaml" in bare[0]


def test_the_tool_that_restores_is_on_control_plane_nodes():
    [need] = [need for need in KUBEADM.needs(VERSION) if need.name == "etcdutl"]
    assert need.roles == ("control-plane",)


def test_in_any_order_of_backups_revisions_only_rise():
    record = with_last_result(THREE.record, "restored", OperationResult(name="by an older sloth", at=0, seconds=1.0))
    record = parse_record(dump_record(replace(record, schema=1)))
    highest = 10**9 + 500
    for snapshot in (500, 500, 20, 4 * 10**9 + 900, 20):
        record = with_next_revision(record, snapshot)
        words = run(KUBEADM.restore(FIRST, replace(THREE, record=record), "/folder")).text("restore the snapshot").split()
        first = snapshot + int(words[words.index("--bump-revision") + 1])
        assert first >= highest + 10**9
        highest = first
