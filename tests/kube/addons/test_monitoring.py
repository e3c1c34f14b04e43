"""The rules and dashboards of the addon `monitoring`, run by a real Prometheus: Debian's, which takes seconds to get.

`monitoring/healthy.txt` has the metrics of a healthy cluster. They are compared with
those of a real one in tests/e2e/long/addons/test_monitoring.py.
"""

import json
import re
import subprocess
import time
from pathlib import Path

import httpx2
import pytest
import yaml

from tests import tools
from tests.kube.addons.test_bundled import newest
from tests.ports import free_port

HERE = Path(__file__).parent / "monitoring"
NODES = ("control-1", "work-1")
BUCKETS = ("0.001", "0.01", "0.1", "1", "+Inf")
STEP, LENGTH = 60, 2 * 3600  # seconds between samples, and of all of them
GROWS = ("_total", "_bucket", "_sum", "_count")


def series(name):
    """Name and labels of each series of a file -> its value."""
    found = {}
    for line in (HERE / name).read_text().splitlines():
        if not line or line.startswith("#"):
            continue
        labels, value = line.rsplit(" ", 1)
        for node in NODES if 'node="*"' in labels else ("",):
            for bucket in BUCKETS if 'le="*"' in labels else ("",):
                amount = (0 if bucket != "+Inf" else 10) if value == "slow" else float(value)
                found[labels.replace('node="*"', f'node="{node}"').replace('le="*"', f'le="{bucket}"')] = amount
    return found


def samples(found, end):
    """The series as text in OpenMetrics format, up to that time."""
    for labels, value in sorted(found.items()):
        name = labels.replace('", ', '",')  # the format has no spaces there
        grows = name.partition("{")[0].endswith(GROWS)
        for number in range(LENGTH // STEP):
            yield f"{name} {value * number if grows else value} {end - LENGTH + (number + 1) * STEP}\n"


@pytest.fixture(scope="module")
def programs():
    """Folder with `prometheus` and `promtool`."""
    return tools.debian("prometheus") / "usr/bin"


@pytest.fixture(scope="module")
def texts():
    """File -> text, of all ConfigMaps."""
    _, objects = newest("monitoring", grafana="example.com/grafana:1")
    return {file: text for each in objects if each["kind"] == "ConfigMap" for file, text in each["data"].items()}


@pytest.fixture(scope="module")
def dashboards(texts):
    return {name: json.loads(text) for name, text in texts.items() if name.endswith(".json")}


@pytest.fixture(scope="module")
def rules(texts):
    """Rules by name."""
    groups = [group for text in texts.values() if text.startswith("groups:") for group in yaml.safe_load(text)["groups"]]
    return {rule["alert"]: rule for group in groups for rule in group["rules"]}


@pytest.fixture(scope="module")
def ask(programs, tmp_path_factory):
    """`ask(query, sick=False)`: the result on the metrics of a healthy or a sick cluster."""
    folder = tmp_path_factory.mktemp("prometheus")
    healthy, now = series("healthy.txt"), int(time.time()) // STEP * STEP
    ends = {False: now - 2 * LENGTH, True: now - LENGTH // 2}
    for sick, end in ends.items():
        with (folder / "samples").open("w") as stream:
            stream.writelines(samples({**healthy, **(series("sick.txt") if sick else {})}, end))
            stream.write("# EOF\n")
        run(programs / "promtool", "tsdb", "create-blocks-from", "openmetrics", folder / "samples", folder / "data")
    (folder / "prometheus.yml").write_text("{}")
    port = free_port()
    command = [
        programs / "prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/data",
        f"--web.listen-address=127.0.0.1:{port}",
    ]  # fmt: skip
    with (folder / "log").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            with httpx2.Client(base_url=f"http://127.0.0.1:{port}") as client:
                wait_ready(client, process, folder / "log")
                yield lambda query, sick=False: answer(client, query, ends[sick])
        finally:
            process.terminate()


def wait_ready(client, process, log):
    for _ in range(600):
        assert process.poll() is None, log.read_text()
        try:
            if client.get("/-/ready").status_code == 200:
                return
        except httpx2.TransportError:
            pass
        time.sleep(0.1)
    raise AssertionError(log.read_text())


def answer(client, query, at):
    found = client.post("/api/v1/query", data={"query": query, "time": at}).json()
    assert found["status"] == "success", (query, found)
    return found["data"]["result"]


def test_every_panel_shows_something(dashboards, ask):
    assert set(dashboards) == {"nodes.json", "mesh.json", "etcd.json", "cluster.json"}
    for name, board in dashboards.items():
        assert len({panel["id"] for panel in board["panels"]}) == len(board["panels"])
        for panel in board["panels"]:
            for target in panel["targets"]:
                query = target["expr"].replace("$__rate_interval", "5m").replace("$node", ".*")
                result = ask(query)
                assert result, (name, panel["title"], query)
                shown = set(re.findall(r"{{(\w+)}}", target["legendFormat"]))
                assert shown <= set(result[0]["metric"]), (name, panel["title"])


def test_grafana_comes_only_if_somebody_names_an_image(client):
    plain, all_ = (newest("monitoring", **values)[1] for values in ({}, {"grafana": "example.com/grafana:1"}))
    more = [each for each in all_ if each not in plain]
    assert [(each["kind"], each["metadata"]["name"]) for each in more] == [
        ("ConfigMap", "grafana"), ("Deployment", "grafana"), ("Service", "grafana")
    ]  # fmt: skip
    assert client.manifests.plan(*all_).changes  # the API server accepts them


def test_panels_do_not_overlap(dashboards):
    for name, board in dashboards.items():
        taken = set()
        for panel in board["panels"]:
            place = panel["gridPos"]
            assert place["x"] + place["w"] <= 24
            cells = {(place["x"] + x, place["y"] + y) for x in range(place["w"]) for y in range(place["h"])}
            assert not cells & taken, (name, panel["title"])
            taken |= cells


def test_every_alert_fires_when_it_should_and_only_then(rules, ask):
    assert [name for name, rule in rules.items() if ask(rule["expr"])] == []
    assert [name for name, rule in rules.items() if not ask(rule["expr"], sick=True)] == []


def test_alerts_name_what_is_broken(rules, ask):
    for name, rule in rules.items():
        used = set(re.findall(r"\$labels\.(\w+)", json.dumps(rule["annotations"])))
        assert used <= set(ask(rule["expr"], sick=True)[0]["metric"]), name
        assert {"summary", "next"} == set(rule["annotations"])
        assert rule["labels"]["severity"] in {"warning", "critical"}


def test_prometheus_accepts_its_configuration(texts, programs, tmp_path):
    given = yaml.safe_load(texts["prometheus.yml"])
    assert given.pop("scrape_config_files")  # came after Debian's version, which also cannot discover pods
    for part in (*given["scrape_configs"], *given["alerting"]["alertmanagers"]):
        assert part.pop("kubernetes_sd_configs")
        part.pop("fallback_scrape_protocol", None)
    (tmp_path / "prometheus.yml").write_text(yaml.safe_dump(given))
    run(programs / "promtool", "check", "config", "--syntax-only", tmp_path / "prometheus.yml")


def test_rules_have_no_flaws(texts, programs, tmp_path):
    files = {name: text for name, text in texts.items() if text.startswith("groups:")}
    assert len(files) == 5
    for name, text in files.items():
        (tmp_path / name).write_text(text)
        run(programs / "promtool", "check", "rules", "--lint=all", "--lint-fatal", tmp_path / name)


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
