"""Which values Cilium's chart gets in new, older and restored clusters."""

from dataclasses import replace
from itertools import combinations

import pytest

from sloth.addon_manager.definition import load_addon
from sloth.addon_manager.installer import compare_addons
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.errors import UsageError
from sloth.kube import Client
from sloth.manifests.addon_source_cache import ExternalAddons
from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.saved_cluster_state import NodeRecord, Record
from tests.unit.node_setup.test_kube_proxy import KUBEADM, cluster_of

COVERS = ("sloth/manifests/addon_source_cache.py",)

BESIDE = {"network": {"cni": "cilium"}}
INSTEAD = {"network": {"cni": "cilium", "kubeProxy": {"enabled": False}}}
BY_CHART = {**BESIDE, "addons": [{"name": "cilium", "values": {"chart": {"kubeProxyReplacement": True}}}]}
EMPTY = Record(cluster="demo")
RUNNING = Record(cluster="demo", nodes={"control-1": NodeRecord(joined=True)}, addons={"cilium": "v1.20.5"})


@pytest.fixture
def client(fake):
    with Client(fake.connection) as made:
        yield made


@pytest.fixture
def chart_values(client, tmp_path, monkeypatch):
    """`chart_values(FIELDS, RECORD)`: what Helm would get."""
    (tmp_path / "chart").write_text("{}")
    chart = Artifact(name="cilium-chart", version="1", kind="file", sha256="", size=0, file="chart")
    given = []
    monkeypatch.setattr(
        "sloth.addon_manager.render_upstream_chart.render_upstream_chart", lambda spec, **_: given.append(spec.values) or []
    )

    def read(fields, record):
        cluster = replace(cluster_of(tmp_path, KUBEADM, **fields), record=record)
        cilium = chosen(cluster.spec, "1.36")[0].at(cluster)
        cilium.build_installation(Delivery(files=(chart,), store=str(tmp_path)), "key", ExternalAddons(None)).objects(client)
        return given.pop()

    return read


def install_agent(client, annotations):
    """As in templates/cilium-agent/daemonset.yaml of the chart 1.20.0."""
    labels = {"k8s-app": "cilium"}
    metadata = {"name": "cilium", "namespace": "kube-system", "labels": labels, "annotations": annotations}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "agent", "image": "cilium"}]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    client.create({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec})


@pytest.mark.parametrize(
    ("fields", "masquerades", "node_ports"),
    [(BESIDE, False, None), (INSTEAD, True, None), (BY_CHART, True, {"addresses": ["10.90.0.0/16"]})],
)
def test_a_new_cluster_gets_and_keeps_todays_defaults(chart_values, client, fields, masquerades, node_ports):
    values = chart_values(fields, EMPTY)
    assert values["cni"] == {"chainingMode": "portmap", "exclusive": False}
    assert (values["enableIPv4Masquerade"], values.get("nodePort")) == (masquerades, node_ports)
    assert values.get("extraConfig", {}).get("bpf-filter-priority") == ("2" if masquerades else None)
    install_agent(client, values["annotations"])
    assert chart_values(fields, RUNNING) == chart_values(fields, EMPTY) == values


@pytest.mark.parametrize("record", [RUNNING, EMPTY], ids=["running", "restored without its record"])
@pytest.mark.parametrize("fields", [BESIDE, INSTEAD, BY_CHART])
def test_an_older_cluster_keeps_its_values(chart_values, client, fields, record):
    install_agent(client, {})
    values = chart_values(fields, record)
    assert (values["cni"], values["enableIPv4Masquerade"]) == ({"chainingMode": "portmap"}, False)
    assert not {"annotations", "nodePort"} & values.keys()


@pytest.mark.parametrize(
    ("annotations", "chart", "is_told"),
    [
        ({}, {"kubeProxyReplacement": True}, True),
        ({}, {"kubeProxyReplacement": True, "nodePort": {"addresses": ["0.0.0.0/0"]}}, False),
        ({}, {}, False),
        ({"sloth.dev/defaults": "2"}, {"kubeProxyReplacement": True}, False),
    ],
)
def test_public_node_ports_are_named_although_nothing_changes(client, tmp_path, annotations, chart, is_told):
    install_agent(client, annotations)
    cluster = cluster_of(tmp_path, KUBEADM, **BESIDE, addons=[{"name": "cilium", "values": {"chart": chart}}])
    wanted = chosen(cluster.spec, "1.36")[0].at(cluster).build_installation(Delivery(), "key", ExternalAddons(None))
    said = []
    assert not compare_addons([wanted], client, said.append)["cilium"].plan.objects
    assert sum("nodePort: {addresses: [10.90.0.0/16]}" in text for text in said) == is_told


def test_the_users_values_win(chart_values):
    addons = [{"name": "cilium", "values": {"chart": {"enableIPv4Masquerade": False, "annotations": {"team": "net"}}}}]
    values = chart_values({**INSTEAD, "addons": addons}, EMPTY)
    assert values["enableIPv4Masquerade"] is False
    assert values["annotations"].keys() == {"team", "sloth.dev/defaults"}


def test_no_upgrade_skips_a_minor():
    """This fails when a release is added without the `from` that it needs."""
    cilium = load_addon("cilium")
    assert cilium.exactly("v1.20.5"), "running clusters have it"
    for newer, older in combinations(cilium.releases, 2):
        if int(newer.version.split(".")[1]) - int(older.version.split(".")[1]) > 1:
            with pytest.raises(UsageError, match="in one step"):
                cilium.check_upgrade_path(newer, older.version)
