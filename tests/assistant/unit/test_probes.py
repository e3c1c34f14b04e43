"""The probe tool: what it refuses, and that nothing but its own words comes out. Real pods are in tests/assistant/cluster."""

import socket
import subprocess

import pytest

from sloth.assistant.diagnosis.run_diagnosis import diagnose_connection, diagnose_target
from sloth.assistant.probing import in_container_network_probes
from sloth.assistant.probing.read_node_journal import build_journal_command
from sloth.assistant.tools.run_tool_calls import Toolbox
from tests.assistant.cluster.tasks import make, service
from tests.assistant.recorded import Recorded
from tests.assistant.unit.test_diagnosis import inside

SOCKETS = """  sl  local_address rem_address   st
   0: 0100007F:1F90 00000000:0000 0A 0
   1: 00000000000000000000000000000000:2382 00000000000000000000000000000000:0000 0A 0
   2: 0100007F:0050 0100007F:9999 01 0
"""


@pytest.fixture
def kube(tmp_path):
    with Recorded(tmp_path, "target") as server:
        yield server


@pytest.fixture
def commands(monkeypatch):
    """What was run in a container, which answers everything with the same text."""
    seen = []

    async def run(client, pod, container, command):
        seen.append(command)
        return 0, f"{SOCKETS}private words"

    monkeypatch.setattr(in_container_network_probes, "_exec_in_container", run)
    return seen


def call(kube, what, target="target/web", share=(), **more):
    return kube.run(lambda scope: Toolbox(scope, share).call("probe", {"what": what, "target": target, **more}))


@pytest.mark.parametrize("what", ["resolve", "connect"])
@pytest.mark.parametrize(
    "name", ["example.invalid", "192.0.2.1", "data.web", "web; id", "wbe", "alias", "manual", "nodes/work-1", ""]
)
def test_only_a_service_with_pods_can_be_aimed_at(kube, commands, what, name):
    alias = service("alias", type="ExternalName", externalName="example.invalid")
    manual = make("Service", "manual", spec={"clusterIP": "192.0.2.1", "ports": [{"port": 80}]})
    kube.put(inside("target", alias), inside("target", manual))
    assert call(kube, what, service=name).failed and not commands


def test_only_a_port_of_the_service_can_be_aimed_at(kube, commands):
    assert call(kube, "connect", service="web", port=22).failed and not commands


@pytest.mark.parametrize(
    ("what", "words"),
    [
        ("ports", "listens on 127.0.0.1:8080, [::]:9090"),
        ("resolve", "to the Service's address"),
        ("connect", "accepts a connection"),
    ],
)
def test_output_of_a_container_is_not_passed_on(kube, commands, what, words):
    text = call(kube, what, service="web").text
    assert text.endswith(words) and "private" not in text


@pytest.mark.parametrize(("share", "words"), [((), "not share"), (("logs",), "not share"), (("logs", "env"), "no access")])
def test_a_journal_needs_sharing_and_the_machines(kube, share, words):
    result = call(kube, "journal", "work-1", share)
    assert result.failed and words in result.text


@pytest.mark.parametrize(
    ("unit", "path"), [("kubelet", "rke2/agent/logs/kubelet.log"), ("runtime", "k3s/agent/containerd/containerd.log")]
)
def test_a_journal_includes_the_log_file_of_a_distribution(tmp_path, unit, path):
    command = ["sh", "-c", f"journalctl() {{ echo started; }}; {build_journal_command(unit, str(tmp_path))}"]
    assert subprocess.check_output(command) == b"started\n"
    (tmp_path / path).parent.mkdir(parents=True)
    (tmp_path / path).write_text("failed\n")
    assert subprocess.check_output(command) == b"started\nfailed\n"


def test_a_journal_has_fixed_units(kube):
    assert call(kube, "journal", "work-1", ("logs", "env"), unit="sshd").malformed


def test_a_refusal_by_the_server_is_no_result(kube):
    kube.forbidden = lambda target: "/log" in target or "/exec" in target
    assert call(kube, "kubelet", "work-1").failed and call(kube, "ports").failed


def test_a_real_shell_connects_and_sends_nothing(kube, monkeypatch):
    def run_here(command):
        done = subprocess.run(command, capture_output=True, text=True, check=False, env={"PATH": "/usr/bin:/bin"})
        return done.returncode, done.stdout + done.stderr

    async def run(client, pod, container, command):
        return run_here(command)

    monkeypatch.setattr(in_container_network_probes, "_exec_in_container", run)
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = {"clusterIP": "127.0.0.1", "ports": [{"port": server.getsockname()[1]}]}
        kube.find("Service")[0]["spec"] |= address
        assert "accepts" in call(kube, "connect", service="web").text
        with server.accept()[0] as connection:
            assert connection.recv(1) == b""
    assert "is refused" in call(kube, "connect", service="web").text


def test_a_probe_proves_a_cause_but_never_runs_in_a_survey(kube, commands):
    kube.find("Service")[0]["spec"]["ports"][0]["targetPort"] = 8080
    for target in (None, "namespaces/target"):
        kube.run(diagnose_target, target, complaint="connections are refused")
    assert not commands
    causes = kube.run(diagnose_connection, "target/web", "target/web").data["causes"]
    assert [(each["code"], each["certainty"]) for each in causes] == [("listens-on-loopback", "proved")]


def ask_about_unprobed_port(kube):
    kube.find("Service")[0]["spec"]["ports"][0]["targetPort"] = 8080
    kube.find("Pod")[0]["spec"]["containers"][0].pop("readinessProbe", None)
    return kube.run(diagnose_target, "target/web", complaint="is web working").data


def test_a_ready_pod_that_listens_on_loopback_is_not_healthy(kube, commands):
    assert [each["code"] for each in ask_about_unprobed_port(kube)["causes"]] == ["listens-on-loopback"]


@pytest.mark.parametrize(("hangs", "verdict"), [(False, "healthy"), (True, "unknown")])
def test_a_pod_may_lack_a_shell_but_must_not_hang(kube, monkeypatch, hangs, verdict):
    async def run(client, pod, container, command):
        if hangs:
            raise TimeoutError
        return 127, ""

    monkeypatch.setattr(in_container_network_probes, "_exec_in_container", run)
    data = ask_about_unprobed_port(kube)
    assert data["verdict"] == verdict
    assert any("listening ports" in each for each in data["not_checked"])
