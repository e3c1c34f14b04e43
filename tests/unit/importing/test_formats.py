"""What each tool's sample becomes, and that no change of a sample goes unnoticed."""

from copy import deepcopy
from datetime import date

import pytest
import yaml

from sloth.config.yaml_tree_with_positions import Mark, build_tree, format_path
from sloth.errors import ConfigError
from sloth.operations.importing import common_kubernetes_settings
from tests.unit.importing.conftest import MARK, SAMPLES, edit, read_result

YAML_SAMPLES = ["k0sctl.yaml", "kind.yaml", "hetzner.yaml", "eksctl.yaml", "k3s/inventory.yaml"]


@pytest.mark.parametrize("sample", [*YAML_SAMPLES, "kubespray"])
def test_spec_and_report(sample, golden, monkeypatch):
    monkeypatch.chdir(SAMPLES)
    text = read_result(sample).text
    assert MARK not in text
    golden(SAMPLES.parents[2] / f"golden/importing/{sample.split('/')[0].removesuffix('.yaml')}.txt", text)


def vary(sample, change):
    """Yield the sample with one value changed, for each value for which `change` returns another."""
    documents = list(yaml.safe_load_all((SAMPLES / sample).read_text()))
    for path, tree in build_tree(documents, Mark("", 1, 1)).walk():
        if path and (value := change(tree.plain())) is not None:
            parent = changed = deepcopy(documents)
            for key in path[:-1]:
                parent = parent[key]
            parent[path[-1]] = value
            yield path[1:], yaml.safe_dump_all(changed, sort_keys=False)


def is_listed(result, path):
    names = {name.partition(" ")[0] for name in result.listed}
    return any(format_path(path[:length]) in names for length in range(1, len(path) + 1))


@pytest.mark.parametrize("sample", YAML_SAMPLES)
def test_an_unknown_key_is_reported_wherever_it_stands(sample, convert):
    for path, text in vary(sample, lambda value: {**value, "novelty": "x"} if isinstance(value, dict) else None):
        assert is_listed(convert(text), (*path, "novelty")), path


@pytest.mark.parametrize("sample", YAML_SAMPLES)
def test_a_value_of_another_shape_is_reported_or_refused(sample, convert):
    for path, text in vary(sample, lambda value: None if isinstance(value, dict) else {"novelty": [7]}):
        try:
            result = convert(text)
        except ConfigError as error:
            assert error.code.startswith("import/"), path
        else:
            assert "novelty" in result.text or is_listed(result, path) or "the document" in result.lost, path


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("sample", ["k0sctl.yaml", "kubespray/hosts.ini"])
def test_files_from_windows(sample, encoding, convert):
    text = (SAMPLES / sample).read_text()
    assert convert(text.replace("\n", "\r\n").encode(encoding)).text == convert(text).text


@pytest.mark.parametrize("name", ["B\u00fcro_1", "Bu\u0308ro 1"])
def test_a_name_loses_its_accents_in_either_form(name, convert):
    assert convert(edit("kind.yaml", "desk", name)).name == "buro-1"


def test_a_name_chooses_among_clusters(convert):
    text = (SAMPLES / "kind.yaml").read_text() + "---\n" + (SAMPLES / "hetzner.yaml").read_text()
    assert convert(text).name == "desk"
    chosen = convert(text, "shop")
    assert chosen.spec["kubernetes"]["distribution"] == "k3s"
    assert "another cluster" in chosen.lost["the document"]


def test_a_variable_is_filled_in_or_leaves_a_placeholder(convert):
    text = edit("k0sctl.yaml", "192.168.7.11", "${STORE}")
    assert convert(text, STORE="192.168.7.99").spec["pools"][1]["hosts"][0]["address"] == "192.168.7.99"
    unset = convert(text)
    assert "not set" in unset.lost["spec.hosts[1].ssh.address"]
    assert "spec.pools[1].hosts[0].address is a placeholder" in unset.text


def test_what_validation_refuses_is_reported_with_its_reason(convert):
    result = convert(edit("kind.yaml", "10.200.0.0/16", "203.0.0.0/16"))
    assert "network" not in result.spec
    assert "public network" in result.lost["networking.podSubnet"]


@pytest.mark.parametrize(
    ("sample", "old", "new"),
    [
        ("eksctl.yaml", "minSize: 1", "minSize: 1\n    desiredCapacity: 3"),
        ("eksctl.yaml", "minSize: 1", "minSize: 3"),
        ("hetzner.yaml", "1, max_instances: 4}", "9, max_instances: 4}\n    instance_count: 3"),
    ],
)
def test_a_pool_that_cannot_be_autoscaled_keeps_its_size(sample, old, new, convert, monkeypatch):
    monkeypatch.setattr(common_kubernetes_settings, "read_today", lambda: date(2026, 1, 1))
    text = edit(sample, old, new).replace('"1.36"', '"1.33"')  # older than any release of eks-autoscaler
    assert [pool["count"] for pool in convert(text).spec["pools"] if pool["name"] == "batch"] == [3]


def test_the_kubelet_gets_no_file_of_the_old_nodes(convert):
    patch = "{kind: KubeletConfiguration, resolvConf: /etc/old.conf, maxPods: 50}"
    result = convert(edit("kind.yaml", "name: desk", f"kubeadmConfigPatches: ['{patch}']"))
    assert result.spec["pools"][0]["kubelet"] == {"maxPods": 50}
    assert "old nodes" in result.lost["kubeadmConfigPatches[0].resolvConf"]


def test_the_second_of_two_control_planes_becomes_a_worker(convert):
    result = convert("[kube_control_plane]\none\ntwo\n")
    assert [pool["role"] for pool in result.spec["pools"]] == ["control-plane", "worker"]
    assert list(result.lost) == ["host two"]


def test_a_repeated_key_is_reported(convert):
    result = convert(edit("kind.yaml", "name: desk", "name: first\nname: desk"))
    assert (result.name, result.lost["name"]) == ("desk", "a later line has the same key")


def test_a_key_cannot_leave_its_comment(convert):
    assert convert(edit("kind.yaml", "name: desk", 'name: desk\n"a\\nspec: 1\\u2028b": 1')).spec["pools"]


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("", "unknown-format"),
        ("[web]\none\n", "unknown-format"),
        (f"word: [{MARK}", "unreadable"),
        (f"[server]\none {MARK}\n", "unreadable"),
        (f"[server]\nroot:{MARK}@one\n", "unreadable"),
        ("[a:children]\nb\n[b:children]\na\n", "unreadable"),
        ("[server]\nn[0:999][0:999]\n", "unreadable"),
        ("$ANSIBLE_VAULT;1.1;AES256\n3030\n", "unreadable"),
        (b"name: \xe4\n", "unreadable"),
        ("apiVersion: k0sctl.k0sproject.io/v1beta1\n", "impossible"),
    ],
)
def test_refusals_quote_no_line(text, code, convert):
    with pytest.raises(ConfigError) as caught:
        convert(text)
    assert caught.value.code == f"import/{code}"
    assert MARK not in caught.value.summary + caught.value.detail
