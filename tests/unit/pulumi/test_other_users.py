"""What sloth serves to the engine is closed to the machine's other users."""

import os
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock

import grpc
import pytest

from sloth.errors import MachinesError
from sloth.model.secret import Secret
from sloth.pulumi import loopback_auth, prepare_plugin_proxy
from sloth.pulumi.command import Command
from sloth.pulumi.grpc_unix_sockets import substitute_socket_addresses, use_private_unix_sockets
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.workspace import Engine
from tests.tools import missing, system

NOBODY = 65534
CALL = """
import grpc._channel, os, sys  # another user may not be able to read them
os.setuid(int(sys.argv[2]))
with grpc.insecure_channel(sys.argv[1], [("grpc.enable_http_proxy", 0)]) as channel:
    print(channel.unary_unary(f"/pulumirpc.{sys.argv[3]}/GetPluginInfo").future(b"", timeout=60).code().name)
"""


def call_as(user, address, service):
    if os.geteuid():
        missing("only root can be another user")
    return subprocess.check_output([sys.executable, "-c", CALL, address, str(user), service], text=True).strip()


@contextmanager
def start_front(answer):
    """Yield the address of a front whose plugin answers with this function."""
    handlers = {"GetPluginInfo": grpc.unary_unary_rpc_method_handler(answer)}
    plugin = grpc.server(ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("pulumirpc.ResourceProvider", handlers)])
    variables = {
        prepare_plugin_proxy.CLOUD: "vultr",
        prepare_plugin_proxy.ATTACHED: f"{prepare_plugin_proxy.BEHIND}:{plugin.add_insecure_port('127.0.0.1:0')}",
    }
    plugin.start()
    command = [sys.executable, "-m", "sloth.pulumi.front_server"]
    with subprocess.Popen(command, env={**os.environ, **variables}, stdout=subprocess.PIPE) as process:
        try:
            yield f"127.0.0.1:{int(process.stdout.readline())}"
        finally:
            process.kill()
            plugin.stop(0).wait()


def test_the_front_refuses_another_user():
    answer = Mock(spec=[], return_value=b"")
    with start_front(answer) as address:
        codes = [call_as(user, address, "ResourceProvider") for user in (0, NOBODY)]
    assert (codes, answer.call_count) == (["OK", "PERMISSION_DENIED"], 1)


@pytest.mark.parametrize("platform", sorted({sys.platform, "darwin"}))
def test_only_an_open_connection_of_this_user_counts(monkeypatch, platform):
    system("lsof", "lsof")
    monkeypatch.setattr(loopback_auth, "sys", Mock(platform=platform))
    monkeypatch.setattr(os, "getppid", os.getpid)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        port, peer = server.getsockname()[1], f"ipv4:127.0.0.1:{client.getsockname()[1]}"
        assert loopback_auth.is_caller_current_user(peer, port)
        assert not loopback_auth.is_caller_current_user(peer, port + 1)
        assert not loopback_auth.is_caller_current_user(peer.replace("0.1:", "0.2:"), port)
        with monkeypatch.context() as other:
            other.setattr(os, "geteuid", lambda: NOBODY)
            assert not loopback_auth.is_caller_current_user(peer, port)
        with monkeypatch.context() as unknown:
            unknown.setattr(loopback_auth, "_TABLES", (Path("/nonexistent"),))
            unknown.setattr(subprocess, "run", Mock(side_effect=FileNotFoundError))
            assert not loopback_auth.is_caller_current_user(peer, port)
        client.close()
        assert not loopback_auth.is_caller_current_user(peer, port)


def test_another_user_reaches_neither_the_program_nor_the_events(tmp_path, monkeypatch):
    addresses = []

    def start(_self, words, *_):
        addresses.extend(word[word.index("unix://") :] for word in words if word.startswith(("--client=", "tcp://")))
        assert [call_as(user, addresses[0], "LanguageRuntime") for user in (0, NOBODY)] == ["OK", "UNAVAILABLE"]
        raise EOFError

    monkeypatch.setattr(Command, "_begun", start)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / ("too-long-for-a-socket" * 5)))
    places = {"home": tmp_path, "work": tmp_path, "backend": f"file://{tmp_path}"}
    engine = Engine(cloud="hcloud", project="p", command=Command("pulumi", "v3.259.0", {}), passphrase=Secret("x"), **places)
    with pytest.raises(EOFError):
        PulumiStack(engine, "main").up(lambda: None)
    program, events = (Path(address.removeprefix("unix://")) for address in addresses)
    assert program.parent == events.parent
    assert not program.parent.exists()


@pytest.mark.parametrize("word", ["--client=127.0.0.1:40000", "tcp://localhost:40000"])
def test_the_engine_does_not_start_if_the_sdk_has_opened_a_port(word):
    with use_private_unix_sockets(), pytest.raises(MachinesError) as caught:
        substitute_socket_addresses(["up", word])
    assert caught.value.code == "engine/open-port"
