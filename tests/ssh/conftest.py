import os
import pwd
import subprocess
import time

import pytest

from sloth import registry
from sloth.config.load import load_recorded_spec
from sloth.model.node import Lease, Node
from sloth.model.node_binary_and_image_types import Delivery
from sloth.model.node_step_types import Ask
from sloth.model.saved_cluster_state import Record
from sloth.runtime.build_ssh_logins import build_node_login
from sloth.ssh import identities, sudo
from sloth.ssh.connect import ConnectTimeouts
from sloth.ssh.step_batch_session import SshTransport
from tests.ssh.lab import Host, Operator

ONE_TRY = ConnectTimeouts(total=0, auth=0, slow=1)


@pytest.fixture(scope="session")
def host(tmp_path_factory):
    made = Host(tmp_path_factory.mktemp("sshd"))
    yield made
    made.close()


@pytest.fixture
def alice(host, tmp_path, monkeypatch):
    made = Operator(tmp_path / "alice", host)
    made.write("known_hosts", "[127.0.0.1]:{port},[127.0.0.1]:{other_port} {host_key}")
    monkeypatch.setenv("HOME", str(made.home))
    monkeypatch.setenv("PATH", f"{made.program.parent}:{os.environ['PATH']}")
    monkeypatch.setattr(pwd, "getpwuid", lambda _: pwd.struct_passwd(("alice", "x", 0, 0, "", str(made.home), "/bin/sh")))
    for name in ("SSH_AUTH_SOCK", "SLOTH_SUDO_PASSWORD"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(sudo, "_memory", sudo._SudoCache())
    monkeypatch.setattr(identities, "_unlocked", {})
    return made


@pytest.fixture
def agent(alice):
    """Start an agent at ~/agent, and return a function that adds keys to it."""
    place = alice.home / "agent"
    environment = {**os.environ, "SSH_ASKPASS": "false"}
    with subprocess.Popen(["ssh-agent", "-D", "-a", place], stdout=subprocess.DEVNULL, env=environment) as process:
        while not place.exists():
            assert process.poll() is None
            time.sleep(0.01)
        yield lambda *keys: subprocess.run(["ssh-add", "-q", *keys], env={**os.environ, "SSH_AUTH_SOCK": str(place)}, check=True)
        process.terminate()


def make_document(*hosts, **options):
    pool = {"name": "rack", "role": "control-plane", "provider": "ssh", "hosts": list(hosts)}
    spec = {"providers": {"ssh": options}, "pools": [pool]}
    return {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "lab"}, "spec": spec}


def make_login(address="rack1", fields=None, provider=None, user=None):
    """The login to a new host of a spec."""
    spec = load_recorded_spec(make_document({"name": "a", "address": address, **(fields or {})}, **(provider or {}))).spec
    (machine,) = registry.provider("ssh").machines(spec, lambda _: None, Delivery()).survey()
    lease = Lease(name="rack-a", pool="rack", role="control-plane", provider="ssh", mesh_address="", pod_cidr="")
    return build_node_login(Node(lease=lease, machine=machine), Record(cluster="lab"), spec, user)


def run_as_root(login, command='printf %s "$(id -u) ${SUDO_USER:-root}"'):
    session = SshTransport(ONE_TRY).open(login)
    try:
        return session.run([Ask(title="ask", run=command)])[0].out
    finally:
        session.close()
