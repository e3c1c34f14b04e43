"""What a batch does about the login's proxy, a kubelet that keeps restarting, and a step that takes long."""

import os
import subprocess

import pytest

from sloth.contracts.transport import step_observer
from sloth.engine import shell
from sloth.engine.report_slow_steps import report_long_steps
from sloth.engine.script_runner import _build_step_error
from sloth.model.node_step_types import Ask, Do, Wait
from sloth.model.secret import Reference, Secret
from sloth.model.spec import ClusterSpec, NetworkSpec, ProxySpec
from sloth.node_setup.admin_kubectl_commands import WHY
from sloth.node_setup.proxy_and_certificates import APT_PROXY, apt_proxy_and_ca_steps
from tests.unit.engine.shells import execute

COVERS = ("sloth/engine/steps.sh", "sloth/engine/batch.sh", "sloth/engine/report_slow_steps.py")

SHOW = "env | grep -i _proxy= | sort | xargs"
LOGIN = {"https_proxy": "http://a b@login:1", "NO_PROXY": "localhost"}
STEPS = [Ask(title="ask", run=SHOW), Do(title="do", run=SHOW), Do(title="download", run=SHOW, downloads=True)]


@pytest.fixture
def apt_file(monkeypatch, tmp_path):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    for name, value in LOGIN.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(shell, "APT_PROXY", str(tmp_path / "apt"))
    return tmp_path / "apt"


def test_only_downloads_get_the_logins_proxy(apt_file):
    assert [result.out for result in execute(STEPS)] == ["", "", "NO_PROXY=localhost https_proxy=http://a b@login:1"]


def test_specs_proxy_replaces_the_logins(apt_file):
    proxy = ProxySpec(url=Reference("http://spec:3128", Secret), no_proxy=("mirror.example",))
    steps = apt_proxy_and_ca_steps(ClusterSpec(name="demo", network=NetworkSpec(proxy=proxy)))
    apt_file.write_text(next(step.content for step in steps if getattr(step, "path", "") == APT_PROXY))
    *others, download = (result.out for result in execute(STEPS))
    assert others == ["", ""] and "login" not in download
    assert (
        download.startswith("http_proxy=http://spec:3128 https_proxy=http://spec:3128 no_proxy=") and "mirror.example" in download
    )


@pytest.mark.parametrize(("diagnose", "rise", "code"), [(WHY, 4, "node/kubelet-restarts"), (WHY, 0, ""), ("", 4, "")])
def test_wait_for_the_kubelet_ends_when_the_kubelet_keeps_restarting(tmp_path, monkeypatch, diagnose, rise, code):
    programs = {
        "systemctl": f"echo >>{tmp_path}/calls; echo $((200 + {rise} * $(wc -l <{tmp_path}/calls)))",
        "journalctl": "echo no kmsg",
    }
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "kubelet.service").touch()
    monkeypatch.setattr(shell, "_WINDOW", 0.1)
    monkeypatch.setattr(shell, "_choose_tick_interval", lambda steps: 0.1)
    wait = Wait(title="wait", until="false" if code else "sleep 2", diagnose=diagnose)
    program = shell.render_batch([wait]).replace(b"/etc/systemd/system", bytes(tmp_path))
    done = subprocess.run(
        ["sh", "-s"], input=program, capture_output=True, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=False
    )
    [result] = shell.parse_batch_output([wait], done.stdout)
    assert result.ok == (not code)
    if code:
        error = _build_step_error(wait, result, "n1")
        assert (error.code, error.hint) == (code, "sloth ssh n1 -- journalctl -u kubelet -n 50") and "no kmsg" in error.detail


def test_step_is_named_once_for_each_minute():
    events, now = [], [0]
    with report_long_steps(events.append, phase="p", node="n1", clock=lambda: now[0]):
        for now[0], number in ((0, 1), (59, 1), (60, 2), (119, 2), (120, 2), (121, 2), (180, 2)):
            step_observer.get()(shell.find_running_step(STEPS, f"{'a' * 32} b {number}\n".encode()))
    assert [event.title for event in events] == ["do: still running after 1 min", "do: still running after 2 min"]
