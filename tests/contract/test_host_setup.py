"""What `spec.host` and `pools[].host` take and refuse."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from sloth import registry
from sloth.config.load import load, load_recorded_spec
from sloth.errors import ConfigError, CredentialsError
from sloth.model.node_step_types import Do
from sloth.node_setup.custom.setup_entries import list_entries
from sloth.node_setup.custom.undo_log import OWN_PACKAGES
from sloth.node_setup.track_and_undo_host_changes import list_written_paths
from sloth.operations.support.redact import redact_spec
from sloth.testing.plugin_contract_checks import sample_cluster

COVERS = (
    "sloth/config/parse_host_settings.py",
    "sloth/config/rules/host_setup.py",
    "sloth/node_setup/custom",
    "sloth/model/host_files_and_commands_spec.py",
)


def make_document(host, of_pool=None):
    pool = {"name": "a", "role": "control-plane", "host": of_pool or {}}
    return {
        "apiVersion": "sloth.dev/v1",
        "kind": "Cluster",
        "metadata": {"name": "demo"},
        "spec": {"host": host, "pools": [pool]},
    }


def load_spec(host, of_pool=None):
    return load_recorded_spec(make_document(host, of_pool)).spec


def write_spec(folder: Path, document):
    (folder / "sloth.yaml").write_text(json.dumps(document))
    return [folder / "sloth.yaml"]


def list_errors(folder, document):
    try:
        load(write_spec(folder, document))
    except ConfigError as error:
        return list(error.problems) or [error]
    return []


def files(*paths):
    return {"files": [{"path": path, "content": ""} for path in paths]}


def commands(*texts):
    return {"commands": [{"run": text} for text in texts]}


@pytest.mark.parametrize(
    "host",
    [
        {"packages": ["docker.io"]},
        {"sysctl": {"net.ipv4.ip_forward": 0}},
        {"sysctl": {"vm.overcommit_memory": "2"}},
        {"sysctl": {"fs.inotify.max_user_instances": 512}},
        {"sysctl": {"net.netfilter.nf_conntrack_max": 1}},
        *map(files, ["/root/.ssh/authorized_keys", "/etc/fstab", "/opt/../etc/shadow", "/var/lib/sloth/stamps/host", "/run/a"]),
        files("/a", "/a"),
        *map(commands, ["reboot", "a && sudo /sbin/reboot -f", "a\n  systemctl -i reboot\n", "if a; then shutdown -r now; fi"]),
        commands("a", "a"),
        {"commands": [{"run": "a", "undo": "reboot"}]},
        {"commands": [{"run": "a", "reboot": True, "when": "after-join"}]},
    ],
    ids=str,
)
def test_what_would_break_a_node_is_refused_in_cluster_and_pool(tmp_path, host):
    assert [error.code for error in list_errors(tmp_path, make_document(host, host))] == ["config/host"] * 2


@pytest.mark.parametrize(
    "host",
    [
        *({"packages": [name]} for name in ("-y", "curl-", "a b", "curl\n")),
        *({"sysctl": {key: 1}} for key in ("net/ipv4/ip_forward", "a.b;c", "vm.swappiness\n")),
        {"sysctl": {"vm.swappiness": "1\nkernel.panic=0"}},
        {"modules": ["a\n"]},
        {"timezone": "../../etc/shadow"},
        {"authorizedKeys": ["~/.ssh/id_ed25519.pub"]},
        {"files": [{"path": "/a", "content": "", "mode": 644}]},
        *map(files, ["relative", "/etc//shadow", "/a b", "/a\n"]),
    ],
    ids=str,
)
def test_a_malformed_value_is_refused(tmp_path, host):
    assert len(list_errors(tmp_path, make_document(host))) == 1


def test_what_only_looks_harmful_is_accepted(tmp_path):
    host = commands("rm -f /run/reboot-required", "echo 'a; reboot' # then reboot", "cat >/a <<'E'\nreboot\nE", "shutdown -c")
    host |= files("/etc/sudoers.d/ops", "/etc/systemd/system/kubelet.service.d/90-mine.conf", "/home/sloth/.vimrc")
    host["sysctl"] = {"net.ipv4.ip_forward": 1, "fs.inotify.max_user_instances": 8192}
    assert list_errors(tmp_path, make_document(host)) == []


@pytest.mark.parametrize("name", ["kubeadm", "k3s", "rke2"])
def test_no_entry_can_take_a_file_or_package_from_a_distribution(tmp_path, name):
    distribution = registry.distribution(name)
    cluster = sample_cluster(name, distribution.versions()[0])
    steps = [step for node in cluster.nodes for step in distribution.prepare(node, cluster)]
    changes = [step for step in steps if isinstance(step, Do)]
    paths = {*list_written_paths(steps), *(step.installs for step in changes if step.installs)}
    assert {error.summary.split()[0] for error in list_errors(tmp_path, make_document(files(*paths)))} == paths
    tools = " ".join(found for step in changes for found in re.findall(r"for tool in ([^;]*);", step.unless))
    assert {"haproxy"} <= set(re.findall(r":(\S+)", tools)) <= set(OWN_PACKAGES)


def test_a_managed_cluster_refuses_it_by_name(tmp_path):
    document = make_document({"timezone": "UTC"}, {"timezone": "UTC"})
    document["spec"]["kubernetes"] = {"distribution": "eks"}
    document["spec"]["pools"][0] |= {"role": "worker", "provider": "aws"}
    assert sum("host` has no effect" in error.summary for error in list_errors(tmp_path, document)) == 2


def test_a_pool_adds_to_the_cluster_and_wins():
    cluster = {"packages": ["aa"], "sysctl": {"a.b": 1, "a.c": 1}, "timezone": "UTC", **files("/a"), **commands("a")}
    pool = {"packages": ["bb", "aa"], "sysctl": {"a.b": 2}, "files": [{"path": "/a", "content": "pool"}], **commands("b")}
    both = {**cluster, **pool, "packages": ["aa", "bb"], "sysctl": {"a.b": 2, "a.c": 1}, **commands("a", "b")}
    assert load_spec(cluster, pool).host_setup("a") == load_spec(both).host


def test_a_file_next_to_the_spec_is_read_whole_or_refused(tmp_path):
    (tmp_path / "small").write_text("a line of text\n")
    (tmp_path / "large").write_text("a" * 2_000_000)
    small, large = ({"files": [{"path": f"/{name}", "content": {"file": name}}]} for name in ("small", "large"))
    first, second = load(write_spec(tmp_path, make_document(small, large))).spec.host_references()
    assert first.value.reveal() == "a line of text\n"
    with pytest.raises(CredentialsError, match="larger"):
        _ = second.value


def test_a_support_file_has_no_content_and_no_command():
    host = {"files": [{"path": "/a", "content": "private"}], **commands("enrol private")}
    assert "private" not in redact_spec(load_recorded_spec(make_document(host, host)))


def test_the_examples_of_the_guide_are_valid(tmp_path):
    guide = Path(__file__).parents[2] / "docs/reference/host-setup.md"
    examples = re.findall(r"```yaml\n(.*?)```", guide.read_text(), re.DOTALL)
    assert examples
    for example in examples:
        document = make_document({})
        document["spec"] |= yaml.safe_load(example)["spec"]
        assert list_errors(tmp_path, document) == []


@pytest.mark.parametrize(
    ("key", "module"),
    [("net.bridge.bridge-nf-call-ip6tables", "br_netfilter"), ("net.netfilter.nf_conntrack_tcp_be_liberal", "nf_conntrack")],
)
def test_a_sysctl_follows_its_module_now_and_at_boot(key, module):
    node = sample_cluster("kubeadm", registry.distribution("kubeadm").versions()[0]).nodes[0]
    node = replace(node, machine=replace(node.machine, profile=replace(node.machine.profile, shared_kernel=False)))
    now, at_boot, *_ = list_entries(load_spec({"sysctl": {key: 1}}).host, node, None)
    assert (now.title, at_boot.steps[-1].content) == (f"load the module {module}", f"{module}\n")
