"""The queries for history, on a real Prometheus with ten days of backfilled samples."""

import asyncio
import subprocess
import time

import httpx2
import pytest

from sloth.analytics.forecast_time_to_limit import forecast_time_to_limit
from sloth.analytics.parse_usage_history import DAY
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.insights.prometheus import query_history, read_prometheus_history
from sloth.fleet import ClusterInfo
from sloth.fleet.request_scope import Scope
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options
from tests import tools
from tests.kube.addons.test_monitoring import wait_ready
from tests.ports import free_port

GIB, STEP, DAYS = 1 << 30, 120, 10
NOW = int(time.time()) // STEP * STEP
NODE, DISK = 'node="work-1",instance="10.42.0.9:9100"', 'instance="10.88.0.5:9100",fstype="ext4",mountpoint="/"'
WEB = 'namespace="shop",pod="web-1",container="main"'
CLAIM = f'{NODE},namespace="shop",persistentvolumeclaim="data"'
# By the day, which is 0 now. The disk's series are labelled as kube-prometheus-stack does it: without `node`.
SERIES = {
    f'node_cpu_seconds_total{{{NODE},cpu="0",mode="idle"}}': lambda day: 0.25 * (DAYS + day) * DAY,
    f'node_cpu_seconds_total{{{NODE},cpu="1",mode="idle"}}': lambda day: (DAYS + day) * DAY,
    f"node_memory_MemTotal_bytes{{{NODE}}}": lambda day: 8 * GIB,
    f"node_memory_MemAvailable_bytes{{{NODE}}}": lambda day: 5 * GIB,
    f"node_pressure_io_waiting_seconds_total{{{NODE}}}": lambda day: 0.1 * (DAYS + day) * DAY,
    f"kubelet_running_pods{{{NODE}}}": lambda day: 12,
    f"kubelet_volume_stats_capacity_bytes{{{CLAIM}}}": lambda day: 20 * GIB,
    f"kubelet_volume_stats_available_bytes{{{CLAIM}}}": lambda day: (5 - day) * GIB,
    f"etcd_mvcc_db_total_size_in_bytes{{{NODE}}}": lambda day: GIB,
    f"etcd_server_quota_backend_bytes{{{NODE}}}": lambda day: 4 * GIB,
    f"node_filesystem_size_bytes{{{DISK}}}": lambda day: 100 * GIB,
    f"node_filesystem_avail_bytes{{{DISK}}}": lambda day: (50.5 - day) * GIB,
    f"node_filesystem_files{{{DISK}}}": lambda day: 1000,
    f"node_filesystem_files_free{{{DISK}}}": lambda day: 900,
    f"container_memory_max_usage_bytes{{{WEB}}}": lambda day: 2 * GIB,
    f"container_memory_working_set_bytes{{{WEB}}}": lambda day: GIB,
    'container_memory_working_set_bytes{namespace="shop",pod="web-1"}': lambda day: 3 * GIB,
    f"container_cpu_usage_seconds_total{{{WEB}}}": lambda day: 0.5 * (DAYS + day) * DAY,
}


@pytest.fixture
def prometheus(tmp_path):
    programs, port = tools.debian("prometheus") / "usr/bin", free_port()
    agos = range(DAYS * DAY, -1, -STEP)
    lines = [f"{name} {value(-ago / DAY)} {NOW - ago}\n" for name, value in sorted(SERIES.items()) for ago in agos]
    (tmp_path / "samples").write_text("".join([*lines, "# EOF\n"]))
    (tmp_path / "prometheus.yml").write_text("{}")
    backfill = [
        programs / "promtool",
        "tsdb",
        "create-blocks-from",
        "--max-block-duration=500h",
        "openmetrics",
        "samples",
        "data",
    ]
    subprocess.run(backfill, cwd=tmp_path, check=True, capture_output=True)
    command = [
        programs / "prometheus",
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        f"--web.listen-address=127.0.0.1:{port}",
    ]
    with (tmp_path / "log").open("w") as log, subprocess.Popen(command, cwd=tmp_path, stdout=log, stderr=log) as process:
        try:
            with httpx2.Client(base_url=f"http://127.0.0.1:{port}", timeout=60) as client:
                wait_ready(client, process, tmp_path / "log")
                yield client
        finally:
            process.terminate()


def test_queries_give_the_history_of_nodes_and_containers(prometheus):
    async def query(values):
        return prometheus.get("/api/v1/query_range", params=values).raise_for_status().json()

    history = asyncio.run(query_history(query, NOW, {"10.88.0.5": "work-1"}))
    assert list(history.nodes) == ["work-1"]
    series = history.nodes["work-1"].series
    assert {key: (round(each.points[-1][1], 2), each.total) for key, each in series.items()} == {
        "cpu": (0.75, 2), "memory": (3 * GIB, 8 * GIB), "pressure:io": (10, 0), "pods": (12, 0), "etcd": (GIB, 4 * GIB),
        "disk:/": (49.5 * GIB, 100 * GIB), "inodes:/": (100, 1000),
    }  # fmt: skip
    assert {name: (claim.points[-1][1], claim.total) for name, claim in history.claims.items()} == {
        "shop/data": (15 * GIB, 20 * GIB)
    }
    forecast = forecast_time_to_limit(series["disk:/"].points, 85 * GIB, NOW)
    assert forecast.early <= 35.5 <= forecast.late <= forecast.early + 5
    days = {each.day: each for each in history.containers}
    assert len(history.containers) == len(days) >= DAYS
    assert days[NOW // DAY - 2][1:] == ("shop", "web-1", "main", 2 * GIB, GIB, pytest.approx(0.5), pytest.approx(0.5))


def test_a_prometheus_without_pods_is_a_note_and_a_tenants_is_not_asked(kube, client, namespace):
    async def read():
        async with AsyncClient(kube.connection) as own:
            return await read_prometheus_history(
                Reader(Scope(cluster=ClusterInfo("test", "registered"), client=own, options=Options())), NOW
            )

    service = {"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 9090}]}}
    client.create({**service, "metadata": {"name": "prometheus", "namespace": namespace}})
    assert asyncio.run(read())[0] == ""
    client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "observability"}})
    client.create({**service, "metadata": {"name": "prometheus", "namespace": "observability"}})
    # What the controllers create for a Service without pods.
    meta = {"name": "prometheus", "namespace": "observability", "labels": {"kubernetes.io/service-name": "prometheus"}}
    client.create({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": meta, "addressType": "IPv4"})
    client.create({"apiVersion": "v1", "kind": "Endpoints", "metadata": meta})
    try:
        _, history, (note,) = asyncio.run(read())
    finally:
        client.delete("services", "prometheus", "observability")
    assert not history.nodes and "(observability/prometheus) could not be read" in note and "failed" in note
