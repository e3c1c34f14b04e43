"""Forks whole runs of sloth whose nodes are the toy hosts of tests/unit/commands: `python -m tests.clouds.nodes.driver`.

TEST_DATABASE=NODE:LOCATION: that node runs a pod with a disk of the cloud's driver.
TEST_ADDRESS=CIDR: this computer's address. Nodes answer only if the firewall admits it.
TEST_ADDON_API=URL: the fake API server there gets the addons, and nobody waits for their pods.
TEST_DEAD=ID: that server does not answer, and is not Ready.
TEST_KILL_AT=N: the run is killed right after its Nth save of the record.
"""

import gc
import itertools
import json
import os
import signal
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.addon_manager import select_and_order_addons
from sloth.clouds import detect_own_public_ip
from sloth.errors import ConnectError
from sloth.kube import Client, threads
from sloth.kube.connection import Connection
from sloth.model.command_preconditions import Command
from sloth.model.node_step_types import Result
from sloth.model.secret import Secret
from sloth.node_setup.labels_taints_kubelet_config import CONTROL_PLANE_TAINT
from sloth.phases.addons import apply
from sloth.phases.find_control_plane_node import build_api_request
from sloth.pulumi import retry
from sloth.runtime import kube_transport_for_phases
from sloth.ssh import step_batch_session
from sloth.ssh.unreachable import UnreachableNodes
from sloth.state.file_store import StateFile
from sloth.testing.fake_host import Unexpected
from sloth.testing.kube import TOKEN
from tests.clouds.nodes.shop import FIREWALL, HERE, SERVERS
from tests.clouds.runs import driver
from tests.managed.services.fence import fenced
from tests.providers.driver import preload
from tests.unit.commands import toy_api, world
from tests.unit.commands.toy import ADMIN, Toy, ToyHost

DRIVER_LABEL = "csi.hetzner.cloud/location"
LOCATION_LABELS = (DRIVER_LABEL, "topology.kubernetes.io/zone", "topology.kubernetes.io/region")


def list_servers():
    return [SimpleNamespace(**row, host_key="") for row in json.loads(Path(SERVERS).read_text())]


class DeadNodes:
    def __contains__(self, name):
        return any((server.name, server.id) == (name, os.environ.get("TEST_DEAD")) for server in list_servers())


class BehindFirewall:
    """SSH for one run, with sloth's own memory of the nodes that it has waited for."""

    def __init__(self, nodes, address):
        self._nodes, self._address, self._silent = nodes, address, UnreachableNodes()

    def open(self, login):
        with self._silent.attempt(login):
            if self._address not in json.loads(Path(FIREWALL).read_text()):
                raise ConnectError("connect/unreachable", f"{login.node} does not respond", where=login.node, hint="sloth status")
        self._silent.note_answer(login)
        return self._nodes.open(login)


def answer_with_zones(host, request, nodes, answer_plainly=toy_api.answered):
    answer = answer_plainly(host, request, nodes)
    node, _, location = os.environ.get("TEST_DATABASE", "").partition(":")
    if request.path == "/api/v1/nodes":
        return toy_api._list("Node", [locate(item) for item in json.loads(answer.body)["items"]])
    if node and request.path == "/api/v1/persistentvolumes":
        rule = {"key": DRIVER_LABEL, "operator": "In", "values": [location]}
        spec = {
            "csi": {"driver": "csi.hetzner.cloud", "volumeHandle": "1"},
            "claimRef": {"namespace": "shop", "name": "data"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}},
        }
        return toy_api._list("PersistentVolume", [{"metadata": {"name": "pvc-1"}, "spec": spec, "status": {"phase": "Bound"}}])
    if node in host.members() and request.path == "/api/v1/pods" and "fieldSelector" not in dict(request.query):
        pod = toy_api._pod(["shop", "db-0", node, "db", "StatefulSet/db"])
        pod["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        return toy_api._list("Pod", [pod])
    return answer


def locate(node):
    name = node["metadata"]["name"]
    location = next(server.location for server in list_servers() if server.name == name)
    node["metadata"]["labels"] |= dict.fromkeys(LOCATION_LABELS, location)
    if name.startswith("control"):
        node["metadata"]["labels"][CONTROL_PLANE_TAINT["key"]] = ""
        node["spec"]["taints"] = [CONTROL_PLANE_TAINT]
    if name in DeadNodes():
        node["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    return node


def run_leniently(host, title, text, run=ToyHost._shell):
    """Let succeed what only a cloud's nodes are asked, such as to wait for their disks."""
    if title.startswith("evict control") and sum(name.startswith("control") for name in host.others()) == 2:
        host.write("/etc/toy/admin.conf", ADMIN, 0o600)  # a toy joins only while the founder, or its only successor, has this
    try:
        return run(host, title, text)
    except Unexpected:
        return Result()


def install_toys(patch):
    nodes, toy = world.World(Path.cwd()), Toy()
    nodes.machines = SimpleNamespace(survey=list_servers)
    nodes.refused = DeadNodes()
    patch.setattr(toy_api, "answered", answer_with_zones)
    patch.setattr(ToyHost, "_shell", run_leniently)
    patch.setattr(world, "_is_key", lambda accepted, shown: True)  # no toy reads the one-time key in its user-data
    patch.setattr(registry, "distribution", lambda name: toy)
    patch.setattr(select_and_order_addons, "catalogue", list)
    address = os.environ.get("TEST_ADDRESS", HERE[0])
    patch.setattr(detect_own_public_ip, "ask", lambda services: address)
    patch.setattr(step_batch_session, "SshTransport", lambda: BehindFirewall(nodes, address))
    patch.setattr(kube_transport_for_phases, "KubeTransport", lambda *_, **__: toy_api.ToyApi(nodes))
    patch.setattr(threads, "time", SimpleNamespace(sleep=lambda seconds: None))
    patch.setattr(Command, "fetches", False)
    patch.setattr(retry, "PAUSE", 0.05)


def serve_addons(patch, url):
    def order_at_fake(title, server, cluster, work, **how):
        def work_at_fake(_, say):
            with Client(Connection(server=url, token=Secret(TOKEN))) as client:
                return work(client, say)

        return build_api_request(title, server, cluster, work_at_fake, **how)

    patch.setattr(apply, "build_api_request", order_at_fake)
    for wait in ("await_object", "await_probe"):  # no pod runs here
        patch.setattr(f"sloth.addon_manager.installer.{wait}", lambda *_, **__: None)


def kill_after_save(patch, last):
    numbers, save = itertools.count(1), StateFile.save

    def save_and_die(state, record):
        saved = save(state, record)
        if next(numbers) == last:
            os.kill(os.getpid(), signal.SIGKILL)
        return saved

    patch.setattr(StateFile, "save", save_and_die)


class Server(driver.Server):
    def _become(self, order):
        super()._become(order)
        patch = pytest.MonkeyPatch()
        install_toys(patch)
        if url := os.environ.get("TEST_ADDON_API"):
            serve_addons(patch, url)
        kill_after_save(patch, int(os.environ.get("TEST_KILL_AT", "0")))


if __name__ == "__main__":
    socket.getaddrinfo = fenced
    preload("hcloud")
    gc.freeze()
    Server().serve()
