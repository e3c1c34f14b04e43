"""A host is reached at its own address or through other nodes, and only the one with the right key is logged in to."""

import contextlib
import hashlib
import os
import socket
import threading
from dataclasses import replace

import pytest

from sloth.contracts.kubernetes_api_protocol import ApiEndpoint
from sloth.errors import ConnectError
from sloth.model.node_step_types import Ask
from sloth.ssh import connect, relay_through_nodes
from sloth.ssh.api_tunnel import SshRoute
from sloth.ssh.connect import Connector, ConnectTimeouts
from sloth.ssh.download import download_file
from sloth.ssh.keys import generate_key_pair
from sloth.ssh.route_race import Race
from sloth.ssh.step_batch_session import SshTransport
from tests.unit.ssh.ssh_server import Server, host_key, line

SHORT = ConnectTimeouts(total=0.5, auth=0.5, dial=5.0, banner=20.0)
LONG = replace(SHORT, total=20.0)
NOBODY = "127.0.0.2"  # the servers listen on 127.0.0.1 only


@pytest.fixture
def serve(tmp_path, monkeypatch):
    with contextlib.ExitStack() as stack:
        # Stands for port 22, at which this machine may have an sshd of its own.
        closed = stack.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setattr(relay_through_nodes, "_SSHD_PORT", closed.getsockname()[1])
        yield lambda **options: stack.enter_context(contextlib.closing(Server(tmp_path, **options)))


def through(host, *others, **changes):
    logins = tuple(other.login(node=f"relay-{number}") for number, other in enumerate(others, 1))
    return host.login(**{"address": NOBODY, "mesh_address": "127.0.0.1", "relays": logins, **changes})


def find_relay(login, transport=None):
    """Run a step, and return the node through which it went."""
    with contextlib.closing((transport or SshTransport(LONG)).open(login)) as session:
        [result] = session.run([Ask(title="greet", run="echo hello")])
    assert result.out == "hello"
    return result.through


def refusal(login, connector=None):
    with pytest.raises(ConnectError) as caught:
        (connector or Connector(SHORT)).connect(login)
    assert caught.value.where == login.node
    return caught.value


def test_host_that_answers_costs_no_connection_to_a_relay(serve):
    host, relay = serve(), serve()
    assert find_relay(through(host, relay, address="127.0.0.1")) == ""
    assert (host.connections, relay.connections) == (1, 0)


@pytest.mark.parametrize("address", [NOBODY, ""])
def test_host_is_reached_through_a_relay_that_works_and_logged_in_to_once(serve, address):
    host, dead, relay = serve(), serve(), serve()
    dead.close()
    assert find_relay(through(host, dead, relay, address=address)) == "relay-2"
    assert host.logins == ["tester"]


def test_way_that_hangs_holds_up_no_other(serve, monkeypatch):
    host, relay, ended, dial = serve(), serve(), threading.Event(), socket.create_connection

    def hang(place, timeout):
        if place[0] != NOBODY:
            return dial(place, timeout)
        if timeout > 1:
            ended.wait()
        raise TimeoutError

    monkeypatch.setattr(connect.socket, "create_connection", hang)
    try:
        assert find_relay(through(host, relay)) == "relay-1"
    finally:
        ended.set()


def test_relay_without_socat_forwards_the_connection(serve, tmp_path):
    (tmp_path / "socat").write_text("#!/bin/sh\nexit 127\n")
    (tmp_path / "socat").chmod(0o755)
    assert find_relay(through(serve(), serve(path=str(tmp_path)))) == "relay-1"


def test_stranger_at_the_address_is_no_alarm_and_gets_no_login(serve, monkeypatch):
    host, stranger, relay = serve(), serve(), serve()
    monkeypatch.setattr(relay_through_nodes, "_SSHD_PORT", host.port)
    assert find_relay(through(host, relay, address="127.0.0.1", port=stranger.port)) == "relay-1"
    assert stranger.connections and not stranger.logins


@pytest.mark.parametrize("address", ["127.0.0.1", NOBODY, ""])
def test_wrong_key_is_an_error_if_no_way_shows_the_right_one(serve, address):
    host = serve()
    endless = Connector(replace(SHORT, total=1e6))  # the host has answered, so no way is worth waiting for
    error = refusal(through(host, serve(), address=address, host_keys=(line(host_key()),)), endless)
    assert error.code == "connect/host-key-mismatch" and not host.logins


def test_host_whose_address_is_that_of_another_node_here_only_does_not_answer(serve):
    twin, own = serve(), (line(host_key()),)
    assert refusal(twin.login(host_keys=own, twin_keys=(line(twin.keys[0]),))).code == "connect/unreachable"
    assert refusal(twin.login(host_keys=own, twin_keys=(line(host_key()),))).code == "connect/host-key-mismatch"
    assert not twin.logins


def test_stranger_at_the_address_of_a_relay_gets_no_login_and_is_not_taken_for_the_host(serve):
    host, stranger = serve(), serve()
    login = through(host, relays=(stranger.login(node="relay", host_keys=(line(host_key()),)),))
    error = refusal(login)
    assert error.code == "connect/refused" and "no way through relay" in error.detail
    assert not stranger.logins


def test_relay_that_refuses_the_login_is_not_asked_again(serve):
    relay, connector = serve(), Connector(SHORT)
    login = through(serve(), address="", relays=(relay.login(node="relay", key=generate_key_pair().private),))
    for _ in range(2):
        assert refusal(login, connector).code == "connect/unreachable"
    assert relay.logins == ["tester"]


def test_host_without_any_way_does_not_answer(serve):
    assert refusal(serve().login(address="")).code == "connect/not-called"


def test_any_node_that_has_answered_serves_as_a_relay(serve):
    host, dead, other, transport = serve(), serve(), serve(), SshTransport(LONG)
    dead.close()
    find_relay(through(other, dead, node="other", address="127.0.0.1"), transport)
    assert find_relay(through(host, dead), transport) == "other"


def test_sessions_share_one_connection_to_a_relay_which_ends_with_the_last(serve):
    relay, connector = serve(), Connector(LONG)
    logins = [through(serve(), relay, node=f"node-{number}") for number in range(3)]
    wires = [connector.connect(login) for login in logins]
    assert relay.connections == 1
    for wire in wires:
        assert relay._transports[0].is_active()
        wire.end()
    relay._transports[0].join(20)
    assert not relay._transports[0].is_active()


def test_file_is_fetched_through_a_relay(serve, tmp_path):
    content = os.urandom(5 << 20)  # more than a channel's window
    (tmp_path / "backup").write_bytes(content)
    download_file(
        through(serve(), serve()), str(tmp_path / "backup"), tmp_path / "copy", hashlib.sha256(content).hexdigest(), LONG
    )
    assert (tmp_path / "copy").read_bytes() == content


def test_api_is_reached_on_a_control_plane_node_behind_a_relay(serve):
    api = serve()  # any server that speaks first
    route = SshRoute(lambda: [ApiEndpoint(login=through(serve(), serve()), targets=(("127.0.0.1", api.port),))], patience=LONG)
    with contextlib.closing(route), route.dial(20.0) as sock:
        assert sock.recv(4) == b"SSH-"


@pytest.mark.parametrize(("is_answered", "count"), [(False, 1), (True, 4)])
def test_head_start_is_renewed_a_few_times_while_the_host_answers(is_answered, count):
    asked, ended = [], threading.Event()

    def stall(turn):
        turn.is_answered = lambda: asked.append(turn) or is_answered
        ended.wait()

    try:
        assert Race(lambda _: None).run([(stall, 0.3), (lambda _: "next", 0.0)]) == "next"
    finally:
        ended.set()
    assert len(asked) == count


def test_result_that_comes_too_late_is_discarded():
    go, discarded, late = threading.Event(), threading.Event(), []

    def discard(result):
        late.append(result)
        discarded.set()

    assert Race(discard).run([(lambda _: go.wait() and "slow", 0.0), (lambda _: "fast", 0.0)]) == "fast"
    go.set()
    assert discarded.wait(20) and late == ["slow"]
