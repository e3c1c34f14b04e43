"""Traces of commands on toy machines, decoded from real OTLP."""

import os
import socket
import subprocess
import sys

import pytest

from sloth import tracing
from sloth.engine import shell
from sloth.engine.step_tracing_spans import add_step_spans
from sloth.model.node_step_types import Ask, Do, Result
from sloth.model.secret import Secret, known_values
from sloth.testing.kube import FakeKube
from tests.observe.collector import attributes, collecting

COVERS = ("sloth/tracing", "sloth/engine/step_tracing_spans.py", "sloth/model/detect_tracing_enabled.py")

ERROR = 2  # Status.STATUS_CODE_ERROR
PARENT = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


@pytest.fixture
def collector(monkeypatch):
    with collecting() as made:
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", made.url)
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "120")  # on a busy machine
        yield made


def test_up_is_one_trace_of_phases_nodes_and_steps_without_secrets(sloth, collector):
    assert sloth("up", "--yes").exit_code == 0
    paths = [path for path, _ in collector.paths()]
    assert len({span.trace_id for span in collector.spans}) == 1
    assert {path[0] for path in paths} == {"sloth up"}
    prepared = [path[3:] for path in paths if path[1:3] == ("run up", "Prepare hosts")]
    assert {path[0] for path in prepared if path} == {"cp-1", "work-1", "work-2"}
    assert ("work-2", "stamp prepare") in prepared
    assert attributes(collector.resources[0].resource)["service.name"] == "sloth"
    sent = b"".join(body for _, _, body in collector.requests)
    assert known_values()
    assert [value for value in known_values() if value.encode() in sent] == []


def test_failure_is_marked_with_its_code_only(sloth, world, collector):
    world.refused.add("work-1")
    assert sloth("up", "--yes").exit_code == 13
    world.refused.clear()
    failed = {path[-1]: span for path, span in collector.paths() if span.status.code == ERROR}
    assert {"sloth up", "work-1"} <= failed.keys()
    assert "work-2" not in failed
    assert {attributes(span)["error.type"] for span in failed.values()} == {"connect/unreachable"}
    assert not any(span.events or span.status.message for span in failed.values())


def test_standard_variables_count(sloth, collector):
    variables = {
        "TRACEPARENT": PARENT,
        "OTEL_SERVICE_NAME": "deploy",
        "OTEL_RESOURCE_ATTRIBUTES": "team=shop",
        "OTEL_EXPORTER_OTLP_HEADERS": "x-key=open",
        "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip",
        "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": f"{collector.url}/own",
    }
    assert sloth("audit", "show", "--name", "an-argument", env=variables).exit_code == 0
    [span], [(path, headers, body)] = collector.spans, collector.requests
    assert (span.name, span.trace_id.hex(), span.parent_span_id.hex()) == ("sloth audit show", *PARENT.split("-")[1:3])
    assert {"service.name": "deploy", "team": "shop"}.items() <= attributes(collector.resources[0].resource).items()
    assert (path, headers["x-key"]) == ("/own", "open")
    assert b"an-argument" not in body


@pytest.mark.parametrize(
    "variables",
    [
        {"OTEL_SDK_DISABLED": "true"},
        {"OTEL_TRACES_EXPORTER": "none"},
        {"OTEL_TRACES_SAMPLER": "always_off"},
        {"TRACEPARENT": f"{PARENT[:-1]}0"},
    ],
)
def test_traces_can_be_turned_off(sloth, collector, variables):
    done = sloth("validate", env=variables)
    assert (done.exit_code, done.stderr, collector.requests) == (0, "", [])


@pytest.mark.parametrize(
    ("name", "value", "said"),
    [("PROTOCOL", "grpc", "must be http/protobuf"), ("TIMEOUT", "soon", "invalid value"), ("TIMEOUT", "inf", "invalid value")],
)
def test_invalid_setting_is_one_warning(sloth, collector, name, value, said):
    done = sloth("validate", env={f"OTEL_EXPORTER_OTLP_{name}": value})
    assert (done.exit_code, done.stderr.count("\n"), collector.requests) == (0, 1, [])
    assert said in done.stderr


def test_refusing_collector_is_one_warning(sloth, collector):
    collector.status = 401
    done = sloth("validate")
    assert (done.exit_code, done.stderr.count("\n")) == (0, 1)
    assert "the trace is incomplete" in done.stderr


@pytest.mark.parametrize("listens", [False, True])
def test_dead_or_silent_collector_fails_nothing(sloth, listens):
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if listens:
            port.listen()
        url = f"http://127.0.0.1:{port.getsockname()[1]}"
        done = sloth("validate", env={"OTEL_EXPORTER_OTLP_ENDPOINT": url, "OTEL_EXPORTER_OTLP_TIMEOUT": "0.2"})
    assert (done.exit_code, done.stderr.count("\n")) == (0, 1)


def test_missing_extra_is_said_once(sloth, collector, monkeypatch):
    monkeypatch.delitem(sys.modules, "sloth.tracing.tracer", raising=False)
    monkeypatch.setitem(sys.modules, "opentelemetry.sdk.trace", None)
    done = sloth("up", "--yes")
    assert (done.exit_code, done.stderr.count("the extra `otel` is missing"), collector.requests) == (0, 1, [])


def test_nothing_is_imported_unless_asked_for(world):
    program = (
        "import sys, sloth.cluster.create_or_update_cluster, sloth.runtime.kube_transport_for_phases, sloth.cli.main as main\n"
        "main.app(['validate'], standalone_mode=False)\n"
        "assert not [name for name in sys.modules if name.startswith('opentelemetry')]"
    )
    env = {name: value for name, value in os.environ.items() if not name.startswith("OTEL_")}
    subprocess.run([sys.executable, "-c", program], env={**env, "TRACEPARENT": PARENT}, check=True, capture_output=True)


def test_requests_of_sloth_kube_are_spans(sloth, collector, monkeypatch):
    with FakeKube() as server:
        monkeypatch.setattr("sloth.runtime.list_and_connect_clusters.Fleet.resolve", lambda *_: server.connection)
        done = sloth("kube", "create", "secret", "generic", "db", "--from-literal=password=open-sesame")
    assert done.exit_code == 0, done.output
    assert ("sloth kube create secret generic", "create secrets") in [path for path, _ in collector.paths()]
    assert b"open-sesame" not in b"".join(body for _, _, body in collector.requests)


def test_server_has_a_trace_for_each_run_that_changes_something(collector):
    with tracing.trace_command("autoscaler serve", pytest.fail):
        for changes in (True, False, True):
            with tracing.span("run", root=changes), tracing.span("phase"):
                pass
    assert (len(collector.spans), len({span.trace_id for span in collector.spans})) == (4, 2)


def test_steps_have_the_durations_that_the_node_reports(collector, monkeypatch):
    monkeypatch.setattr("sloth.engine.step_tracing_spans.time", type("Clock", (), {"time": staticmethod(lambda: 110.0)}))
    title = f"log in with {Secret('open-sesame-7').reveal()}"
    pairs = [(Do(title=title, run="x"), Result(seconds=6.0)), (Do(title="fail", run="x"), Result(exit=1, seconds=3.0))]
    with tracing.trace_command("up", pytest.fail):
        add_step_spans(pairs, sent=100.0)
    found = [
        (span.name, span.start_time_unix_nano / 1e9, span.end_time_unix_nano / 1e9, span.status.code) for span in collector.spans
    ]
    assert found[:2] == [("log in with ***", 101, 107, 0), ("fail", 107, 110, ERROR)]


def test_shell_reports_how_long_a_step_took():
    steps = [Ask(title="pause", run="sleep 0.2")]
    done = subprocess.run(["sh"], input=shell.render_batch(steps), capture_output=True, check=True)
    assert shell.parse_batch_output(steps, done.stdout)[0].seconds >= 0.18
