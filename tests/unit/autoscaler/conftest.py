"""A toy cluster with two autoscaled pools, the real server, and the stand-in."""

from contextlib import ExitStack

import pytest

from sloth.cluster.create_or_update_cluster import bring_up
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.operations.autoscaler import background_scaling_loop
from sloth.operations.autoscaler.grpc_server import serve_grpc
from sloth.operations.autoscaler.read_cluster_state import Store
from tests.cli.conftest import envelope, sloth, world  # noqa: F401  fixtures
from tests.unit.autoscaler.standin import ADDON, StandIn, secret_of

SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: demo}}
spec:
  addons: [{ADDON}]
  pools:
    - {{name: cp, role: control-plane, count: 1}}
    - {{name: work, role: worker, autoscale: {{min: 1, max: 3}}}}
    - {{name: batch, role: worker, autoscale: {{min: 0, max: 2, resources: {{cpu: 4, memory: 8Gi}}}}}}
"""


class Scaled:
    def __init__(self, toys, stack, spec=SPEC, options=None):
        self.options = options or toys.options
        self.world, self.stack, self.said = toys, stack, []
        toys.spec.write_text(spec)
        self.up()
        self.restart()

    def make_store(self):
        return Store(self.options, "demo")

    def make_duty(self):
        return self.worker

    def restart(self):
        self.stack.close()
        self.worker = background_scaling_loop.Worker(
            self.make_store(), lambda event: self.said.append(event.title), Stop(background_scaling_loop.VERB)
        )
        self.duty = self.make_duty()
        self.port = self.stack.enter_context(serve_grpc(self.worker, "127.0.0.1:0", self.duty.refresh))
        self.caller = self.connect(secret_of(self.world.state.load()))

    def connect(self, files):
        caller = StandIn(files, self.port, self.nodes)
        self.stack.callback(caller.channel.close)
        return caller

    def nodes(self):
        record = self.world.state.load()
        return {each.name: f"toy://{each.id}" for each in self.world.machines.survey() if record.node(each.name).joined}

    def workers(self):
        return sorted(each.name for each in self.world.machines.survey() if each.name != "cp-1")

    def scale(self, grow=None, remove=()):
        self.caller.loop(grow, remove)
        self.duty.step()
        return self.workers()

    def up(self, old="", new=""):
        """`sloth up` after an edit; the nodes that it changed."""
        self.world.spec.write_text(self.world.spec.read_text().replace(old, new))
        return bring_up(self.world.options, yes=True).data["changed"]


@pytest.fixture
def scaled(world, monkeypatch):  # noqa: F811
    monkeypatch.setattr(background_scaling_loop, "RETRY", 0.0)
    monkeypatch.setattr(background_scaling_loop, "SURVEY", 0.0)
    with ExitStack() as stack:
        yield Scaled(world, stack)
