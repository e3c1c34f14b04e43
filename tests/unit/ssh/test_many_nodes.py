"""Nodes that hang, and more connections than open files."""

import errno
import os
import socket
from contextlib import closing
from dataclasses import replace

import pytest

from sloth.errors import ConnectError, SlothError
from sloth.model.node import Login
from sloth.model.node_step_types import Ask
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.ssh import run_script_over_channel
from sloth.ssh.connect import ConnectTimeouts
from sloth.ssh.failures_to_errors import classify_failure
from sloth.ssh.step_batch_session import SshTransport
from sloth.ssh.unreachable import UnreachableNodes
from tests.unit.phases.driving import cluster, node
from tests.unit.ssh.ssh_server import Server

LOGIN = Login(node="work-1", address="127.0.0.1", waits_once=True)


class Attempts:
    def __init__(self):
        self.now = 0.0
        self.silent = UnreachableNodes(lambda: self.now)

    def is_tried(self, login=LOGIN, code="connect/unreachable", seconds=15):
        error = ConnectError(code, "no answer", hint="sloth status")
        with pytest.raises(ConnectError) as raised, self.silent.attempt(login):
            self.now += seconds
            raise error
        return raised.value is error


def test_a_node_that_hangs_at_connect_is_dialled_once():
    transport = SshTransport(ConnectTimeouts(total=0.01, banner=0.05, slow=1))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        login = replace(LOGIN, port=silent.getsockname()[1], host_keys=("ssh-ed25519 AAAA",))
        for _ in range(3):
            with pytest.raises(ConnectError, match="handshake"):
                transport.open(login)
        silent.setblocking(False)
        silent.accept()[0].close()
        with pytest.raises(BlockingIOError):
            silent.accept()


def test_a_node_that_hangs_after_the_login_is_asked_once(tmp_path, monkeypatch):
    asked = []

    def hang(*_):
        asked.append(1)
        raise run_script_over_channel.Overdue

    monkeypatch.setattr(run_script_over_channel._ChannelCommand, "run", hang)
    transport = SshTransport()
    with closing(Server(tmp_path)) as server:
        login = replace(server.login(), waits_once=True)
        for _ in range(3):
            with pytest.raises(SlothError, match="timed out"), closing(transport.open(login)) as session:
                session.run([Ask(title="look", run="true")])
    assert asked == [1]


@pytest.mark.parametrize(
    ("code", "seconds", "again"), [("connect/lost", 60, False), ("connect/lost", 1, True), ("connect/host-key", 60, True)]
)
def test_only_timeouts_are_remembered(code, seconds, again):
    attempts = Attempts()
    assert attempts.is_tried(code=code, seconds=seconds)
    assert attempts.is_tried() == again


@pytest.mark.parametrize("change", [{"waits_once": False}, {"port": 2222}, {"host_keys": ("new",)}, {"node": "work-2"}])
def test_another_way_or_machine_is_tried(change):
    attempts = Attempts()
    assert attempts.is_tried()
    assert attempts.is_tried(replace(LOGIN, **change))


def test_a_node_that_has_answered_is_never_given_up():
    attempts = Attempts()
    attempts.silent.note_answer(LOGIN)
    assert [attempts.is_tried(), attempts.is_tried()] == [True, True]


def test_a_silent_node_is_tried_again_later_or_when_another_is_back():
    attempts, other = Attempts(), replace(LOGIN, node="work-2")
    assert [attempts.is_tried(), attempts.is_tried()] == [True, False]
    attempts.now += 301
    assert [attempts.is_tried(), attempts.is_tried(other), attempts.is_tried()] == [True, True, False]
    attempts.silent.note_answer(other)
    assert attempts.is_tried()


@pytest.mark.parametrize(
    ("rotate", "fresh", "placements", "once"),
    [(False, (), {}, True), (False, ("work-1",), {}, False), (True, (), {"work-1": {}}, False), (True, (), {}, True)],
)
def test_machines_and_firewalls_that_were_just_brought_up_are_always_waited_for(rotate, fresh, placements, once):
    start = replace(cluster([node("work-1", 1)]), fresh=frozenset(fresh))
    start = replace(start, record=start.record.with_placements("local", placements))
    (login,) = next(Connect(lambda *_: LOGIN, rotate=rotate).run(start)).logins
    assert login.waits_once == once


def test_the_limit_of_open_files_is_not_blamed_on_the_node():
    trouble = classify_failure(OSError(errno.EMFILE, os.strerror(errno.EMFILE)), LOGIN)
    assert (trouble.kind, trouble.error.code) == ("final", "connect/too-many-files")
