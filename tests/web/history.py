"""Toy nodes whose history the real recorder writes and the real script reads, each in a shell."""

import re
from datetime import UTC, datetime, timedelta

from sloth.analytics.resample_usage_for_graphs import Samples
from sloth.kube.workloads.find_pod_workload import Key
from sloth.web.graphs.model import Graphs
from sloth.web.graphs.site_request_charts import add_traffic_charts
from tests.assistant.node import Node
from tests.web.overview import put

OLD, NEW, SECOND = "web-5d8f7c9b6-x2x4z", "web-7c9b65d8f-b2b4z", "web-7c9b65d8f-c2c4z"
RESOURCES = {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}}


def record_nodes(folder, own="shop", other="bank"):
    """Six samples. `web` is rolled out at the third, work-2 misses the fourth, and two pods restart before the fifth."""
    nodes = {}
    for name in ("cp-1", "work-1", "work-2"):
        (folder / name).mkdir()
        nodes[name] = Node(folder / name)
    first, second = nodes["work-1"], nodes["work-2"]
    first.run_container(f"{OLD}_{own}_app", cores=0.002)
    first.run_container(f"web-api-5d8f7c9b6-x2x4z_{own}_app", cores=0.001)
    first.run_container(f"{OLD}_{other}_app", cores=0.5)
    second.run_container(f"{SECOND}_{own}_app", cores=0.001)
    for number in range(1, 7):
        if number == 3:
            first.end_container(f"{OLD}_{own}_app")
            first.run_container(f"{NEW}_{own}_app", used=120, cores=0.003)
        if number == 5:
            first.write(f"var/log/pods/{own}_{NEW}_uid/app/2.log", "")
            first.write(f"var/log/pods/{other}_{OLD}_uid/app/1.log", "")
        for node in nodes.values():
            assert node.sample(before="exit" if (node, number) == (second, 4) else "").stderr == ""
    return nodes


def attach_nodes(world, nodes, monkeypatch):
    """Let the toy hosts answer from these nodes. Return the list of the nodes that are asked."""
    asked = []

    def answer(host, match):
        name = next(name for name, each in world.living().items() if each is host)
        asked.append(name)
        return nodes[name].run_reader(match[0])

    for host in world.living().values():
        monkeypatch.setattr(host, "handlers", [(re.compile(r".*history for graphs.*", re.DOTALL), answer), *host.handlers])
    return asked


def create_shop(client, monkeypatch):
    """Create the objects of that history on the fake API server, each at its time."""

    def create(minutes, api, kind, name, meta=None, **fields):
        at = datetime.now(UTC) - timedelta(minutes=minutes)
        place = {} if kind in ("Namespace", "Node", "PersistentVolume") else {"namespace": "shop"}
        with monkeypatch.context() as patch:
            patch.setattr("sloth.testing.fake_kube_object_store._now", lambda: f"{at:%Y-%m-%dT%H:%M:%SZ}")
            put(client, {"apiVersion": api, "kind": kind, "metadata": {"name": name, **place, **(meta or {})}, **fields})

    def own(kind, name):
        return {"ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": "1", "controller": True}]}

    pod = {"containers": [{"name": "app", "image": "web:2", "resources": RESOURCES}]}
    spec = {"selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": pod}}
    create(600, "v1", "Namespace", "shop")
    create(600, "apps/v1", "Deployment", "web", spec=spec)
    create(18, "apps/v1", "ReplicaSet", NEW[:-6], own("Deployment", "web"), spec=spec)
    for name, node in ((NEW, "work-1"), (SECOND, "work-2")):
        meta = {**own("ReplicaSet", NEW[:-6]), "labels": {"app": "web", "pod-template-hash": NEW[4:-6]}}
        create(600, "v1", "Node", node, status={"allocatable": {"cpu": "2", "memory": "8Gi"}})
        create(18, "v1", "Pod", name, meta, spec={**pod, "nodeName": node}, status={"phase": "Running"})
    return create


def draw_traffic(nodes, namespace, name, *, last, since=0, **span):
    """Return the last values of each line of a site's traffic, and the texts of the gaps and notes."""
    read = {key: node.read_samples("traffic", namespace, **span) for key, node in nodes.items()}
    first = next(iter(read.values()))
    samples = Samples(first.selection, first.at, {key: each.texts["node"] for key, each in read.items()}, {})
    graphs = Graphs(span="hour", times=samples.times)
    add_traffic_charts(graphs, samples, Key("deployments.apps", namespace, name), since, named=True)
    drawn = {line.name: line.values[-last:] for chart in graphs.charts[::-1] for line in chart.lines}
    return drawn | {"texts": [*(gap.text for gap in graphs.gaps), *graphs.notes]}


def read_lines(graphs, title, last=5):
    """Return the last values of each line of a chart."""
    chart = next(each for each in graphs["charts"] if each["title"] == title)
    return {line["name"]: line["values"][-last:] for line in chart["lines"]}
