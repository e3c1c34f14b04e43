"""The real `ansible-inventory` judges how inventories are read."""

import json
import os
import subprocess

import pytest

from sloth.operations.importing.ansible.read_inventory_files import read_inventory
from tests import tools

INI = """
; a comment
alone.example.com:2200 level=host
[web]  # another
web[08:10] text="two words" number=7 quoted="'7'" switch=True word=false list="[1, 'a']" # cut
rack-[a:e:2][0:1]:2222
shelf[:1]
[2001:db8::1]:2022
2001:db8::2
pi@192.0.2.7 empty= sign=a=b
[db]
web09 number=8
[db:vars]
level = db
ansible_group_priority=5
note=kept # too
version=1.30
[web:vars]
level=web
quoted="in quotes"
shadowed=inline
[site:children]
web  # a child
db
[site:vars]
level=site
[all:vars]
level=all
"""
YAML = """
all:
  vars: {level: all, letter: y, switch: yes, mode: 0644, big: 1e3}
  hosts:
    alone.example.com:2200:
  children:
    site:
      vars: &site {level: site, map: {a: 1}}
      children:
        web:
          vars: {level: web, <<: *site, shadowed: inline}
          hosts:
            web[08:10]: {number: 7}
        db:
          hosts: web09
          vars: {level: db, map: {b: 2}}
web:
  hosts:
    web09: {number: 8}
"""
VARIABLES = {
    "group_vars/all/1.yml": "shadowed: file\norder: 1\nnumber: 0",
    "group_vars/all/2/deep": "order: 2",
    "group_vars/all/3.yml.example": "order: 3",
    "group_vars/all/.hidden.yml": "hidden: true",
    "group_vars/all.yml": "beside_its_folder: true",
    "group_vars/ungrouped.yml": "lonely: true",
    "group_vars/db.json": '{"order": "db"}',
    "group_vars/web.yaml": "order: web\norder: again",
    "group_vars/site": "# empty",
    "host_vars/web10.yml": "number: 10",
}


def compare_with_ansible(file, home):
    program = tools.conda("ansible-core", "2.20.3") / "ansible-inventory"
    env = {"PATH": os.environ["PATH"], "HOME": str(home), "LC_ALL": "C.UTF-8"}
    done = subprocess.run(
        [program, "-i", file, "--list"], input="", capture_output=True, text=True, check=True, env=env, cwd=home
    )
    real = json.loads(done.stdout)
    variables = real.pop("_meta")["hostvars"]
    ours = read_inventory({str(file): file.read_text()}, file.parent)
    assert set(ours.hosts) == {host for group in real.values() for host in group.get("hosts", ())}
    for name, host in ours.hosts.items():
        assert {key: value.plain() for key, value in ours.merge_variables(host).items()} == variables.get(name, {}), name
    for name in real.keys() - {"all"}:
        assert [host.name for host in ours.groups[name].hosts] == real[name].get("hosts", []), name
        assert [child.name for child in ours.groups[name].children] == real[name].get("children", []), name


@pytest.mark.parametrize(("name", "text"), [("hosts", INI), ("hosts.yml", YAML)], ids=["ini", "yaml"])
def test_hosts_groups_and_variables_are_those_of_ansible(name, text, tmp_path):
    for path, content in {name: text, **VARIABLES}.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(content)
    compare_with_ansible(tmp_path / name, tmp_path)


def test_files_that_are_not_read_are_named(convert, tmp_path):
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars/all.yml").write_text("$ANSIBLE_VAULT;1.1;AES256\n3030\n")
    (tmp_path / "group_vars/typo.yml").write_text("a: 1")
    text = convert("[kube_control_plane]\none\n").text
    assert "all.yml:1: the file (it is encrypted" in text
    assert "typo.yml:1: the file (Ansible reads it for no host" in text


def test_a_host_that_disagrees_about_the_cluster_is_named(convert):
    result = convert("[kube_control_plane]\none dns_domain=a.local\n[kube_node]\npi@two dns_domain=b.local\n")
    assert result.spec["network"]["dnsDomain"] == "a.local"
    assert result.spec["pools"][1]["hosts"] == [{"name": "two", "address": "two", "user": "pi"}]
    assert list(result.lost) == ["dns_domain"]


def test_dns_settings_are_carried_over(convert):
    variables = {
        "upstream_dns_servers": ["192.0.2.53"],
        "searchdomains": ["corp.example"],
        "coredns_external_zones": [{"zones": ["consul", "Corp.example."], "nameservers": ["10.0.0.53:8600"]}],
    }
    result = convert(json.dumps({"all": {"vars": variables, "children": {"kube_control_plane": {"hosts": {"one": None}}}}}))
    zones = {zone: ["10.0.0.53:8600"] for zone in ("consul", "corp.example")}
    assert result.spec["network"]["resolver"] == {"servers": ["192.0.2.53"], "search": ["corp.example"], "zones": zones}
