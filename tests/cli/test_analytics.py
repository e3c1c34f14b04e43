"""`sloth forecast`, `cost` and `suggest`, on toy machines with a fake API server."""

import asyncio
import time
from dataclasses import replace
from importlib import import_module
from types import SimpleNamespace

import pytest

from sloth.analytics.parse_usage_history import DAY, HOUR
from sloth.assistant.insights import cluster_data, prices
from sloth.assistant.insights.build_requested_report import Question, build_report
from sloth.assistant.insights.cluster_data import Evidence
from sloth.fleet.request_scope import open_owner_scope
from sloth.kube import Client
from sloth.model.cloud_plugin_types import Catalogue, Size
from sloth.model.common_command_options import Options
from sloth.terminal.charts import ASCII, draw_columns
from sloth.testing.kube import FakeKube
from tests.assistant.clusters import container, node, pod
from tests.web.overview import put

COVERS = (
    "sloth/cli/forecast_cost_suggest_commands.py",
    "sloth/cli/analytics_output.py",
    "sloth/assistant/insights",
    "sloth/terminal/charts.py",
    "sloth/operations/history",
    "sloth/runtime/fetch_cloud_prices.py",
)

pytestmark = pytest.mark.usefixtures("api")
GIB = 1 << 20  # KiB


@pytest.fixture
def api(world, sloth, monkeypatch):
    """Three nodes, of which the workers have a price, and shop/web with one pod."""
    file = world.spec
    file.write_text(file.read_text().replace("role: worker,", "role: worker, price: 8 EUR,"))
    assert sloth("up", "-y").exit_code == 0
    with FakeKube() as kube, Client(kube.connection) as client:
        monkeypatch.setattr(
            "sloth.fleet.cluster_sources.connect_to_record", lambda options, **more: replace(kube.connection, name="demo")
        )
        template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container()]}}
        spec = {"replicas": 1, "selector": {"matchLabels": {"app": "web"}}, "template": template}
        web = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"}, "spec": spec}
        shop = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
        put(client, shop, web, *map(node, ("cp-1", "work-1", "work-2")), pod("shop/web-1", "work-2", owner="Deployment"))
        yield client


def remember(world, name, values, containers=lambda day: ""):
    """Three weeks of history; both functions take the day, which is 0 now."""
    now = int(time.time())
    lines = [f"node {now - ago} {values(-ago / DAY)}" for ago in (*range(21 * DAY, DAY, -HOUR), *range(DAY, -1, -300))]
    lines += [f"container {now // DAY + day} {containers(day)}" for day in range(-20, 1)]
    host = world.host(name)
    host.facts["samples"] = "\n".join([f"now {now}", *lines])


def ask(name, **more):
    """The report, and the changes of each finding's mend."""

    async def work():
        async with open_owner_scope(Options(), "record", "demo") as scope:
            return await build_report(Evidence(scope), Question(report=name, **more))

    report = asyncio.run(work())
    return report, [report.mends[each.id].changes[0] if each.remedy else None for each in report.findings]


def test_forecast_shows_a_range_a_chart_and_its_mend(world, sloth):
    remember(world, "work-2", lambda day: f"disk:/={(49.5 + day) * GIB}/{100 * GIB}")
    text = sloth("forecast", "--no-plans").stdout
    assert "* the disk of work-2 is full in 44 to 47 days" in text
    assert "at 95.0 GiB the kubelet evicts pods" in text and "█░" in text
    assert "another node frees nothing" in text and "Replace" not in text
    assert "No history yet on cp-1, work-1" in text


def test_a_narrow_terminal_gets_the_forecasts_as_headings(world, sloth, monkeypatch):
    remember(world, "work-2", lambda day: f"disk:/={(49.5 + day) * GIB}/{100 * GIB}")
    monkeypatch.setenv("COLUMNS", "60")
    assert "\nfull in 44 to 47 days:\n  work-2" in sloth("forecast", "--no-plans").stdout


def test_each_limit_has_a_mend_that_helps(world, api):
    remember(world, "cp-1", lambda day: f"etcd={(1.9 + day / 100) * GIB}")
    remember(world, "work-1", lambda day: f"disk:/={(75 + day) * GIB}/{100 * GIB} disk:/data={(70 + day) * GIB}/{100 * GIB}")
    remember(
        world,
        "work-2",
        lambda day: f"memory={(4 + day / 10) * GIB}/{8 * GIB}",
        lambda day: f"shop web-1 main 1 {(3 + day / 10) * GIB} - -",
    )
    put(api, pod("shop/bare-1", "work-1", owner=""))
    report, (quota, grow, data, restart) = ask("forecast")
    assert quota.values == {"kubernetes.etcd.args.quota-backend-bytes": str(4 << 30)}
    assert (grow.values, report.findings[1].price) == ({"pools.work.count": 3}, "+8.00 EUR a month")
    assert data is None and report.findings[2].command.endswith("du -xhd2 /data")
    assert (restart.verb, restart.values["name"]) == ("rollout-restart", "web")


def test_a_runaway_is_urgent_and_replaces_no_machine(world, sloth):
    remember(world, "work-2", lambda day: f"disk:/={(75 + 24 * max(day, -0.2)) * GIB}/{100 * GIB}")
    text = sloth("forecast").stdout
    assert "! the disk of work-2 is full in about 20 hours" in text and "an hour; at 95.0 GiB" in text
    assert "fix:" not in text and "du -xhd2 /" in text


@pytest.mark.parametrize(("expands", "requested", "fix"), [(True, "20Gi", "30Gi"), (False, "20Gi", None), (True, "40Gi", None)])
def test_a_claim_has_one_history_though_its_volume_has_moved(world, api, expands, requested, fix):
    api.create(
        {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "ssd"}, "allowVolumeExpansion": expands}
    )
    for name in ("data", "folder"):
        spec = {"volumeName": f"pv-{name}", "storageClassName": "ssd", "resources": {"requests": {"storage": requested}}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "namespace": "shop"}}
        put(api, {**claim, "spec": spec, "status": {"capacity": {"storage": "20Gi"}}})
    remember(world, "work-1", lambda day: f"volume:pv-data={(15 + day / 4) * GIB}/{20 * GIB}" * (day < -3))
    remember(world, "work-2", lambda day: f"volume:pv-data={(15 + day / 4) * GIB}/{20 * GIB} volume:gone=9/9" * (day >= -3))
    report, (change,) = ask("forecast")
    assert report.findings[0].summary == "the PVC shop/data is full in 19 to 21 days"
    assert (change and change.patch["spec"]["resources"]["requests"]["storage"]) == fix
    assert "PVCs without history: shop/folder." in report.notes[-1]


def test_a_short_peak_gets_no_plan(world):
    remember(world, "work-2", lambda day: f"cpu={3.5 if day == 0 else 0.5}/4")
    assert ask("anomalies")[1] == [None]


def test_an_anomaly_names_the_rollout_before_it(world, api):
    for number in (1, 2):
        owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": "1", "controller": True}
        meta = {"name": f"web-{number}", "namespace": "shop", "annotations": {"deployment.kubernetes.io/revision": str(number)}}
        template = {"spec": {"containers": [{"name": "main", "image": f"web:{number}"}]}}
        api.create(
            {
                "apiVersion": "apps/v1",
                "kind": "ReplicaSet",
                "metadata": {**meta, "ownerReferences": [owner]},
                "spec": {"template": template},
            }
        )
    later = time.time() + HOUR
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "time", lambda: later)
        remember(world, "work-2", lambda day: f"cpu={3.5 if day > -0.02 else 0.5}/4")
        report, (undo,) = ask("anomalies")
    assert (
        report.findings[0].summary == "work-2: CPU is unusually high for 25 min now: up to 3.50 cores, usually at most 0.50 cores"
    )
    assert any(each.endswith("before: shop/web: image 1 → 2") for each in report.findings[0].evidence)
    assert (undo.verb, undo.values["name"]) == ("rollout-undo", "web")


def test_a_suggestion_changes_nothing_until_its_plan_is_approved(world, sloth, envelope, api):
    def requests():
        return api.get("deployments", "web", "shop")["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]

    assert "Too little history for 1 of 1 workload" in sloth("suggest").stdout
    remember(world, "work-2", lambda day: "pods=1", lambda day: f"shop web-1 main {400 * 1024} 1024 200 150")
    (finding,) = envelope("suggest")[1]["data"]["findings"]
    assert requests() == {"cpu": "1", "memory": "1Gi"}
    assert finding["plan"]["lines"][0] in sloth("suggest", "--plan", finding["id"]).stdout
    assert sloth("approve", finding["plan"]["digest"], "--wait", "0").exit_code == 0
    assert requests() == {"cpu": "200m", "memory": "480Mi"}
    assert envelope("suggest", "--plan", finding["id"])[1]["errors"][0]["code"] == "analytics/unknown-finding"


def rest(world, *names):
    for name in names:
        remember(world, name, lambda day: f"cpu=0.2/4 memory={GIB}/{8 * GIB}")


def test_an_idle_pool_can_lose_a_node(world, sloth, api):
    world.spec.write_text(world.spec.read_text().replace("count: 2", "count: 3"))
    sloth("up", "-y")
    put(api, node("work-3"))
    rest(world, "work-1", "work-2")
    assert "Too little history for the machines of pool work: 7 days are needed." in ask("suggestions")[0].notes
    rest(world, "work-3")
    report, (shrink,) = ask("suggestions")
    assert (shrink.values, report.findings[0].price) == ({"pools.work.count": 2}, "-8.00 EUR a month")


@pytest.mark.parametrize("size", ["big", "small"])
def test_a_cheaper_type_is_put_into_the_spec_and_then_replaces_nodes(world, monkeypatch, size):
    rest(world, "work-1", "work-2")
    recorded, cloud = cluster_data._load_record(Options(cluster="demo")), import_module("sloth.providers.hcloud").PLUGIN
    pools = tuple(replace(each, price="", options={"size": size}) for each in recorded.spec.pools)
    place = {"size": "big", "location": "fsn1"}  # Hetzner's SDK names no price
    record = recorded.record.with_placements("local", {"work-1": place, "work-2": place})
    sizes = [("big", 4, 8192, 8.0), ("small", 2, 4096, 4.5), ("tiny", 2, 1024, 3.0)]
    sizes = {name: Size(name=name, cpus=cpus, memory=memory, prices={"fsn1": price}) for name, cpus, memory, price in sizes}
    listed = Catalogue(locations=frozenset(), sizes=sizes, images={}, currency="EUR")
    monkeypatch.setattr(
        cluster_data, "_load_record", lambda _: cluster_data.RecordedCluster(record, replace(recorded.spec, pools=pools))
    )
    for module in ("pool_sizing", "prices"):
        monkeypatch.setattr(f"sloth.assistant.insights.{module}.registry", SimpleNamespace(provider=lambda name: cloud))
    monkeypatch.setattr(type(cloud), "price_list", lambda *_: listed)
    report, (change,) = ask("suggestions")
    assert change.values == ({"pools.work.size": "small"} if size == "big" else {"nodes": ["work-1"]})
    assert report.findings[0].price == "-7.00 EUR a month"


@pytest.mark.parametrize(
    ("hourly", "told"), [(0.1, "146.00 USD"), (None, "The prices of local were not read: cannot read the price list of aws")]
)
def test_cost_asks_a_cloud_that_charges_by_the_hour(sloth, monkeypatch, hourly, told):
    recorded, cloud = cluster_data._load_record(Options(cluster="demo")), import_module("sloth.providers.aws").PLUGIN
    place = {"size": f"type-{hourly}", "location": "eu-central-1a"}
    record = recorded.record.with_placements("local", {"work-1": place, "work-2": place})
    spec = replace(recorded.spec, pools=tuple(replace(each, price="") for each in recorded.spec.pools))
    monkeypatch.setattr(cluster_data, "_load_record", lambda _: cluster_data.RecordedCluster(record, spec))
    monkeypatch.setattr(prices, "registry", SimpleNamespace(provider=lambda name: cloud))
    answer = (
        {"x": {"code": "eu-central-1", "name": "F"}},
        {"regions": {"F": {"x": {"Instance Type": place["size"], "price": hourly}}}},
    )
    monkeypatch.setattr(
        "sloth.runtime.fetch_cloud_prices._fetch_price_page", lambda cloud, url, variable: answer["/Linux/" in url]
    )
    assert told in " ".join(sloth("cost").stdout.split())


def test_cost_says_which_nodes_have_no_price(sloth):
    lines = [" ".join(each.replace("█", "").split()) for each in sloth("cost").stdout.splitlines()]
    assert lines[1:4] == ["shop 1.00 1.0 GiB 2.00 EUR", "(idle) 11.00 23.0 GiB 14.00 EUR + unknown", "total 16.00 EUR + unknown"]
    assert lines[-1].startswith("No price is known for cp-1:")


def test_without_any_price_no_number_is_shown(world, sloth, envelope):
    world.write()
    sloth("up", "-y")
    assert "MONTH" not in sloth("cost").stdout
    data = envelope("cost", "--by", "pool")[1]["data"]
    assert not data["monthly"] and not any(each["monthly"] for each in data["lines"])


def test_capacity_ends_in_more_nodes_or_more_pods(sloth, envelope, api):
    assert "7 more pods of Deployment shop/web fit." in sloth("forecast", "--fit", "web").stdout
    report, (second_pod,) = ask("failure", without=["work-2"])
    assert second_pod.patch["spec"]["replicas"] == 2
    put(api, pod("shop/big-1", "work-1", "4"))
    report, changes = ask("failure", without=["work-2"])
    assert (changes[0].values, report.findings[0].price) == ({"pools.work.count": 3}, "+8.00 EUR a month")
    assert ask("failure")[1][0].values == {"pools.cp.count": 3}
    for words, code in (
        (["--without", "mars"], "unknown-node"),
        (["--fit", "cpu=lots"], "no-pod"),
        (["--fit", "ram=1"], "no-pod"),
    ):
        assert envelope("forecast", *words)[1]["errors"][0]["code"] == f"analytics/{code}"
    assert envelope("forecast", "--without", "a", "--no-plans")[1]["data"]["failures"][0]["quorum"] is False


def test_charts_have_a_form_in_ascii():
    rows, top, _ = draw_columns([(day, 50 + day) for day in range(20)], 100, (50, 100), ASCII)
    assert all(each.isascii() for each in rows) and top == 100
    assert rows[0].startswith("|--") and rows[0].endswith(":") and rows[-1].startswith("|##")
