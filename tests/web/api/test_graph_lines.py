"""The rules of graphs that need no server."""

import pytest

from sloth.analytics.resample_usage_for_graphs import Restart, Samples, Selection
from sloth.analytics.rightsizing import is_named_after
from sloth.kube.workloads.find_pod_workload import Key
from sloth.web.graphs import history_charts
from sloth.web.graphs.chart_lines import drop_gaps_before
from sloth.web.graphs.live import draw_live_nodes
from sloth.web.graphs.mark_deploys_and_restarts import mark_restarts
from sloth.web.overview.usage_history import History, Reading
from tests.assistant.node import Node

COVERS = ("sloth/analytics/resample_usage_for_graphs.py",)


def test_late_timer_leaves_no_gap_but_a_missed_sample_does(tmp_path):
    node = Node(tmp_path)
    node.run_container("web_shop_app", cores=0.25)
    for seconds in (300, 300, 302, 600, 302, 302):
        assert node.sample(seconds).stderr == ""
    node.now += 297
    graphs = history_charts.draw_pods("hour", node.read_samples("pods", "shop"), bool, 0, named=True)
    assert graphs.charts[0].lines[0].values[-7:] == [0.25, 0.25, None, 0.25, 0.25, 0.25, 0.25]


def test_volume_counts_once_wherever_it_is_mounted():
    texts = {"a": "sample 900 volume:pv=1/9\nsample 0 volume:pv=3/9", "b": "sample 300 volume:pv=2/9\nsample 0 volume:pv=3/9"}
    graphs = history_charts.draw_volume("hour", Samples(Selection("volumes", 1200, 300), 2000, texts, {}), "pv", 0)
    assert graphs.charts[0].lines[0].values == [None, 1024, None, 2048, 3072]


def test_live_sum_names_a_missing_node_and_breaks_where_nobody_looked():
    history = History()
    for at, nodes in ((0, "ab"), (5, "a"), (1000, "ab")):
        history.add("metrics", at, dict.fromkeys(nodes, Reading(1, 1, 2, 2)))
    graphs = draw_live_nodes(history, ["a", "b"])
    assert [line.values for line in graphs.charts[0].lines[:2]] == [[2, None, None, 2], [None, 1, None, None]]
    assert graphs.gaps[0].text == "No samples from b"


@pytest.mark.parametrize("length", [3, 46, 47, 52, 57, 63])
def test_former_pod_is_recognised_although_its_name_was_cut(length):
    pod = f"{'a' * length}-5d8f7c9b6d-"[:58] + "x2x4z"
    assert is_named_after(pod, Key("deployments.apps", "shop", "a" * length))
    assert not is_named_after(pod, Key("deployments.apps", "shop", "aa"))


@pytest.mark.parametrize(("recorded", "times"), [(50, [50, 60]), (70, [70])])
@pytest.mark.parametrize("field", ["containerStatuses", "initContainerStatuses"])
def test_restart_that_node_and_pod_both_know_is_marked_once(recorded, times, field):
    container = {"restartCount": 2, "state": {"running": {"startedAt": "1970-01-01T00:01:00Z"}}}
    pod = {"metadata": {"namespace": "shop", "name": "web"}, "status": {field: [container]}}
    assert [mark.at for mark in mark_restarts([Restart(recorded, "a", "shop", "web", 1)], [pod])] == times


@pytest.mark.parametrize(("created", "early"), [(8800, []), (7000, [(7600, 8800)]), (0, [(6400, 8800)]), (9990, [])])
def test_samples_are_missed_only_since_the_node_exists(created, early):
    text = "\n".join(f"sample {age} cpu=1/2 memory=1/2" for age in (900, 300, 0))
    graphs = history_charts.draw_node("hour", Samples(Selection("nodes", 3600, 300), 10_000, {"a": text}, {}), "a")
    drop_gaps_before(graphs, created)
    assert [(gap.start, gap.end) for gap in graphs.gaps] == [*early, (9400, 9400)]


@pytest.mark.parametrize("step", [300, 3600])
def test_used_space_is_that_of_df_and_forecasts_count_as_the_kubelet_does(tmp_path, step):
    node = Node(tmp_path)
    (node.bin / "df").write_text("#!/bin/sh\necho /dev/vda 252 57 35 62% /\n")
    (node.bin / "df").chmod(0o755)
    for _ in range(2):
        assert node.sample().stderr == ""
    disk = history_charts.draw_node("hour", node.read_samples("nodes", step=step), "node").charts[-1]
    assert {line.name: line.values[-1] / 1024 for line in disk.lines} == {"Used": 57, "Full at": 92, "Capacity": 252}
    assert node.read().nodes["node"].series["disk:/"].points[-1][1] == 217 * 1024


@pytest.mark.parametrize(("reserve", "name", "values"), [("/4", "Used", [1024, 2048]), ("", "Used or reserved", [5120, 6144])])
def test_older_samples_without_a_reserve_leave_no_step_and_no_wrong_name(reserve, name, values):
    texts = {"a": f"sample 300 volume:pv=5/9\nsample 0 volume:pv=6/9{reserve}"}
    line = (
        history_charts.draw_volume("hour", Samples(Selection("volumes", 300, 300), 2000, texts, {}), "pv", 0).charts[0].lines[0]
    )
    assert (line.name, line.values) == (name, values)
