"""`sloth kube with` as a process, judged by the real kubectl and helm."""

import json
import os
import pty
import signal
import socket
import subprocess
import sys
import threading
from contextlib import closing
from dataclasses import replace
from http.client import HTTPSConnection
from pathlib import Path
from ssl import create_default_context

import pytest

from sloth.errors import ConnectError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.kube import Client
from sloth.kube.connection import Impersonation
from sloth.kube.kubeconfig import load
from sloth.kube.streams.copy_between_sockets import splice_sockets
from sloth.kube.streams.local_api_proxy_server import MAX_BODY
from sloth.runtime.programs import find_kubectl_and_helm
from sloth.runtime.programs.grant_cluster_access import grant_access
from tests.kube.command import command
from tests.kube.conftest import QUICK
from tests.kube.streams.conftest import pods  # noqa: F401

COVERS = ("sloth/runtime/programs", "sloth/cli/kube/exec_pinned.py")

WITH = (sys.executable, "-m", "sloth", "kube", "with")
MIRROR = cache_dir() / "mirror"  # read now: tests change the environment
MAPS = "/api/v1/namespaces/default/configmaps"
MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "made"}}


def run(*words, stdin=b""):
    return subprocess.run([*WITH, *words], input=stdin, capture_output=True, check=False)


def output(*words, stdin=b""):
    done = run(*words, stdin=stdin)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


@pytest.fixture
def kube(pods, tmp_path, monkeypatch):  # noqa: F811
    return command(pods.connection, "default", tmp_path, monkeypatch)


@pytest.fixture
def real(real_server, tmp_path, monkeypatch):
    with Client(real_server.connection) as client:
        created = client.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "with-"}})
    monkeypatch.setenv("SLOTH_DATA_DIR", str(tmp_path / "data"))
    return command(real_server.connection, created["metadata"]["name"], tmp_path, monkeypatch)


def test_arguments_streams_and_exit_code_are_the_programs(kube):
    done = run("-n", "shop", "sh", "-c", 'cat; printf "[%s]" "$@" >&2; exit 7', "sh", "--help", "--", "", "-n", stdin=b"\xff\n")
    assert (done.returncode, done.stdout, done.stderr) == (7, b"\xff\n", b"[--help][--][][-n]")
    assert kube("with", "sh", "-c", "kill -9 $$")[0] == 137


@pytest.mark.parametrize("name", ["TERM", "INT"])
def test_a_signal_is_passed_on_and_access_lasts_until_the_end(kube, name):
    script = f"trap 'test -e $KUBECONFIG && exit 9' {name}; echo; while :; do sleep 0.05; done"
    with subprocess.Popen([*WITH, "sh", "-c", script], stdout=subprocess.PIPE, start_new_session=True) as process:
        process.stdout.readline()
        process.send_signal(signal.Signals[f"SIG{name}"])
        assert process.wait() == 9


def test_ctrl_c_arrives_once(kube):
    keyboard, terminal = pty.openpty()
    script = "trap 'echo int' INT; trap exit TERM; echo; while :; do sleep 0.05; done"
    words = ["setsid", "--ctty", *WITH, "sh", "-c", script]
    with subprocess.Popen(words, stdin=terminal, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        os.write(keyboard, b"\x03")
        assert process.stdout.readline() == b"int\n"
        process.terminate()
        assert process.stdout.read() == b""
    os.close(keyboard)
    os.close(terminal)


def test_a_missing_program_is_named(kube):
    code, _, error = kube("with", "no-such-program")
    assert code == 2
    assert "cannot run no-such-program" in error


@pytest.mark.parametrize("line", ["kustomize .", "get pods -o kyaml", "get pods --kuberc x", "run x --image y -t"])
def test_a_refusal_names_the_real_kubectl_on_the_same_cluster(kube, line):
    code, _, error = kube(*line.split(), "--context", "here", "--token", "hunter2hunter2")
    assert code == 2
    assert "sloth kube with --context here kubectl" in error
    assert "hunter2" not in error


def test_access_ends_with_the_program_and_holds_no_credentials(fake_client, monkeypatch):
    monkeypatch.setenv("HELM_KUBECONTEXT", "other")
    with grant_access(fake_client) as environment:
        path = Path(environment["KUBECONFIG"])
        assert "HELM_KUBECONTEXT" not in environment
        assert fake_client.connection.token.reveal() not in path.read_text()
        assert path.stat().st_mode & 0o077 == 0
        connection = load(path).connection("")
    assert not path.parent.exists()
    with Client(connection, policy=QUICK) as late, pytest.raises(ConnectError):
        late.list("pods")


def connect(environment):
    connection = load(Path(environment["KUBECONFIG"])).connection("")
    tls = create_default_context(cadata=connection.ca.decode())
    headers = {"Authorization": f"Bearer {connection.token.reveal()}", "Content-Type": "application/json"}
    return HTTPSConnection(connection.server.removeprefix("https://"), context=tls), headers


@pytest.mark.parametrize(
    ("acting_as", "changed", "status"),
    [
        (None, {"Authorization": ""}, 401),
        (None, {"Authorization": "Bearer guessed"}, 401),
        (None, {"Impersonate-Group": "viewers"}, 400),
        (None, {"Content-Length": "-1"}, 400),
        (None, {"Content-Length": str(MAX_BODY + 1)}, 413),
        (Impersonation("viewer"), {"Impersonate-Group": "system:masters", "Impersonate-User": "admin"}, 403),
    ],
)
def test_a_refused_request_does_not_reach_the_cluster(fake_client, acting_as, changed, status):
    fake_client.create(MAP)
    with Client(replace(fake_client.connection, acting_as=acting_as)) as client, grant_access(client) as environment:
        link, headers = connect(environment)
        with closing(link):
            link.request("DELETE", f"{MAPS}/made", headers=headers | changed)
            with link.getresponse() as response:
                assert response.status == status
    assert fake_client.get("configmaps", "made")


def test_a_watch_shows_a_chunked_upload_and_ends_when_it_is_dropped(fake_client):
    with grant_access(fake_client) as environment:
        (watch, headers), (upload, _) = connect(environment), connect(environment)
        watch.request("GET", f"{MAPS}?watch=true&fieldSelector=metadata.name%3Dmade", headers=headers)
        sock = watch.sock
        with closing(upload), watch.getresponse() as events:
            upload.request("POST", MAPS, (letter.encode() for letter in json.dumps(MAP)), headers)
            assert json.loads(events.readline())["object"]["metadata"]["name"] == "made"
            socket.socket.shutdown(sock, socket.SHUT_WR)
            while os.read(sock.fileno(), 4096):
                pass


def test_a_slow_reader_that_pings_gets_the_end_of_the_output():
    data = os.urandom(1_000_000)
    server, ended = socket.socketpair()
    ended.close()

    def serve(client):
        with client, server:
            splice_sockets(client, server, data)

    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as program:
        relay = threading.Thread(target=serve, args=[listener.accept()[0]])
        relay.start()
        relay.join(0.2)
        received = b""
        while len(received) < len(data) and (piece := program.recv(4096)):
            received += piece
            program.send(b"ping")
        assert (received == data, program.recv(1)) == (True, b"")
    relay.join()


def test_only_a_namespace_that_was_asked_for_overrules_that_of_helm(kube, monkeypatch):
    monkeypatch.setenv("HELM_NAMESPACE", "other")
    assert kube("with", "sh", "-c", 'test "$HELM_NAMESPACE" = other')[0] == 0
    assert kube("with", "-n", "shop", "sh", "-c", 'test -z "$HELM_NAMESPACE"')[0] == 0


def test_the_pinned_kubectl_fits_cluster_and_machine(monkeypatch):
    monkeypatch.setattr(find_kubectl_and_helm, "get_local_platform", lambda: ("darwin", "arm64"))
    need = find_kubectl_and_helm.choose_kubectl("1.36")
    assert need.version.startswith("v1.36.")
    assert need.checksum_url.endswith("/bin/darwin/{arch}/kubectl.sha256")


@pytest.mark.kube
def test_kubectl_exec_carries_every_byte_and_the_exit_code(kubectl_path, kube):
    data = os.urandom(3_000_000)
    done = run(kubectl_path, "exec", "-i", "web", "--", "sh", "-c", "cat; exit 3", stdin=data)
    assert (done.returncode, done.stdout == data) == (3, True), done.stderr


@pytest.mark.kube
def test_a_script_gets_the_pinned_kubectl_and_its_changes_are_audited(real, tmp_path, monkeypatch):
    (tmp_path / "cache").mkdir(mode=0o700, exist_ok=True)
    (tmp_path / "cache/mirror").symlink_to(MIRROR)
    monkeypatch.setenv("PATH", str(tmp_path / "nothing"))
    assert output("/bin/sh", "-c", "kubectl apply -f -", stdin=json.dumps(MAP).encode()) == "configmap/made created\n"
    assert '"made"' in output("kubectl", "get", "cm/made", "-o", "kyaml")
    assert any(b'"made"' in path.read_bytes() for path in (tmp_path / "data/audit").rglob("*") if path.is_file())


@pytest.mark.kube
def test_kubectl_impersonates_with_several_groups(kubectl_path, real):
    answer = output(kubectl_path, "auth", "whoami", "-ojson", "--as", "büro", "--as-group", "a,b", "--as-group", "c")
    assert json.loads(answer)["status"]["userInfo"] == {"username": "büro", "groups": ["a,b", "c", "system:authenticated"]}
    assert b"Forbidden" in run("--as", "nobody", kubectl_path, "get", "secrets", "--watch-only").stderr


@pytest.mark.kube
def test_helm_installs_into_the_selected_namespace(real_helm, real, tmp_path):
    (tmp_path / "app/templates").mkdir(parents=True)
    (tmp_path / "app/Chart.yaml").write_text("{apiVersion: v2, name: app, version: 1.0.0}")
    (tmp_path / "app/templates/map.yaml").write_text(json.dumps(MAP))
    output("helm", "install", "app", "./app", "--wait")
    assert real("get", "configmap", "made")[0] == 0


@pytest.mark.kube
def test_what_kubectl_applied_can_be_got_edited_and_applied_unless_somebody_wrote(kubectl_path, real):
    output(kubectl_path, "apply", "-f", "-", stdin=json.dumps({**MAP, "data": {"colour": "crimson"}}).encode())
    stale = real("get", "cm/made", "-o", "yaml")[1]
    real("label", "cm/made", "changed=yes")
    assert real("apply", "-f", "-", stdin=stale.replace("colour: crimson", "colour: blue"))[0] != 0
    fresh = real("get", "cm/made", "-o", "yaml")[1]
    assert real("apply", "-f", "-", stdin=fresh.replace("colour: crimson", "colour: blue"))[0] == 0
    assert real("get", "cm/made", "-o", "jsonpath={.data.colour}")[1] == "blue"
