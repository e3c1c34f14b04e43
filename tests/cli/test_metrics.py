"""`sloth metrics` on toy machines."""

import json
import queue
import socket
import threading
from dataclasses import replace

import httpx2
import pytest
from prometheus_client.parser import text_string_to_metric_families

from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import ConnectError
from sloth.health import install_node_metrics_timer
from sloth.model.user_interaction import User
from sloth.operations.health import metrics_server
from sloth.operations.health.metrics_server import ClusterMetrics, serve_http
from sloth.phases import prepare_hosts_for_kubernetes

COVERS = (
    "sloth/operations/health/metrics_command.py",
    "sloth/operations/health/metrics_server.py",
    "sloth/health/prometheus_gauges.py",
    "sloth/health/install_node_metrics_timer.py",
)


def parse(text):
    """`NAME LABEL-VALUES…` without the cluster -> value."""
    samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
    assert {sample.labels.pop("cluster") for sample in samples} == {"demo"}
    return {" ".join([sample.name, *sample.labels.values()]): sample.value for sample in samples}


def scrape(url):
    return parse(httpx2.get(url, timeout=120, trust_env=False).text)


def test_show_has_nodes_and_runs(sloth, world):
    sloth("up", "--yes")
    world.refused.add("work-2")
    found = parse(sloth("metrics", "show").stdout)
    assert [found[f"sloth_node_up {node} worker"] for node in ("work-1", "work-2")] == [1, 0]
    assert (found["sloth_up"], found["sloth_run_success up"]) == (1, 1)
    assert found["sloth_health_severity"] >= 2
    assert "sloth_mesh_applied work-1" in found
    assert "sloth_mesh_applied work-2" not in found
    assert sloth("up", "--yes").exit_code == 13
    assert parse(sloth("metrics", "show").stdout)["sloth_run_success up"] == 0


def test_scrape_neither_waits_for_a_check_nor_shows_an_old_one(sloth, world, monkeypatch):
    sloth("up", "--yes")
    clock, began, release = [1000.0], threading.Event(), threading.Event()
    metrics = ClusterMetrics("demo", max_age=180, now=lambda: clock[0])

    def hang(*_, **__):
        began.set()
        release.wait()
        raise ConnectError("connect/unreachable", "no answer", hint="wait")

    def check():
        with pytest.raises(ConnectError):
            metrics.update(world.options)

    with serve_http(metrics, "127.0.0.1", 0) as url:
        assert scrape(url) == {"sloth_up": 0}
        metrics.update(world.options)
        monkeypatch.setattr(metrics_server, "read_health_view", hang)
        thread = threading.Thread(target=check, daemon=True)
        thread.start()
        began.wait()
        assert scrape(url)["sloth_check_timestamp_seconds"] == 1000
        clock[0] = 1181
        late = scrape(url)
        clock[0] = 1001
        release.set()
        thread.join()
        assert scrape(url) == late
    assert {name: value for name, value in late.items() if not name.startswith("sloth_run_")} == {"sloth_up": 0}


def test_serve_outlasts_a_failed_check_and_ends_on_request(sloth, world, monkeypatch):
    sloth("up", "--yes")
    said, stop, read_view, failures = queue.SimpleQueue(), Stop(), metrics_server.read_health_view, ["once"]

    def flaky(*arguments, **more):
        if failures:
            raise ConnectError("connect/unreachable", f"down {failures.pop()}", hint="wait")
        return read_view(*arguments, **more)

    monkeypatch.setattr(metrics_server, "read_health_view", flaky)
    monkeypatch.setattr(metrics_server, "Stop", lambda verb: stop)
    options = replace(world.options, user=type("Listener", (User,), {"notify": staticmethod(said.put)})())
    thread = threading.Thread(target=metrics_server.serve_metrics, args=(options, "127.0.0.1", 0, 1), daemon=True)
    thread.start()
    url, *notes = (said.get(timeout=120) for _ in range(3))
    assert notes == ["the check failed: down once (connect/unreachable)", "the check works again"]
    assert scrape(url.split()[-1])["sloth_up"] == 1
    stop.request()
    thread.join()


def test_address_that_cannot_be_used_is_refused(envelope):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for words in (("--port", str(taken.getsockname()[1])), ("--bind", "no address")):
            code, document = envelope("metrics", "serve", *words)
            assert (code, document["errors"][0]["code"]) == (2, "metrics/listen")


def test_nodes_get_their_timer_only_with_the_addon(envelope, world, monkeypatch):
    envelope("up", "--yes")
    assert not world.host("work-1").has(install_node_metrics_timer.SCRIPT)
    monkeypatch.setattr(prepare_hosts_for_kubernetes, "_has_monitoring", lambda cluster: True)
    assert envelope("up", "--yes")[1]["data"]["changed"] == ["cp-1", "work-1", "work-2"]
    assert [name for name, host in world.living().items() if "backup.taken=" in host.text(install_node_metrics_timer.SCRIPT)] == [
        "cp-1"
    ]
    assert envelope("up", "--yes")[1]["data"]["changed"] == []
    monkeypatch.setattr(prepare_hosts_for_kubernetes, "_has_monitoring", lambda cluster: False)
    assert json.dumps(envelope("plan")[1]["data"]).count("stop reporting to the addon monitoring") >= 1
