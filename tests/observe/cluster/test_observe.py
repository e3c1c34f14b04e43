"""A trace, a login, the audit logs and the metrics of one real cluster. In order."""

import secrets
import signal
import subprocess
import sys
from types import SimpleNamespace

import httpx2
import pytest
import yaml

from tests.cli.test_metrics import parse
from tests.e2e.cluster import SLOTH, Bed, docker, eventually
from tests.observe.collector import collecting

NODES = ("control-1", "work-1")
FILE = "/run/node-metrics/sloth.prom"
# The images of `monitoring` take a quarter of an hour to build, so a default addon stands in for it.
WITH_REPORTS = (
    "from sloth.health import install_node_metrics_timer; install_node_metrics_timer.ADDON = 'local-path';"
    "from sloth.cli.main import run; run()"
)


@pytest.fixture(scope="module")
def made(tmp_path_factory):
    bed = Bed(tmp_path_factory.mktemp("cluster"), f"observe-{secrets.token_hex(2)}")
    bed.write(control=1, workers=1)
    try:
        with collecting() as collector:
            bed.sloth("up", "--yes", OTEL_EXPORTER_OTLP_ENDPOINT=collector.url, OTEL_EXPORTER_OTLP_TIMEOUT="60")
        yield SimpleNamespace(bed=bed, collector=collector)
    finally:
        bed.destroy()


@pytest.fixture
def bed(made):
    return made.bed


def read_metrics(bed, text):
    return parse(text.replace(bed.name, "demo"))


def up_with_reports(bed):
    command = [sys.executable, "-c", WITH_REPORTS, "up", "--yes"]
    done = subprocess.run(command, cwd=bed.folder, env=bed.env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def test_up_is_one_trace(made):
    paths = made.collector.paths()
    assert {path[0] for path, _ in paths} == {"sloth up"}
    assert {path[3] for path, _ in paths if len(path) == 5} >= set(NODES)
    assert any(path[-1].endswith("deployments.apps") for path, _ in paths)
    assert any(len(path) == 5 and span.end_time_unix_nano - span.start_time_unix_nano > 1e9 for path, span in paths)
    sent = b"".join(body for _, _, body in made.collector.requests)
    key = yaml.safe_load(made.bed.sloth("kubeconfig").stdout)["users"][0]["user"]["client-key-data"]
    assert key[100:140].encode() not in sent
    print(f"\n{len(paths)} spans, {len(sent)} bytes")


def test_requests_of_a_login_are_found(bed):
    login = bed.json("kubeconfig", "--user", "ana", "--group", "shop", "--ttl", "8h")["data"]
    (bed.folder / "kubeconfig").write_text(login["kubeconfig"])
    assert bed.kubectl("auth", "whoami", "-o", "jsonpath={.status.userInfo.username}") == "ana"
    assert bed.kubectl("get", "secrets", "-n", "kube-system", check=False) == ""

    def logged():
        events = bed.json("audit", "show", "--api", "--user", "ana", "--since", "1d", "--kind", "secrets")["data"]["events"]
        assert [(each["node"], each["code"], each["credential"]) for each in events] == [("control-1", 403, login["credential"])]

    eventually(logged, timeout=30)
    request = bed.json("audit", "show", "--user", "ana")["data"]["calls"][0]["login"]["request"]
    text = bed.sloth("audit", "show", "--api", "--name", request).stdout
    assert "(approval)" in text
    print(f"\n{text}")


def test_metrics_are_served_until_sigterm(bed):
    bed.sloth("backup", "create")
    command = [SLOTH, "metrics", "serve", "--port", "0"]
    with subprocess.Popen(command, cwd=bed.folder, env=bed.env, stderr=subprocess.PIPE, text=True) as process:
        try:
            url, found = process.stderr.readline().split()[-1], {}

            def checked():
                found.update(read_metrics(bed, httpx2.get(url, timeout=60, trust_env=False).text))
                assert found["sloth_up"] == 1

            eventually(checked, timeout=120)
        finally:
            process.send_signal(signal.SIGTERM)
    assert (process.returncode, url.startswith("http://127.0.0.1:")) == (0, True)
    assert (found["sloth_etcd_spare_members"], found["sloth_etcd_has_leader"], found["sloth_run_success backup"]) == (0, 1, 1)
    assert found["sloth_mesh_round_trip_seconds control-1 work-1"] > 0
    now = found["sloth_check_timestamp_seconds"]
    assert (
        0
        < found["sloth_backup_timestamp_seconds"]
        <= now
        < found["sloth_certificate_expiry_timestamp_seconds apiserver control-1"]
    )


def test_nodes_report_what_sloth_serves(bed):
    up_with_reports(bed)
    served = read_metrics(bed, bed.sloth("metrics", "show").stdout)
    reports = {}

    def read():
        reports.update({node: bed.inside(node, f"cat {FILE} || true") for node in NODES})
        assert all(reports.values())

    eventually(read)
    for node, text in reports.items():
        own = dict(line.rsplit(" ", 1) for line in text.splitlines())
        ends = {float(value) for name, value in own.items() if "certificate" in name}
        assert ends == {value for name, value in served.items() if "certificate" in name and node in name}
        assert min(ends) > served["sloth_check_timestamp_seconds"]
        assert own["sloth_mesh_applied"] == "1"
    assert f"sloth_backup_timestamp_seconds {served['sloth_backup_timestamp_seconds']:.0f}" in "".join(reports.values())


def test_silent_peer_is_reported(bed):
    docker("pause", bed.container("work-1"))
    try:
        report = bed.inside("control-1", f"systemctl restart sloth-metrics.service && cat {FILE}")
    finally:
        docker("unpause", bed.container("work-1"))
    assert 'sloth_mesh_peer_silent{peer="work-1"} 1' in report


def test_unwanted_timer_is_removed(bed):
    bed.up()
    assert bed.inside("control-1", f"ls {FILE} /etc/systemd/system/sloth-metrics.* /var/lib/sloth/stamps/metrics || true") == ""


def test_stopped_timer_is_started(bed):
    up_with_reports(bed)
    bed.inside("work-1", "systemctl stop sloth-metrics.timer")
    up_with_reports(bed)
    assert bed.inside("work-1", "systemctl is-active sloth-metrics.timer") == "active"
