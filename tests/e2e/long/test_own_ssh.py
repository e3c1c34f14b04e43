"""A stranger's first cluster: a wheel on the newest Python, in an empty home, on three hosts that only `~/.ssh/config` knows.

The hosts ask for sudo's password, share a private network, and download from the lab's servers. The tests build on each other.
"""

import json
import secrets
import shutil
import subprocess
import sys

import pytest

from tests.e2e.cluster import docker
from tests.e2e.online_hosts import online_hosts
from tests.e2e.release_servers import read_ssh_bytes
from tests.e2e.test_existing_hosts import DRIVER
from tests.lab import lived_in
from tests.runner.suites import ROOT
from tests.tools import conda

PYTHON = "3.15"
PASSWORD = f"it's $(a) {secrets.token_hex(8)}"
NODES = {"a": "c-a", "b": "w-b", "c": "w-c"}
ADD_ADMIN = """
useradd --create-home --shell /bin/bash admin
printf 'admin:%s\\n' "$1" | chpasswd
install -d -o admin -m 700 /home/admin/.ssh
install -o admin -m 600 /root/.ssh/authorized_keys /home/admin/.ssh/authorized_keys
rm /root/.ssh/authorized_keys
echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin
su admin -c 'sudo -S true' <<END
$1
END
"""


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """The interpreter of a new environment that has only the wheel and its dependencies."""
    folder = tmp_path_factory.mktemp("wheel")
    subprocess.run([sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", folder], cwd=ROOT, check=True)
    subprocess.run([conda("python", PYTHON) / "python3", "-m", "venv", folder / "env"], check=True)
    subprocess.run([folder / "env/bin/pip", "install", "--quiet", *folder.glob("*.whl")], check=True)
    return folder / "env/bin/python"


def join_private_network(hosts):
    """Connect the hosts to a second network, and return their addresses in it."""
    network = f"sloth-{hosts.bed.name}-private"
    docker("network", "create", "--internal", "--label", f"sloth.cluster={hosts.bed.name}", network)
    for container in hosts.containers.values():
        docker("network", "connect", network, container)
    address = f'{{{{(index .NetworkSettings.Networks "{network}").IPAddress}}}}'
    return {name: docker("inspect", "--format", address, container) for name, container in hosts.containers.items()}


def write_home(hosts):
    """Give sloth a home that has nothing but SSH's files."""
    folder = hosts.bed.folder / "home/.ssh"
    folder.mkdir(mode=0o700, parents=True)
    shutil.move(hosts.bed.folder / "id", folder / "id_ed25519")
    aliases = [f"Host rack-{name}\n  HostName {address}\n" for name, address in hosts.addresses.items()]
    (folder / "config").write_text("".join([*aliases, "Host rack-*\n  User admin\n"]))
    (folder / "known_hosts").write_text("".join(f"{hosts.addresses[name]} {hosts.keys[name]}\n" for name in NODES))
    env = {key: value for key, value in hosts.bed.env.items() if not key.startswith(("XDG_", "SSH_", "SLOTH_CHECKOUT"))}
    hosts.bed.env = {**env, "HOME": str(folder.parent), "RACK_PASSWORD": PASSWORD}


def write_spec(hosts):
    def describe(names):
        return [{"name": name, "address": f"rack-{name}", "privateAddress": hosts.private[name]} for name in names]

    spec = {
        "providers": {"ssh": {"sudoPassword": {"env": "RACK_PASSWORD"}}},
        "network": hosts.servers.network,
        # The lab's servers offer the kube-router that is built here, whose version is not the released one.
        "addons": [{"name": "network-policy", "enabled": False}],
        "pools": [
            {"name": "c", "role": "control-plane", "provider": "ssh", "hosts": describe("a")},
            {"name": "w", "role": "worker", "provider": "ssh", "hosts": describe("bc")},
        ],
    }
    hosts.bed.spec.write_text(json.dumps({"metadata": {"name": hosts.bed.name}, "spec": spec}))


@pytest.fixture(scope="module")
def hosts(bed, python):
    with online_hosts(bed, NODES) as made:
        made.private = join_private_network(made)
        for container in made.containers.values():
            docker("exec", container, "sh", "-c", "until systemctl is-active -q ssh; do sleep 1; done")
            docker("exec", container, "sh", "-ec", ADD_ADMIN, "-", PASSWORD)
            lived_in.furnish(container, with_docker=False)
        made.before = {name: lived_in.describe(container) for name, container in made.containers.items()}
        write_home(made)
        write_spec(made)
        yield made


@pytest.fixture(scope="module")
def sloth(hosts, python):
    def run(*words):
        command = [python, "-c", DRIVER, hosts.cgroup, *words, "--output", "json"]
        done = subprocess.run(command, cwd=hosts.bed.folder, env=hosts.bed.env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        assert PASSWORD not in done.stdout + done.stderr
        return json.loads(done.stdout)["data"]

    return run


def test_every_node_becomes_ready(sloth):
    sloth("up", "--yes")
    assert {row["name"]: row["ready"] for row in sloth("status")["nodes"]} == dict.fromkeys(NODES.values(), "Ready")


def test_the_hosts_downloaded_for_themselves(hosts):
    clients = {request.client for request in hosts.servers.internet.requests if request.path.endswith("/kubelet")}
    assert clients >= set(hosts.addresses.values())
    assert max(map(read_ssh_bytes, hosts.containers.values())) < 5e6


def test_the_mesh_runs_on_the_private_network(hosts):
    for name in NODES:
        endpoints = hosts.inside(name, "wg show sloth0 endpoints").split()[1::2]
        assert sorted(endpoints) == sorted(f"{hosts.private[other]}:51820" for other in NODES if other != name)


def test_a_second_up_changes_nothing(sloth):
    assert sloth("up", "--yes")["changed"] == []


def test_no_file_of_this_machine_has_the_password(hosts):
    files = [path for path in hosts.bed.folder.rglob("*") if path.is_file()]
    assert [path for path in files if PASSWORD.encode() in path.read_bytes()] == []


def test_down_leaves_the_hosts_as_they_were(hosts, sloth):
    assert sloth("down", "--yes")["left"] == []
    for name, container in hosts.containers.items():
        assert lived_in.differences(hosts.before[name], container) == []
