"""`spec.network.kubeProxy` and `schedulable` in every distribution. On real nodes: tests/e2e/long/test_lan.py."""

import json
import subprocess
from dataclasses import replace

import pytest
import yaml

from sloth import registry
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.config.default_addons import with_defaults
from sloth.config.load import load
from sloth.errors import ConfigError, StepError
from sloth.model.node import Profile
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.node_inspection_facts import Facts
from sloth.model.node_step_types import Ask
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.model.secret import Secret
from sloth.node_setup.kube_proxy import kube_proxy_settings
from sloth.node_setup.labels_taints_kubelet_config import taints
from sloth.operations.health.phase_drift import KubernetesDrift
from sloth.phases.assign_node_names_and_addresses import Leases
from sloth.phases.kubernetes.await_ready import build_fingerprint_step
from sloth.phases.kubernetes.update_kube_proxy_and_workers import KubeProxy
from sloth.testing import rehearse
from tests.unit.k3s_family.clusters import BOTH, K3S, NAMES, cluster, files

COVERS = (
    "distributions/kubeadm/kube_proxy.py",
    "sloth/operations/health/phase_drift.py",
    "sloth/phases/kubernetes/update_kube_proxy_and_workers.py",
    "sloth/phases/kubernetes/await_ready.py",
)

KUBEADM = registry.distribution("kubeadm")
LAN = "192.168.1.0/24"
ON_LAN = {"kubeProxy": {"nodePortAddresses": [LAN]}}
OFF = {"enabled": False}
ORIGIN = "read whether kube-proxy follows the spec"
WATCHER = "/usr/local/lib/sloth/pod-network"
CONTROL = {"name": "control", "role": "control-plane"}


def cluster_of(folder, plugin, kubernetes=None, **fields):
    """Return a server and a worker with the validated settings."""
    given = {"pools": [CONTROL], "kubernetes": {"distribution": plugin.name, "version": "1.36", **(kubernetes or {})}, **fields}
    (folder / "sloth.yaml").write_text(yaml.safe_dump({"metadata": {"name": "demo"}, "spec": given}))
    spec = with_defaults(load([folder / "sloth.yaml"]).spec, None)
    made = cluster(plugin, 1, 1)
    return replace(made, spec=replace(spec, pools=made.spec.pools))


def config_of(plugin, made, node):
    return yaml.safe_load(files(plugin, made, node)[plugin.variant.config])


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"network": {"kubeProxy": OFF}}, "`mesh` needs kube-proxy"),
        ({"network": {"cni": "calico", "kubeProxy": OFF}}, "`calico` needs kube-proxy"),
        ({"network": {"cni": "cilium", "kubeProxy": {**OFF, "mode": "iptables"}}}, "no effect"),
        ({"network": {"cni": "none", "kubeProxy": {**OFF, "nodePortAddresses": [LAN]}}}, "no effect"),
        ({"network": {"kubeProxy": {"mode": "ipvs"}}}, "mode|ipvs"),
        ({"network": {"kubeProxy": {"nodePortAddresses": ["192.168.1.5/24"]}}}, "inside a network"),
        ({"network": {"kubeProxy": {"nodePortAddresses": ["127.0.0.0/8"]}}}, "loopback"),
        *(
            ({"network": {"kubeProxy": {"nodePortAddresses": [text]}}}, "nodePortAddresses")
            for text in ("primary", "::/0", "300.0.0.0/8", "10.0.0.0/33")
        ),
        ({"pools": [CONTROL, {"name": "work", "role": "worker", "schedulable": False}]}, "no effect on the worker pool"),
        ({"addons": ["node-local-dns"], "kubernetes": {"disable": ["coredns"]}}, "requires the distribution's CoreDNS"),
        ({"addons": ["node-local-dns"], "network": {"cni": "none", "kubeProxy": OFF}}, "requires kube-proxy"),
    ],
)
def test_what_cannot_work_is_refused(fields, words, tmp_path):
    with pytest.raises(ConfigError, match=words):
        cluster_of(tmp_path, K3S, **fields)


def test_a_schedulable_pool_loses_only_the_control_planes_taint():
    before = cluster(KUBEADM, 1, 1)
    first, *others = before.spec.pools
    after = replace(before, spec=replace(before.spec, pools=(replace(first, schedulable=True), *others)))
    node = replace(before.nodes[0], taints=("own:NoSchedule",))
    assert len(taints(node, before)) == 2
    assert taints(node, after) == [{"key": "own", "effect": "NoSchedule"}]
    assert build_fingerprint_step(before) != build_fingerprint_step(after)


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_iptables_listens_on_the_mesh_only(plugin, tmp_path):
    made = cluster_of(tmp_path, plugin, network={"kubeProxy": {"mode": "iptables"}})
    flags = ["iptables-localhost-nodeports=false", "nodeport-addresses=10.90.0.0/16", "proxy-mode=iptables"]
    assert [config_of(plugin, made, node)["kube-proxy-arg"] for node in made.nodes] == [flags, flags]


def leased(made, record):
    """Return the cluster with the record that the first phase of `up` saves."""
    phase = Leases(lambda comment: (Secret("a private key"), "ssh-ed25519 AAAA"), lambda: Secret("5eed" * 16))
    return replace(made, record=next(phase.run(replace(made, record=record))).change(record))


@pytest.mark.parametrize(
    ("plugin", "mode"), [(KUBEADM, "nftables"), *((each, "iptables") for each in BOTH)], ids=["kubeadm", *NAMES]
)
def test_a_new_cluster_gets_the_mode_of_its_distribution_unless_the_spec_has_one(plugin, mode, tmp_path):
    for network, expected in (({}, mode), (ON_LAN, mode), ({"kubeProxy": {"mode": "nftables"}}, "nftables")):
        made = leased(cluster_of(tmp_path, plugin, network=network), Record(cluster="demo"))
        assert {kube_proxy_settings(node, made)["mode"] for node in made.nodes} == {expected}


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_iptables_by_default_is_as_closed_as_iptables_by_the_spec(plugin, tmp_path):
    default = leased(cluster_of(tmp_path, plugin), Record(cluster="demo"))
    asked = cluster_of(tmp_path, plugin, network={"kubeProxy": {"mode": "iptables"}})
    for node in default.nodes:
        assert config_of(plugin, default, node)["kube-proxy-arg"] == config_of(plugin, asked, node)["kube-proxy-arg"]
        assert "KUBE-PROXY-CANARY" in files(plugin, default, node)[WATCHER]
        assert "KUBE-PROXY-CANARY" not in files(plugin, asked, node)[WATCHER]  # its record is that of an earlier release


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
@pytest.mark.parametrize("first", [NodeRecord(joined=True), NodeRecord(mesh_public_key="a key")], ids=["running", "half made"])
def test_a_cluster_of_an_earlier_release_keeps_nftables_on_old_and_new_nodes(plugin, first, tmp_path):
    made = cluster_of(tmp_path, plugin)
    made = leased(made, Record(cluster="demo", nodes={made.nodes[0].name: first}))
    assert [config_of(plugin, made, node)["kube-proxy-arg"] for node in made.nodes] == [["proxy-mode=nftables"]] * 2


@pytest.mark.parametrize("mode", ["nftables", "iptables"])
def test_a_machine_with_a_mode_of_its_own_gets_the_same_files_in_old_and_new_clusters(mode, tmp_path):
    old = cluster_of(tmp_path, K3S)
    new = replace(old, record=replace(old.record, kube_proxy_mode="iptables"))
    node = replace(old.nodes[1], machine=replace(old.nodes[1].machine, profile=Profile(kube_proxy={"mode": mode})))
    assert config_of(K3S, new, node)["kube-proxy-arg"] == [f"proxy-mode={mode}"]
    assert files(K3S, new, node)[WATCHER] == files(K3S, old, node)[WATCHER]


def test_back_at_the_default_iptables_nodes_stop_watching_the_table(tmp_path):
    made = leased(cluster_of(tmp_path, K3S), Record(cluster="demo"))
    assert list(KubeProxy(K3S).run(made)) == []
    marked = {node.name: Facts(values={"kube.state": "joined", "stamp.kube-proxy": "set ok"}) for node in made.nodes}
    *_, last = KubeProxy(K3S).run(replace(made, facts=marked))
    assert [next(script)[0].title for script in last.scripts.values()] == ["stop watching kube-proxy's table"] * 2


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
@pytest.mark.parametrize(
    ("network", "address", "shown"),
    [(ON_LAN, "192.168.1.7", "192.168.1.7"), ({}, "192.168.1.7", None), (ON_LAN, "192.168.2.7", None), (ON_LAN, "pi.lan", None)],
)
def test_nodes_show_their_lan_address_only_if_asked(plugin, network, address, shown, tmp_path):
    made = cluster_of(tmp_path, plugin, network=network)
    node = replace(made.nodes[1], machine=replace(made.nodes[1].machine, address=address))
    assert config_of(plugin, made, node).get("node-external-ip") == shown


@pytest.mark.parametrize("plugin", [KUBEADM, *BOTH], ids=["kubeadm", *NAMES])
def test_cilium_reaches_the_api_at_a_port_that_every_node_has(plugin, tmp_path):
    made = cluster_of(tmp_path, plugin, network={"cni": "cilium", "kubeProxy": OFF}, addons=["node-local-dns"])
    (tmp_path / "chart").write_text("{}")
    chart = Artifact(name="cilium-chart", version="1", kind="file", sha256="", size=0, file="chart")
    values = {}

    def render(addon):
        values.update(addon.values)
        return []

    chosen(made.spec, "1.36")[0].at(made).objects(Delivery(files=(chart,), store=str(tmp_path)), chart=render)
    assert values["kubeProxyReplacement"] == "true"
    assert values["extraConfig"] == {"nodeport-addresses": "10.90.0.0/16"}
    assert values["localRedirectPolicies"] == {"enabled": True}
    for node in made.nodes:
        assert f"bind {values['k8sServiceHost']}:{values['k8sServicePort']}" in "".join(files(plugin, made, node).values())


def test_policies_skip_the_dns_cache_for_as_long_as_it_is_installed(tmp_path):
    made = cluster_of(tmp_path, KUBEADM)
    installed = replace(made, record=replace(made.record, addons={"node-local-dns": "1"}))
    policies = chosen(made.spec, "1.36")[0]
    assert [policies.at(each).cluster["dnsCache.range"] for each in (made, installed)] == ["192.0.2.0/24", "10.43.0.10/32"]


def test_a_cluster_is_asked_only_if_it_has_or_had_the_field(tmp_path):
    made = cluster_of(tmp_path, KUBEADM)
    assert [*KubeProxy(KUBEADM).run(made), *KubeProxy(KUBEADM, removes=True).run(made)] == []
    marked = {node.name: Facts(values={"kube.state": "joined", "stamp.kube-proxy": "set ok"}) for node in made.nodes}
    update, unmark = KubeProxy(KUBEADM).run(replace(made, facts=marked))
    assert (len(update.scripts), len(unmark.scripts)) == (1, 2)


def test_kubeadm_restarts_kube_proxy_only_for_a_change_or_to_finish_one(tmp_path):
    made = cluster_of(tmp_path, KUBEADM, network=ON_LAN)
    current = json.dumps(kube_proxy_settings(made.nodes[0], made))

    def verbs(config, **annotations):
        config_map = json.dumps({"metadata": {"annotations": annotations}, "data": {"config.conf": config}})
        answers = {"read kube-proxy's configmap": config_map, "read kube-proxy's daemonset": "daemonset.apps/kube-proxy"}
        steps = rehearse(KUBEADM.update_kube_proxy(made.nodes[0], made), {**answers, ORIGIN: "spec"})
        return [step.title.split()[0] for step in steps if not isinstance(step, Ask)]

    assert verbs(current) == []
    assert verbs("mode: nftables") == ["set", "restart", "wait", "record"]
    assert verbs(current, **{"sloth.dev/restart-pending": "true"}) == ["restart", "wait", "record"]
    with pytest.raises(StepError, match="not a YAML map"):
        verbs("mode: [")


@pytest.mark.parametrize("plugin", [KUBEADM, *BOTH], ids=["kubeadm", *NAMES])
def test_nothing_of_kube_proxy_is_deleted_before_cilium_runs(plugin, tmp_path):
    made = cluster_of(tmp_path, plugin, network={"cni": "cilium", "kubeProxy": OFF})
    made = replace(made, facts={node.name: Facts(values={"kube.state": "joined"}) for node in made.nodes})
    assert list(KubeProxy(plugin).run(made)) == []
    first, *_, last = (rehearse(order.scripts[made.nodes[0].name]) for order in KubeProxy(plugin, removes=True).run(made))
    assert "daemonset/cilium" in first[0].until
    assert "delete kube-proxy's rules" in [step.title for step in last]


def running(made):
    return replace(made, facts={node.name: Facts(values={"kube.state": "joined"}) for node in made.nodes})


def changes(order, answers):
    (script,) = order.scripts.values()
    return [step.title for step in rehearse(script, answers) if not isinstance(step, Ask)]


def open_everywhere(origin):
    config_map = json.dumps({"metadata": {}, "data": {"config.conf": "{mode: nftables, nodePortAddresses: [0.0.0.0/0]}"}})
    return {"read kube-proxy's configmap": config_map, "read kube-proxy's daemonset": "kube-proxy", ORIGIN: origin}


def test_drift_shows_node_ports_that_were_opened_by_hand(tmp_path):
    order = next(KubernetesDrift(KUBEADM, [].append).run(running(cluster_of(tmp_path, KUBEADM, network=ON_LAN))))
    assert changes(order, open_everywhere("spec"))[0].endswith(f"NodePorts in 10.90.0.0/16, {LAN}")


def test_a_restore_closes_what_an_earlier_spec_opened_and_keeps_the_owners_edits(tmp_path):
    def restore(origin, **fields):
        run = KubeProxy(KUBEADM, restored=True).run(running(cluster_of(tmp_path, KUBEADM, **fields)))
        ((server, comparison),) = next(run).scripts.items()
        answers = {}

        def compare():
            answers[server] = yield from comparison

        rehearse(compare(), open_everywhere(origin))
        *warnings, order = run.send(answers), *run
        changed = changes(order, open_everywhere(origin))
        assert bool(warnings) == bool(changed)
        return changed

    first, *_, last = restore("spec")
    assert first.endswith("NodePorts in the mesh") and last.endswith("has left the spec")
    assert restore("") == []
    assert restore("", network=ON_LAN)[0].endswith("follows the spec")


@pytest.mark.parametrize("replaces", ["true", "false", ""])
def test_kube_proxy_stays_beside_a_cilium_that_does_not_replace_it(replaces, tmp_path):
    made = running(cluster_of(tmp_path, KUBEADM, network={"cni": "cilium", "kubeProxy": OFF}))
    (wait,) = rehearse(next(KubeProxy(KUBEADM, removes=True).run(made)).scripts[made.nodes[0].name])
    ended = subprocess.run(["sh", "-c", f"kubectl() {{ echo {replaces}; }}; {wait.until}"], check=False)
    assert (ended.returncode == 0) == (replaces == "true")


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
@pytest.mark.parametrize(
    ("network", "annotations", "removed"),
    [
        ({}, '192.168.1.7 ["agent"]', True),
        (ON_LAN, '192.168.1.7 ["agent"]', False),
        ({}, '192.168.1.7 ["agent","--node-external-ip","192.168.1.7"]', False),
        ({}, '203.0.113.7 ["agent"]', False),
        ({}, ' ["agent"]', False),
    ],
)
def test_only_an_external_address_from_an_earlier_spec_is_removed(plugin, network, annotations, removed, tmp_path):
    made = cluster_of(tmp_path, plugin, network=network)
    server, worker = made.nodes
    made = replace(made, nodes=(server, replace(worker, machine=replace(worker.machine, address="192.168.1.7"))))
    answers = {"read the nodes' external addresses": f"{worker.name}={annotations}"}
    last = rehearse(plugin.update_kube_proxy(server, made), answers)[-1]
    assert (f"annotate node {worker.name} {plugin.name}.io/external-ip- " in last.run) == removed


@pytest.mark.parametrize("plugin", BOTH, ids=NAMES)
def test_a_private_address_that_left_the_spec_is_no_external_address(plugin, tmp_path):
    made = cluster_of(tmp_path, plugin, network=ON_LAN)
    server, worker = made.nodes
    host = replace(worker, machine=replace(worker.machine, address="203.0.113.7", existing=True))
    made = replace(made, nodes=(server, host), facts={host.name: Facts(values={"ip.1": "192.168.1.7"})})
    answers = {"read the nodes' external addresses": f'{host.name}=192.168.1.7 ["agent"]'}
    assert "external-ip- " in rehearse(plugin.update_kube_proxy(server, made), answers)[-1].run
