"""Metrics and alerts, judged by Debian's Prometheus and promtool."""

import os
import subprocess
import time

import httpx2
import pytest
import yaml
from prometheus_client.parser import text_string_to_metric_families

from sloth.backup.remove_systemd_timer import UNITS
from sloth.backup.scripts import RUN
from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.health.install_node_metrics_timer import render_metrics_script
from sloth.health.prometheus_gauges import HELP
from sloth.operations.health.metrics_server import ClusterMetrics, serve_http
from tests import tools
from tests.e2e.cluster import eventually
from tests.kube.addons.test_bundled import newest
from tests.kube.addons.test_monitoring import answer, run, wait_ready
from tests.ports import free_port

DAY = 86400


@pytest.fixture(scope="module")
def programs():
    return tools.debian("prometheus") / "usr/bin"


def test_prometheus_scrapes_the_endpoint(programs, sloth, world, tmp_path):
    sloth("up", "--yes")
    text = sloth("metrics", "show").stdout
    done = subprocess.run([programs / "promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    metrics, port = ClusterMetrics("demo", max_age=3600), free_port()
    metrics.update(world.options)
    command = [programs / "prometheus", f"--config.file={tmp_path}/config", f"--web.listen-address=127.0.0.1:{port}"]
    with serve_http(metrics, "127.0.0.1", 0) as url, (tmp_path / "log").open("w") as log:
        job = {"job_name": "sloth", "scrape_interval": "2s", "static_configs": [{"targets": [url.split("/")[2]]}]}
        (tmp_path / "config").write_text(yaml.safe_dump({"scrape_configs": [job]}))
        with (
            subprocess.Popen(command, stdout=log, stderr=log) as process,
            httpx2.Client(base_url=f"http://127.0.0.1:{port}") as api,
        ):

            def nodes(count):
                assert len(answer(api, 'sloth_node_up{cluster="demo"} == 1', time.time())) == count

            try:
                wait_ready(api, process, tmp_path / "log")
                eventually(lambda: nodes(3), timeout=120)
                metrics.check = None
                eventually(lambda: nodes(0), timeout=120)
            finally:
                process.terminate()


def test_node_reports_mesh_certificates_and_backups(tmp_path):
    run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ed25519",
        "-nodes",
        "-subj",
        "/CN=a",
        "-days",
        "3",
        "-keyout",
        tmp_path / "key",
        "-out",
        tmp_path / "a",
    )
    (tmp_path / "torn").write_text("-----BEGIN CERTIFICATE-----\nAAAA\n")
    files = [CertificateFile(name=f"etcd/{name} client", path=str(tmp_path / name)) for name in ("a", "torn", "absent")]
    script = render_metrics_script(files, control_plane=True).replace(RUN, str(tmp_path)).replace(UNITS, str(tmp_path))
    (tmp_path / "script").write_text(script.replace("sloth-mesh state", "echo mesh.applied=ok; echo mesh.silent.work-2=yes"))

    def report():
        run("sh", tmp_path / "script", tmp_path / "out/sloth.prom")
        assert os.listdir(tmp_path / "out") == ["sloth.prom"]
        samples = [
            x for family in text_string_to_metric_families((tmp_path / "out/sloth.prom").read_text()) for x in family.samples
        ]
        assert {sample.name for sample in samples} <= HELP.keys()
        return {" ".join([sample.name.removeprefix("sloth_"), *sample.labels.values()]): sample.value for sample in samples}

    found = report()
    assert found.pop("certificate_expiry_timestamp_seconds etcd/a client") == pytest.approx(time.time() + 3 * DAY, abs=900)
    assert found.pop("check_timestamp_seconds") <= time.time()
    assert found == {
        "certificate_expiry_timestamp_seconds etcd/torn client": 0,
        "mesh_applied": 1,
        "mesh_peer_silent work-2": 1,
        "backup_timestamp_seconds": 0,
    }
    (tmp_path / "spool").mkdir()
    (tmp_path / "spool/b.json").write_text('{"schema": 1, "taken": 2000, "node": "cp-1"}\nsignature\n')
    (tmp_path / "sent").write_text("1000 a\n")
    assert report()["backup_timestamp_seconds"] == 2000
    (tmp_path / "sloth-backup.timer").touch()  # then the one in the spool could not be sent
    assert report()["backup_timestamp_seconds"] == 1000


def test_node_exporter_serves_the_report(tmp_path):
    (tmp_path / "script").write_text(
        render_metrics_script([], control_plane=False).replace("sloth-mesh state", "echo mesh.silent.a=yes")
    )
    run("sh", tmp_path / "script", tmp_path / "sloth.prom")
    address = f"127.0.0.1:{free_port()}"
    program = tools.debian("prometheus-node-exporter") / "usr/bin/prometheus-node-exporter"
    flags = ["--collector.disable-defaults", "--collector.textfile", f"--collector.textfile.directory={tmp_path}"]

    def serves():
        try:
            lines = httpx2.get(f"http://{address}/metrics", trust_env=False).text.splitlines()
        except httpx2.TransportError:
            lines = []
        assert {'sloth_mesh_peer_silent{peer="a"} 1', "node_textfile_scrape_error 0"} <= set(lines)

    with subprocess.Popen([program, f"--web.listen-address={address}", *flags], stderr=subprocess.DEVNULL) as process:
        try:
            eventually(serves)
        finally:
            process.terminate()


def case(alert, series, firing):
    """`series`: a sample a minute, from time 0 on. `firing`: time -> whether the alert fires."""
    query = f'count(ALERTS{{alertname="{alert}", alertstate="firing"}})'
    return {
        "name": alert,
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [
            {"expr": query, "eval_time": time, "exp_samples": [{"labels": "{}", "value": 1}] if fires else []}
            for time, fires in firing.items()
        ],
    }


def test_alerts_fire_in_time(programs, tmp_path):
    [rules] = [x["data"]["sloth.yaml"] for x in newest("monitoring")[1] if "sloth.yaml" in x.get("data", {})]
    (tmp_path / "rules.yaml").write_text(rules)
    backup, expiry = (
        'sloth_backup_timestamp_seconds{node="%s"}',
        'sloth_certificate_expiry_timestamp_seconds{node="a", name="ca"}',
    )
    report = {'up{job="node", node="a"}': "1x60", 'sloth_check_timestamp_seconds{job="node", node="a"}': "0+60x10 600x50"}
    due, claim = 'sloth_backup_due_timestamp_seconds{node="a"}', 'sloth_backup_claim_timestamp_seconds{claim="a/b"}'
    cases = [
        case("ClaimBackupMissing", {'sloth_backup_claim_timestamp_seconds{claim="a/b"}': "0x1700"}, {"27h5m": True}),
        case("ClaimBackupMissing", {'sloth_backup_claim_timestamp_seconds{claim="a/deleted"}': "0x900"}, {"27h5m": False}),
        case("BackupMissing", {backup % "a": "3600x1700"}, {"26h": False, "27h5m": True}),
        case("BackupMissing", {backup % "a": "0x1700", backup % "gone": "_x180 10800x10"}, {"27h5m": False}),
        case("BackupMissing", {backup % "a": "3600x1700", due: "3600x1700"}, {"27h5m": False}),
        case("BackupMissing", {backup % "a": "3600x80", due: "3600x10 7200x70"}, {"65m": False, "75m": True}),
        case("ClaimBackupMissing", {claim: "3600x80", due: "3600x10 7200x70"}, {"65m": False, "75m": True}),
        case("CertificateExpires", {expiry: f"{30 * DAY + 3600}x200"}, {"110m": False, "125m": True}),
        case("CertificateExpiresThisWeek", {expiry: f"{7 * DAY + 600}x30"}, {"10m": False, "20m": True}),
        case("CertificateExpiresThisWeek", {expiry: "0x30"}, {"20m": False}),
        case(
            "MeshPairSilent",
            {'sloth_mesh_peer_silent{node="a", peer="b"}': "1 1 stale _ 1x8 stale"},
            {"7m": False, "10m": True, "14m": False},
        ),
        case("NodeReportMissing", report, {"20m": False, "27m": True}),
        case("NodeReportMissing", {'up{job="node", node="a"}': "1x20"}, {"11m": True}),
    ]
    (tmp_path / "tests.yaml").write_text(yaml.safe_dump({"rule_files": ["rules.yaml"], "tests": cases}))
    run(programs / "promtool", "test", "rules", tmp_path / "tests.yaml")
