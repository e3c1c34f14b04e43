"""`sloth export`, read by the tools that it is for, and `sloth state diff`."""

import json
import re
import shlex
import shutil
import subprocess
from types import SimpleNamespace

import pytest
import yaml

from sloth.model.node import Login
from sloth.operations.export import render_node_inventories, ssh_files
from tests import tools

COVERS = ("sloth/operations/export", "sloth/state/diff_revisions.py")


def read(*words, **settings):
    return subprocess.run(words, capture_output=True, text=True, check=True, **settings).stdout


@pytest.fixture
def made(sloth):
    assert sloth("up").exit_code == 0

    def export(*words):
        done = sloth("export", *words)
        assert done.exit_code == 0, done.output
        return done.stdout

    return export


@pytest.mark.skipif(not shutil.which("ssh"), reason="needs ssh")
def test_ssh_reads_its_configuration(made, world, tmp_path):
    folder = tmp_path / "with space"
    text = made("ssh-config", "--keys", str(folder))
    assert text.strip() == (folder / "demo.config").read_text().strip()
    found = dict(line.split(" ", 1) for line in read("ssh", "-G", "-F", folder / "demo.config", "work-1.demo").splitlines())
    host = next(each for each in world.machines.survey() if each.name == "work-1")
    assert (found["hostname"], found["port"], found["user"]) == (host.address, str(host.port), host.user)
    assert (found["stricthostkeychecking"], found["hostkeyalias"]) == ("true", "work-1.demo")
    assert found["userknownhostsfile"] == str(folder / "demo.known_hosts")
    key = folder / "demo-1.key"
    assert found["identityfile"] == str(key)
    assert {path.stat().st_mode & 0o077 for path in (folder, *folder.iterdir())} == {0}
    assert "PRIVATE KEY" in key.read_text()
    assert "PRIVATE KEY" not in text
    assert (folder / "demo.known_hosts").read_text().startswith("cp-1.demo ssh-ed25519 ")


def test_an_inventory_has_groups_for_roles_and_pools(made, tmp_path):
    plain = yaml.safe_load(made("ansible"))["all"]
    assert list(plain["children"]["worker"]["hosts"]) == list(plain["children"]["pool_work"]["hosts"]) == ["work-1", "work-2"]
    assert list(plain["children"]["control_plane"]["hosts"]) == ["cp-1"]
    with_keys = yaml.safe_load(made("ansible", "--keys", str(tmp_path / "keys")))["all"]["hosts"]["cp-1"]
    assert with_keys["ansible_ssh_common_args"] == f"-F {tmp_path}/keys/demo.config"


def test_ansible_reads_its_inventory(made, tmp_path):
    (tmp_path / "inventory.yaml").write_text(made("ansible"))
    program = tools.conda("ansible-core", "2.20.3") / "ansible-inventory"
    found = json.loads(read(program, "-i", tmp_path / "inventory.yaml", "--list"))
    assert found["pool_work"]["hosts"] == ["work-1", "work-2"]
    assert found["_meta"]["hostvars"]["cp-1"]["mesh_address"].startswith("10.90.")


def test_targets_have_labels(made):
    groups = json.loads(made("prometheus", "--port", "9200"))
    assert [each["labels"]["node"] for each in groups] == ["cp-1", "work-1", "work-2"]
    assert groups[0]["targets"] == ["10.90.0.1:9200"]


def test_prometheus_reads_its_targets(made, tmp_path):
    (tmp_path / "nodes.json").write_text(made("prometheus"))
    jobs = [{"job_name": "nodes", "file_sd_configs": [{"files": ["nodes.json"]}]}]
    (tmp_path / "prometheus.yml").write_text(yaml.safe_dump({"scrape_configs": jobs}))
    read(tools.debian("prometheus") / "usr/bin/promtool", "check", "config", "prometheus.yml", cwd=tmp_path)


def test_terraform_reads_its_variables(made, tmp_path, monkeypatch):
    monkeypatch.setenv("CHECKPOINT_DISABLE", "1")
    folder = tmp_path / "module"
    folder.mkdir()
    (folder / "cluster.tfvars.json").write_text(made("terraform"))
    (folder / "main.tf").write_text(
        'variable "cluster" { type = any }\n'
        'output "mesh" { value = { for name, node in var.cluster.nodes : name => node.mesh_address } }\n'
    )
    terraform = tools.conda("terraform", "1.15.5") / "terraform"
    read(terraform, "apply", "-auto-approve", "-no-color", "-var-file=cluster.tfvars.json", cwd=folder)
    assert json.loads(read(terraform, "output", "-json", "mesh", cwd=folder))["cp-1"] == "10.90.0.1"


def test_a_folder_that_cannot_be_written(sloth, tmp_path):
    assert sloth("up").exit_code == 0
    (tmp_path / "file").write_text("")
    done = sloth("export", "ansible", "--keys", str(tmp_path / "file"))
    assert done.exit_code == 2
    assert "usage/export-folder" in done.stderr


def test_revisions_are_compared_without_their_secrets(world, sloth, envelope):
    assert sloth("up").exit_code == 0
    first = envelope("state", "list", "-c", "demo")[1]["data"]["versions"][-1]["revision"]
    rows = {row["path"]: row for row in envelope("state", "diff", str(first))[1]["data"]["changes"]}
    assert rows["kubeconfig"]["after"] == "a secret"
    text = sloth("state", "diff", str(first)).stdout
    assert "+ kubeconfig: a secret" in text
    assert "PRIVATE" not in text
    same = envelope("state", "diff", str(first), str(first))[1]["data"]
    assert same["changes"] == []
    assert envelope("state", "diff", "0", str(first))[1]["errors"][0]["code"] == "state/one-revision"


@pytest.mark.skipif(not shutil.which("ssh"), reason="needs ssh")
@pytest.mark.parametrize("address", ["2001:db8::1", "jump.example.com"])
def test_ssh_reads_the_way_through_a_bastion(tmp_path, address):
    bastion = Login(node=f"bastion {address}", address=address, port=2222, user="ann@corp", host_keys=())
    login = Login(node="cp-1", address="2001:db8::2", port=22, user="root", host_keys=(), bastion=bastion)
    node = SimpleNamespace(name="cp-1", role="control-plane", mesh_address="10.90.0.1", lease=SimpleNamespace(pool="cp"))
    cluster = render_node_inventories.Cluster("rack", ((node, login),))
    ssh = ssh_files.write_ssh_files(tmp_path / 'a "b" 100%', cluster)

    def settings(*words):
        return dict(line.split(" ", 1) for line in read("ssh", "-G", *words).splitlines())

    jump = settings("-F", ssh.config, settings("-F", ssh.config, "cp-1.rack")["proxyjump"])
    assert (jump["hostname"], jump["port"], jump["user"]) == (address, "2222", "ann@corp")
    assert jump["userknownhostsfile"] == str(ssh.known_hosts)
    words = shlex.split(
        yaml.safe_load(render_node_inventories.render_ansible_inventory(cluster, None))["all"]["hosts"]["cp-1"][
            "ansible_ssh_common_args"
        ]
    )
    assert re.sub(r"[][]", "", settings("-F", "/dev/null", *words, "host")["proxyjump"]) == f"ann@corp@{address}:2222"
