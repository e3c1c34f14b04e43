"""The toy cluster's API: nodes and pods as in `toy_api`, everything else from the fake server, through a node that answers."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

from sloth.errors import ConnectError, KubernetesError
from sloth.kube import Client
from sloth.testing.kube import FakeKube
from tests.degraded_cluster import toy
from tests.unit.commands import toy_api

_OF_THE_TOY = re.compile(r"/readyz|/api/v1/nodes/[^/]+")


class Api:
    """Stands for sloth's transport and its route through SSH."""

    def __init__(self, world):
        self._world = world
        self._fake = None

    @property
    def fake(self):
        """Start the server with the objects that the cluster had."""
        if self._fake is None:
            self._fake = FakeKube()
            self._fake.poll_seconds = 0.005
            self._fake.state.objects |= {tuple(json.loads(key)): item for key, item in self._world.shared["objects"].items()}
            self._fake.state.version = 1000
            self._fake.__enter__()
        return self._fake

    def contents(self):
        """Return the namespaces, the data of the addon, and volumes and claims."""
        self._remember()
        objects = self._world.shared["objects"]
        storage = {key: item["spec"] for key, item in objects.items() if item["kind"].startswith("PersistentVolume")}
        data = {key: item.get("data") for key, item in objects.items() if item["kind"] == "Namespace" or "hello" in key}
        return data | storage

    def close(self):
        self._remember()
        if self._fake:
            self._fake.__exit__(None, None, None)
            self._fake = None

    def _remember(self):
        if self._fake:
            self._world.shared["objects"] = {json.dumps(key): item for key, item in self._fake.state.objects.items()}

    def connection_in(self, _kubeconfig, _namespace=""):
        return self.fake.connection

    def route(self, find_endpoints, _report, *, explain):
        """Stand for `SshRoute`: find a way at once. Requests then go straight to the fake server."""
        try:
            self._find_server(find_endpoints())
        except ConnectError as error:
            explain(error)
            raise

    def open(self, _kubeconfig, endpoints, *, dry_run=False, check=None):
        server = self._find_server(endpoints)
        client = Client(self.fake.connection, dry_run=dry_run)
        ask_fake = client.transport.answer

        def answer(request, plan=""):
            if not _OF_THE_TOY.fullmatch(request.path):
                return ask_fake(request, plan)
            with self._world.lock:
                answered = toy_api.answered(server, request, self._world)
                self._world.tick(f"{server.name}: {request.describe()}")
            return answered

        client.transport.answer = answer
        return SimpleNamespace(client=client, close=client.close)

    def _find_server(self, endpoints):
        """Return the first host that lets us in. `SshRoute` tries them together, and does not ask what data one has."""
        failures = []
        waits = self._world.waits.copy()
        for endpoint in endpoints:
            try:
                self._world.reach(endpoint.login)
            except ConnectError as error:
                failures.append(error)
                continue
            self._world.waits = waits
            host = self._world.host(endpoint.login.node)
            running = [each for name, each in self._world.living().items() if name not in self._world.off]
            served = {toy.data_of(each) for each in running if toy.healthy(each)}
            if served and not toy.healthy(host):
                assert toy.data_of(host) in served, f"{host.name} has old data"
                # A restore was killed after it had cut this member off, and before it changed data. Reads need a quorum.
                raise KubernetesError("kubernetes/no-server", "etcdserver: request timed out", hint="sloth status")
            return host
        raise failures[0]
