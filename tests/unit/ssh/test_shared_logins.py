"""Which users of a command get the same SSH connection."""

from contextlib import closing
from dataclasses import replace

import pytest

from sloth.errors import ConnectError
from sloth.model.node_step_types import Ask, Do
from sloth.ssh import share_connections
from sloth.ssh.share_connections import sharing_logins
from sloth.ssh.step_batch_session import SshTransport
from tests.unit.ssh.ssh_server import Server, host_key, line
from tests.unit.ssh.test_session import SHORT, in_background, wait_for

ASK = Ask(title="ask", run="true")


@pytest.fixture
def server(tmp_path):
    with closing(Server(tmp_path)) as server:
        yield server


@pytest.fixture
def login(server):
    with sharing_logins():
        yield server.login(waits_once=True)


def run(login, step=ASK):
    with closing(SshTransport(SHORT).open(login)) as session:
        assert session.run([step])[0].ok
        return session


def test_sessions_share_one_login_until_the_command_ends(server):
    with sharing_logins():
        run(server.login(waits_once=True))
        with sharing_logins():
            run(server.login(waits_once=True, patience=3.0))
        wire = run(server.login(waits_once=True))._link.wire
        assert (server.connections, wire.is_active()) == (1, True)
    assert not wire.is_active()


def test_login_is_proven_again_after_a_change_a_boot_or_a_silence(server, login, monkeypatch):
    run(login, Do(title="change", run="true"))
    run(login)
    assert server.connections == 2
    run(replace(login, waits_once=False))
    assert server.connections == 3
    monkeypatch.setattr(share_connections, "_MAX_IDLE_SECONDS", 0.0)
    run(login)
    assert server.connections == 4


def test_other_host_key_is_refused_beside_an_open_connection(login):
    run(login)
    with pytest.raises(ConnectError, match="key"):
        run(replace(login, host_keys=(line(host_key()),)))


def test_two_commands_never_run_on_one_connection(server, login, tmp_path):
    waiting = Ask(title="wait", run=f"touch {tmp_path}/begun; until [ -e {tmp_path}/go ]; do sleep 0.05; done")
    first = SshTransport(SHORT).open(login)
    finish = in_background(lambda: first.run([waiting]))
    wait_for((tmp_path / "begun").exists, 30)
    run(login, Ask(title="release", run=f"touch {tmp_path}/go"))
    assert finish()[0].ok
    first.close()
    assert server.connections == 2
