"""`logs`, `exec` and `cp` by kubectl and by `sloth kube`, on the fake API server: the real one here has no kubelet."""

import os
import shlex
import stat
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from sloth.kube import Client
from sloth.testing import fake_kube_pod_logs
from sloth.testing.kube import FakeKube
from tests.kube.command import command

pytestmark = pytest.mark.kube
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web", "labels": {"app": "web"}, "annotations": {"kubectl.kubernetes.io/default-container": "side"}},
    "spec": {"initContainers": [{"name": "init"}], "containers": [{"name": "app"}, {"name": "side"}]},
}


@pytest.fixture(scope="module")
def server():
    with FakeKube(execute=True) as fake, Client(fake.connection) as client:
        client.create(POD)
        for name in ("init", "app", "side"):
            fake_kube_pod_logs.write_log_lines(
                fake.state, "web", f"old {name}", container=name, at=datetime.now(UTC) - timedelta(hours=2)
            )
            fake_kube_pod_logs.write_log_lines(fake.state, "web", f"new {name}", "", "last  line ", container=name)
        fake_kube_pod_logs.write_log_lines(fake.state, "web", "crashed", previous=True)
        yield fake


@pytest.fixture
def programs(server, kubectl_path, tmp_path, monkeypatch):
    """Each takes the words of a command line, and gives exit code, stdout and stderr."""
    sloth = command(server.connection, "default", tmp_path, monkeypatch)
    # kubectl sends no token over plain HTTP.
    monkeypatch.setitem(server.tokens, "", "tester")

    def kubectl(*words, stdin=""):
        env = {"HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "config")}
        done = subprocess.run(
            [kubectl_path, *words], env=env, input=stdin, capture_output=True, text=True, timeout=60, check=False
        )
        return done.returncode, done.stdout, done.stderr

    return kubectl, sloth


@pytest.mark.parametrize(
    "line",
    [
        "logs web",
        "logs pod/web app --tail 2",
        "logs web -c app --tail 0",
        "logs web -c init --since 1h --timestamps",
        "logs web -c app --limit-bytes 5",
        "logs web -c app --previous",
        "logs web --prefix",
        "logs -l app=web -c app",
        "logs web -c none",
        "logs web --previous",
        "exec web -- printf '%s|' -c 'a b' ''",
        "exec web -- cat",
        "exec none -- true",
        "exec web -c none -- true",
    ],
)
def test_output_and_success_are_those_of_kubectl(line, programs):
    theirs, ours = (run(*shlex.split(line), stdin="typed\n") for run in programs)
    assert (ours[0] == 0, ours[1]) == (theirs[0] == 0, theirs[1]), (ours, theirs)


def test_logs_of_all_containers_have_the_lines_of_kubectl(programs):
    """kubectl takes the containers in a random order."""
    theirs, ours = (sorted(run("logs", "web", "--all-containers", "--prefix")[1].splitlines()) for run in programs)
    assert ours == theirs != []


def test_exec_exits_with_the_code_of_the_command(programs):
    for run in programs:
        code, out, err = run("exec", "web", "--", "sh", "-c", "echo out; echo problem >&2; exit 42")
        assert (code, out, "problem\n" in err) == (42, "out\n", True)


@pytest.mark.parametrize(("line", "output"), [("echo typed | {}", "typed\n"), ("{} <&-", "")])
def test_exec_passes_stdin_on_until_it_ends(line, output, programs, kubectl_path, tmp_path):
    for program in ([str(kubectl_path)], [str(Path(sys.executable).with_name("sloth")), "kube"]):
        typed = line.format(shlex.join([*program, "exec", "-i", "pod/web", "-c", "app", "--", "cat"]))
        env = {**os.environ, "HOME": str(tmp_path)}
        done = subprocess.run(["sh", "-c", typed], env=env, capture_output=True, text=True, timeout=60, check=False)
        assert (done.returncode, done.stdout) == (0, output), done.stderr


def grow_tree(root):
    for side in ("here", "pod"):
        (root / side / "folder" / "empty").mkdir(parents=True)
        (root / side / "folder" / "at-22:34.sql").write_text(f"dump of {side}")
        (root / side / "file").write_text(side)
        (root / side / "file").chmod(0o777)
    (root / "here" / "link").symlink_to("folder")


def read_tree(root, *, modes):
    return {
        str(path.relative_to(root)): path.is_file() and (path.read_text(), modes and stat.S_IMODE(path.stat().st_mode))
        for path in root.rglob("*")
    }


@pytest.mark.parametrize(
    "line",
    [
        "HERE/file web:POD/new",
        "HERE/file web:POD/new --no-preserve",
        "HERE/file default/web:POD/folder -c app",
        "HERE/folder web:POD/new",
        "HERE/folder/ web:POD/folder/",
        "HERE/folder/. web:POD/folder",
        "HERE/none web:POD/new",
        "web:POD/folder HERE/new",
        "web:POD/folder/. HERE/folder",
        "web:POD/folder/at-22:34.sql HERE/new",
        "web:POD/file HERE/link/new",
    ],
)
def test_cp_leaves_the_files_that_kubectl_leaves(line, programs, tmp_path, request):
    before = os.umask(0o022)
    request.addfinalizer(lambda: os.umask(before))
    seen = []
    for at, run in enumerate(programs):
        grow_tree(root := tmp_path / str(at))
        code, _, err = run("cp", *line.replace("HERE", str(root / "here")).replace("POD", str(root / "pod")).split())
        print(err)
        seen.append((code == 0, read_tree(root, modes=line.startswith("HERE"))))
    assert seen[1] == seen[0]
