"""A valid spec is not enough: it must describe the old cluster's pod network, ranges and addresses, and be able to start."""

import json
from datetime import date

import pytest
import yaml

from sloth.operations.importing import common_kubernetes_settings
from tests.unit.importing.conftest import MARK, edit, read_result

# The layout of kubespray's sample since 2.27: no section for k8s_cluster, and its variables in a folder.
INVENTORY = """
[kube_control_plane]
one ansible_host=198.51.100.1 ip=192.168.77.1 etcd_member_name=etcd1
[etcd:children]
kube_control_plane
[kube_node]
two ansible_host=198.51.100.2 ip=192.168.77.2
"""
RANGES = "kube_service_addresses: 10.233.0.0/18\nkube_pods_subnet: 10.233.64.0/18\n"
UNTOUCHED_CALICO = "calico_cni_name: k8s-pod-network\ncalico_pool_blocksize: 26\n"
# As `k0sctl init` writes them.
OPTIONS = {
    "wait": {"enabled": True},
    "drain": {"enabled": True, "gracePeriod": "2m0s", "timeout": "5m0s", "force": True},
    "concurrency": {"limit": 30, "workerDisruptionPercent": 10, "uploads": 5},
    "evictTaint": {"enabled": False, "effect": "NoExecute"},
}


@pytest.fixture
def kubespray(tmp_path):
    def run(variables="", inventory=INVENTORY, **files):
        files = {"k8s_cluster/k8s-cluster": RANGES + variables, "k8s_cluster/k8s-net-calico": UNTOUCHED_CALICO, **files}
        for name, text in files.items():
            path = tmp_path / "group_vars" / f"{name}.yml"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        (tmp_path / "inventory.ini").write_text(inventory)
        return read_result(tmp_path)

    return run


@pytest.fixture
def k0sctl(convert):
    def run(config=None, hosts=({},), version="v1.36.1+k0s.0"):
        entries = [
            {"role": "worker" if number > 1 else "controller", "ssh": {"address": f"198.51.100.{number}"}, **host}
            for number, host in enumerate(hosts, 1)
        ]
        spec = {
            "hosts": entries,
            "k0s": {"version": version, "config": {"spec": config or {"api": {"port": 6443}}}},
            "options": OPTIONS,
        }
        return convert(yaml.safe_dump({"apiVersion": "k0sctl.k0sproject.io/v1beta1", "kind": "Cluster", "spec": spec}))

    return run


def list_addresses(result):
    return [(host["address"], host.get("privateAddress")) for pool in result.spec["pools"] for host in pool["hosts"]]


def list_addons(result):
    return [addon["name"] for addon in result.spec.get("addons", ())]


def with_chart(chartname, values="", provider="custom"):
    chart = {"name": "net", "chartname": chartname, "version": "1.2.3", "namespace": "kube-system", "values": values}
    helm = {"repositories": [{"name": "repo", "url": "https://charts.example.com"}], "charts": [chart]}
    return {"network": {"provider": provider, "podCIDR": "10.200.0.0/16"}, "extensions": {"helm": helm}}


@pytest.mark.parametrize(
    "inventory", [INVENTORY, INVENTORY.replace("kube_control_plane", "kube-master").replace("_node", "-node")]
)
def test_the_groups_that_kubespray_makes_have_their_variables(inventory, kubespray):
    result = kubespray("kube_network_plugin: cilium\n", inventory, kube_node="node_labels: {disk: ssd}\n")
    assert result.spec["network"] == {"cni": "cilium", "pods": "10.233.64.0/18", "services": "10.233.0.0/18"}
    assert result.spec["pools"][1]["labels"] == {"disk": "ssd"}
    assert list_addresses(result) == [("198.51.100.1", "192.168.77.1"), ("198.51.100.2", "192.168.77.2")]
    assert not result.lost


def test_a_group_that_kubespray_makes_ranks_above_all_and_below_the_roles(kubespray):
    result = kubespray("kubelet_max_pods: 20\n", all="kubelet_max_pods: 10\n", kube_node="kubelet_max_pods: 30\n")
    assert [pool["kubelet"]["maxPods"] for pool in result.spec["pools"]] == [20, 30]


@pytest.mark.parametrize("variables", ["", "kube_network_plugin: calico\n"])
def test_calico_as_a_mere_default_becomes_the_tested_pod_network(variables, kubespray):
    result = kubespray(variables)
    assert "cni" not in result.spec["network"] and list_addons(result) == ["network-policy"]
    assert "take the place of Calico" in result.text and not result.lost


@pytest.mark.parametrize(
    ("variables", "groups"), [("calico_vxlan_mode: Never\n", ""), ("peer_with_router: true\n", ""), ("", "[calico_rr]\ntwo\n")]
)
def test_calico_stays_if_the_inventory_configures_it(variables, groups, kubespray):
    result = kubespray(variables, INVENTORY + groups)
    assert result.spec["network"]["cni"] == "calico" and not list_addons(result)
    assert result.spec["kubernetes"]["version"] == "1.36"  # the newest that Calico supports


@pytest.mark.parametrize(
    ("privates", "expected"),
    [
        (("192.168.77.1", "192.168.77.2"), ["192.168.77.1", "192.168.77.2"]),
        (("198.51.100.1", "192.168.77.2"), ["198.51.100.1", "192.168.77.2"]),
        (("198.51.100.1", "198.51.100.2"), [None, None]),
    ],
)
def test_private_addresses_are_kept_if_there_is_a_second_network(privates, expected, k0sctl):
    result = k0sctl(hosts=[{"privateAddress": address, "privateInterface": "eth1"} for address in privates])
    assert [private for _, private in list_addresses(result)] == expected
    assert not result.lost


def test_a_private_network_that_is_not_carried_over_is_named_as_lost(k0sctl, kubespray):
    assert "privateAddress" in k0sctl(hosts=[{"privateInterface": "eth1"}]).lost["spec.hosts[0].privateInterface"]
    assert "not set" in k0sctl(hosts=[{"privateAddress": "$LAN"}]).lost["spec.hosts[0].privateAddress"]
    assert "endpoints" in kubespray("access_ip: 203.0.113.9\n").lost["access_ip"]


@pytest.mark.parametrize(
    "variable",
    [
        "extra_server_args='--node-ip {0}'",
        "server_config_yaml='node-ip: {0}'",
        "k3s_node_ip={0}",
        "k3s_node_ip={0} extra_server_args='--node-ip={0}'",
    ],
)
def test_node_ip_becomes_the_private_address(convert, variable):
    privates = ["192.168.77.1", "192.168.77.2", "192.168.77.3"]
    hosts = [f"198.51.100.{each[-1]} k3s_version=v1.36.1 {variable.format(each)}" for each in privates]
    result = convert("\n".join(["[server]", *hosts]))
    assert [private for _, private in list_addresses(result)] == privates
    assert not [name for name in result.lost if "ip" in name]


@pytest.mark.parametrize(("region", "letters"), [("eu-west-1", "ab"), ("ap-northeast-1", "ac")])
def test_node_groups_without_zones_are_spread(convert, region, letters):
    head = f"apiVersion: eksctl.io/v1alpha5\nkind: ClusterConfig\nmetadata: {{name: shop, region: {region}}}\n"
    pools = convert(head + "managedNodeGroups: [{name: one}, {name: two, desiredCapacity: 1}]").spec["pools"]
    assert [pool["location"] for pool in pools] == [[region + letter for letter in letters]] * 2


@pytest.mark.parametrize(
    ("chartname", "cni", "addons"),
    [
        ("repo/cilium", "cilium", []),
        ("oci://registry.example.com/charts/cilium:1.2.3", "cilium", []),
        ("/var/lib/charts/cilium-1.2.3.tgz", "cilium", []),
        ("repo/tigera-operator", "calico", []),
        ("repo/flannel", None, []),
        ("repo/antrea", None, ["network-policy"]),
    ],
)
def test_a_chart_that_is_a_pod_network_becomes_the_pod_network(chartname, cni, addons, k0sctl):
    result = k0sctl(with_chart(chartname, "k8sServiceHost: 203.0.113.99\nhubble: {relay: {enabled: true}}"))
    assert (result.spec["network"].get("cni"), list_addons(result)) == (cni, addons)
    assert result.spec["network"]["pods"] == "10.200.0.0/16" and "203.0.113.99" not in result.text
    assert {"k8sServiceHost", "hubble"} <= {name.rpartition("values.")[2] for name in result.lost}


def test_another_chart_is_no_pod_network(k0sctl):
    result = k0sctl(with_chart("repo/cilium-dashboards"))
    assert (result.spec["network"]["cni"], list_addons(result)) == ("none", ["net"])
    assert "an addon with the name `cni`" in result.text


SOFT = {"evictionSoft": {"memory.available": "200Mi"}}


@pytest.mark.parametrize(
    ("pair", "is_kept"),
    [
        ({**SOFT, "evictionSoftGracePeriod": {"memory.available": "1m"}}, True),
        ({**SOFT, "evictionSoftGracePeriod": {"memory.available": "soon"}}, False),
        ({**SOFT, "evictionSoftGracePeriod": {"memory.available": "$PERIOD"}}, False),
        ({"evictionSoft": {"memory.available": "200m"}, "evictionSoftGracePeriod": {"memory.available": "1m"}}, False),
        (SOFT, False),
        ({"imageGCHighThresholdPercent": 60, "imageGCLowThresholdPercent": 50}, True),
        ({"imageGCHighThresholdPercent": 60, "imageGCLowThresholdPercent": "$LOW"}, False),
        ({"shutdownGracePeriod": "half a minute", "shutdownGracePeriodCriticalPods": "10s"}, False),
    ],
)
def test_a_pair_of_kubelet_settings_stays_or_goes_as_a_whole(pair, is_kept, k0sctl):
    result = k0sctl({"workerProfiles": [{"name": "default", "values": {"maxPods": 50, **pair}}]})
    assert result.spec["pools"][0]["kubelet"] == {"maxPods": 50, **(pair if is_kept else {})}
    assert bool(result.lost) != is_kept


@pytest.mark.parametrize(
    ("old", "day", "new"),
    [
        ("v1.30.2", date(2026, 12, 30), "1.37"),
        ("v1.35.1", date(2027, 2, 28), "1.35"),
        ("v1.35.1", date(2027, 3, 1), "1.37"),
        ("v1.99.0", date(2026, 12, 30), "1.37"),
        ("v1.36.1", date(2040, 1, 1), "1.37"),
    ],
)
def test_a_version_past_its_support_becomes_the_newest(old, day, new, k0sctl, monkeypatch):
    monkeypatch.setattr(common_kubernetes_settings, "read_today", lambda: day)
    assert k0sctl(version=old).spec["kubernetes"]["version"] == new


def test_the_new_version_is_the_newest_that_the_addons_support(k0sctl):
    assert k0sctl(with_chart("repo/cilium"), version="v1.30.2").spec["kubernetes"]["version"] == "1.36"


def test_eks_gets_no_version_past_its_standard_support(convert):
    version = convert(edit("eksctl.yaml", '"1.36"', '"1.32"')).spec["kubernetes"]["version"]
    assert version in ("1.36", "1.37")


def test_a_block_that_is_not_translated_has_one_line(k0sctl):
    result = k0sctl({"images": {"coredns": {"image": "dns", "version": "1"}, "pause": {"image": "pause"}}, "api": {"port": 6443}})
    assert result.lost == {"spec.k0s.config.spec.images": "not translated"}


def test_a_chart_keeps_texts_that_have_no_room_for_a_secret(k0sctl):
    values = {
        "schedule": "*/5 0 * * MON-FRI",
        "email": "admin@example.com",
        "repo": "https://git.example.com/shop/deploy.git",
        "extraArgs": ["--metric-resolution=15s", "--kubelet-insecure-tls", "--log.level=DEBUG"],
    }
    (addon,) = k0sctl(with_chart("repo/shop", yaml.safe_dump(values), "kuberouter")).spec["addons"][1:]
    assert addon["values"] == values and "secrets" not in addon


EKSCTL = "{apiVersion: eksctl.io/v1alpha5, kind: ClusterConfig, metadata: {name: shop, region: eu-central-1}, %s}"


def test_each_node_group_keeps_the_size_of_its_disks(convert):
    result = convert(EKSCTL % "managedNodeGroups: [{name: big, volumeSize: 500}, {name: small, volumeSize: 20}, {name: usual}]")
    assert [pool.get("disk", result.spec["providers"]["aws"]["disk"]) for pool in result.spec["pools"]] == [500, 20, 80]
    assert not result.lost


@pytest.mark.parametrize("text", ['{"env": {"ENABLE_PREFIX_DELEGATION": "true"}}', 'env:\n  ENABLE_PREFIX_DELEGATION: "true"'])
def test_an_addon_of_eks_keeps_its_values(convert, text):
    result = convert(EKSCTL % f"addons: [{{name: vpc-cni, version: latest, configurationValues: {json.dumps(text)}}}]")
    values = {"env": {"ENABLE_PREFIX_DELEGATION": "true"}}
    assert result.spec["kubernetes"]["addons"] == [{"name": "vpc-cni", "version": "latest", "configurationValues": values}]
    assert not result.lost


@pytest.mark.parametrize("text", [f"env: {{API_TOKEN: {MARK}}}", f"corefile: 'redis {{ login {MARK} }}'", f"[{MARK}"])
def test_values_of_an_addon_of_eks_that_may_be_secret_or_are_no_map_are_reported(convert, text):
    result = convert(EKSCTL % f"addons: [{{name: coredns, configurationValues: {json.dumps(text)}}}]")
    assert MARK not in result.text
    assert "addons" not in result.spec["kubernetes"]
    assert any(name.startswith("addons[0].configurationValues") for name in result.lost)
