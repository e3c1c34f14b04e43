"""Graphs, from files that the real recorder wrote."""

import time
from contextlib import closing
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.engine.operation_log import Journal
from sloth.files.data_and_cache_directories import cluster_dir
from sloth.fleet import ClusterManager
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options
from sloth.operations.autoscaler.phase_remove import Remove
from sloth.operations.history import actions
from sloth.phases.nodes.keep_until_replaced import RetireOldNodes
from sloth.testing.kube import Fault
from sloth.web import permissions
from sloth.web.graphs import sample_reader
from tests.assistant.node import MIB
from tests.web.history import NEW, attach_nodes, create_shop, read_lines, record_nodes
from tests.web.site import serve

COVERS = (
    "sloth/operations/history/actions.py",
    "sloth/operations/autoscaler/phase_remove.py",
    "sloth/phases/nodes/keep_until_replaced.py",
)

PARTIAL, WEB = "Without missing nodes", "deployments/web"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    return record_nodes(tmp_path_factory.mktemp("nodes"))


@pytest.fixture
def asked(toy_cluster, nodes, monkeypatch):
    return attach_nodes(toy_cluster, nodes, monkeypatch)


@pytest.fixture
def create(client, monkeypatch):
    return create_shop(client, monkeypatch)


def get(http, target="", cluster="demo", **query):
    path, usual = (f"objects/{target}/graphs", {"namespace": "shop"}) if target else ("graphs", {})
    return http.get(f"/clusters/{cluster}/{path}", params=usual | query).raise_for_status().json()


def list_texts(items):
    return [each["text"] for each in items]


def test_only_sums_warn_of_a_removed_node_and_only_of_one_in_their_time(record_site, asked, create, monkeypatch, hurry):
    def list_warned(span="hour"):
        subjects = {"cluster": {}, "namespace": {"namespace": "shop"}, "each node": {"nodes": 8}}
        subjects |= {"workload": {"target": WEB}, "pod": {"target": f"pods/{NEW}"}}
        return [name for name, query in subjects.items() if "removed" in str(get(record_site.http, span=span, **query)["notes"])]

    assert list_warned() == []
    monkeypatch.setitem(sample_reader.AGES, "hour", 0)
    removal = CliRunner().invoke(app, ["nodes", "remove", "work-2", "-y"])
    assert removal.exit_code == 0, removal.output
    assert list_warned() == ["cluster", "namespace", "workload"]
    monkeypatch.setattr(
        sample_reader, "_find_last_node_removal", lambda *_: time.time() - 12 * 3600
    )  # before the shop was created
    assert (list_warned(), list_warned("day")) == ([], ["cluster"])


@pytest.mark.parametrize("phase", [Remove, RetireOldNodes])
def test_scaling_down_and_replacing_count_as_removals(tmp_path, phase):
    with closing(Journal(cluster_dir(tmp_path, "demo") / "journal.jsonl")) as journal:
        for changed in (False, True):
            journal.after(phase.title, "control-1", [("delete node work-2", True, changed)])
            assert bool(sample_reader._find_last_node_removal(Options(state_dir=tmp_path), "demo")) == changed


def test_cluster_and_nodes_name_a_gap_and_share_one_reading(record_site, asked, create):
    found = get(record_site.http)
    assert read_lines(found, "CPU") == {
        "Used": [3, 3, None, 3, 3],
        PARTIAL: [None, None, 2, None, None],
        "Capacity": [6, 6, 4, 6, 6],
        "Requests now": [0.2] * 5,
    }
    assert found["gaps"][-1] == {"start": found["times"][-3], "end": found["times"][-3], "text": "No samples from work-2"}
    assert read_lines(get(record_site.http, nodes=8), "CPU")["work-2"] == [50, 50, None, 50, 50]
    node = get(record_site.http, "nodes/work-2")
    assert read_lines(node, "Memory", 3)["Used"] == [None, 3_072_000_000, 3_072_000_000]
    assert node["charts"][2]["title"].startswith("Disk /") and not node["marks"]
    assert sorted(asked) == ["cp-1", "work-1", "work-2"]


@pytest.mark.parametrize("is_local", [True, False])
def test_local_nodes_say_that_they_show_the_whole_computer(record_site, asked, create, monkeypatch, is_local):
    monkeypatch.setattr("tests.unit.commands.world.ToyProvider.runs_here", is_local)
    said = ["whole computer" in " ".join(get(record_site.http, target)["notes"]) for target in ("", "nodes/work-2", WEB)]
    assert said == [is_local, is_local, False]


def test_workload_has_its_former_pods_and_no_others(record_site, asked, create):
    found = get(record_site.http, WEB)
    assert read_lines(found, "CPU", 6)["Used"] == [None, 0.003, 0.004, None, 0.004, 0.004]
    assert read_lines(found, "CPU", 6)[PARTIAL] == [None, None, None, 0.003, None, None]
    assert "Limits now" not in read_lines(found, "CPU")
    memory = read_lines(found, "Memory", 1)
    assert memory == {"Used": [180 * MIB], PARTIAL: [None], "Requests now": [256 * MIB], "Limits now": [512 * MIB]}
    assert list_texts(found["marks"]) == ["shop/web: new revision", f"shop/{NEW} restarted 2 times"]
    assert read_lines(get(record_site.http, f"pods/{NEW}"), "CPU")["Used"] == [None, None, 0.003, 0.003, 0.003]
    assert read_lines(get(record_site.http, namespace="shop"), "Pods", 1)["Running"] == [3]
    assert len(asked) == 3
    week = get(record_site.http, WEB, span="week")
    assert read_lines(week, "Pods", 2) == {"Running": [None, 2]}, "a pod and its successor are not added up"
    assert read_lines(week, "CPU", 1)["Used"] == [0.0038]
    create(0, "apps/v1", "Deployment", "web-api", spec={})
    assert get(record_site.http, "deployments/web-api")["charts"] == [], "those pods were of an earlier Deployment"
    create(600, "apps/v1", "Deployment", "idle", spec={})
    assert (
        get(record_site.http, "deployments/idle")["notes"][0] == "No running pod was sampled on the present nodes in this time."
    )


def test_silent_and_foreign_nodes_are_named_and_leave_no_sum(record_site, toy_cluster, asked, create):
    toy_cluster.refused.add("work-2")
    create(600, "v1", "Node", "guest")
    for target in ("", WEB):
        found = get(record_site.http, target)
        assert read_lines(found, "CPU")["Used"] == [None] * 5 and all(read_lines(found, "CPU")[PARTIAL])
        assert "No samples from work-2 (no response over SSH)" in list_texts(found["gaps"])
    assert "No samples from guest (not set up by sloth)" in list_texts(get(record_site.http)["gaps"])
    assert get(record_site.http, "nodes/work-2")["notes"][0] == "No samples from work-2 (no response over SSH)."


def test_cluster_is_drawn_while_the_api_server_is_down_and_reading_is_bounded(record_site, asked, kube, monkeypatch):
    monkeypatch.setattr(actions, "MAX_TOTAL_BYTES", 500)
    monkeypatch.setattr(actions, "MIN_BYTES_PER_NODE", 0)
    kube.faults.extend([Fault(status=500)] * 1000)
    used = read_lines(get(record_site.http), "CPU")["Used"]
    assert (used[0], used[-1]) == (None, 3)


def test_claim_in_a_folder_shows_its_disk_and_an_unbound_one_nothing(record_site, asked, create, nodes):
    rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["work-1"]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    create(60, "v1", "PersistentVolume", "pv", spec={"hostPath": {"path": str(nodes["work-1"].root)}, "nodeAffinity": affinity})
    for name, phase in (("data", "Bound"), ("wish", "Pending")):
        create(60, "v1", "PersistentVolumeClaim", name, spec={"volumeName": "pv"}, status={"phase": phase})
    found = get(record_site.http, "persistentvolumeclaims/data")
    assert len(found["charts"]) == 1 and "is a directory on work-1" in found["notes"][0]
    assert get(record_site.http, "persistentvolumeclaims/wish")["notes"] == ["This PVC is not bound to a volume."]


def test_member_without_rights_causes_no_reading(asked, create, monkeypatch):
    async def deny(*_):
        return False

    monkeypatch.setattr(permissions, "is_allowed", deny)
    monkeypatch.setattr(AsyncClient, "may", deny)
    create(60, "v1", "PersistentVolumeClaim", "data", spec={"volumeName": "pv"}, status={"phase": "Bound"})
    with serve(ClusterManager(Options()), team=True) as site:
        member = site.log_in("member")
        for target in ("", "nodes/work-1", WEB, f"pods/{NEW}", "persistentvolumeclaims/data"):
            assert "needs permission" in get(member, target)["notes"][0]
        assert "needs permission" in get(member, namespace="shop")["notes"][0]
    assert asked == []


def test_foreign_cluster_has_a_live_chart_and_says_why(site, create):
    found = get(site.http, cluster="test", span="week")
    assert found["span"] == "live" and "no state for this cluster" in found["notes"][0]
    assert read_lines(found, "CPU requested") == {"Requested": [0.2], "Capacity": [4]}
    assert get(site.http, WEB, "test")["notes"][1] == "There are no live samples: metrics-server is not installed."


def test_managed_cluster_says_why(record_site, asked, create, monkeypatch):
    monkeypatch.setattr(actions, "registry", SimpleNamespace(managed=lambda distribution: True))
    found = get(record_site.http)
    assert (found["span"], asked) == ("live", []) and "managed cluster" in found["notes"][0]


def test_demo_has_every_graph(demo):
    for span, count in (("hour", 13), ("day", 289), ("week", 169)):
        for target in ("", "nodes/worker-1", "statefulsets/postgres", "pods/postgres-0", "pvc/data-postgres-0"):
            found = get(demo.http, target, span=span, namespace="data" if target else "")
            values = found["charts"][0]["lines"][0]["values"]
            assert (len(values), found["gaps"]) == (count, []) and all(values), target
    assert all(read_lines(get(demo.http, "deployments/storefront", span="live"), "CPU")["Used"])
    assert {mark["kind"] for mark in get(demo.http, "deployments/recommender")["marks"]} == {"rollout", "restart"}
