"""`sloth autoscaler serve` as a process, on real nodes, without the spec's folder. The tests build on each other, in order."""

import json
import re
import signal
import subprocess

import pytest

from sloth.model.common_command_options import Options
from sloth.runtime.load_spec_and_state import state_of
from tests.e2e.cluster import SLOTH, docker, eventually
from tests.unit.autoscaler.standin import ADDON, StandIn, secret_of

POOL = "    - {name: work, role: worker, labels: {tier: batch}, autoscale: {min: 0, max: 2, resources: {cpu: 2, memory: 2Gi}}}\n"


class Served:
    def __init__(self, bed):
        self.bed, self.log = bed, bed.folder / "serve.log"
        self.state = state_of(Options(state_dir=bed.folder / "data"), bed.name)
        self.start()

    def start(self):
        words = [SLOTH, "autoscaler", "serve", "--cluster", self.bed.name, "--listen", "127.0.0.1:0"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(words, cwd=self.bed.folder.parent, env=self.bed.env, stdout=log, stderr=log)
        self.until(lambda: "listening on" in self.log.read_text())
        port = re.search(r"listening on 127.0.0.1:(\d+)", self.log.read_text())[1]
        self.caller = StandIn(secret_of(self.state.load()), port, self.nodes)

    def end(self, number):
        self.caller.channel.close()
        self.process.send_signal(number)
        return self.process.wait(120)

    def nodes(self):
        items = json.loads(self.bed.kubectl("get", "nodes", "-o", "json"))["items"]
        return {each["metadata"]["name"]: each["spec"].get("providerID", "") for each in items}

    def until(self, true):
        def holds():
            if self.process.poll() is not None:
                pytest.fail(self.log.read_text())
            assert true(), self.log.read_text()

        eventually(holds, 480, 3)

    def reaches(self, *workers):
        self.until(lambda: not self.state.holder and sorted(self.nodes()) == ["control-1", *workers] and not self.state.holder)


@pytest.fixture(scope="module")
def served(bed):
    bed.write(control=1, workers=0, extra=f"  addons: [{ADDON}]\n")
    bed.spec.write_text(bed.spec.read_text() + POOL)
    bed.up()
    made = Served(bed)
    yield made
    made.end(signal.SIGKILL)


def test_a_pending_pod_gets_a_node_from_zero_although_sloth_is_killed(bed, served):
    where = json.dumps({"spec": {"nodeSelector": {"tier": "batch"}, "terminationGracePeriodSeconds": 0}})
    eventually(lambda: bed.kubectl("run", "job", "--image=absent", "--image-pull-policy=Never", f"--overrides={where}"), 120)
    assert list(served.caller.loop({"work": 1}).templates) == ["work"]
    served.until(lambda: served.state.load().node("work-1").host_keys)
    served.end(signal.SIGKILL)
    served.start()
    served.reaches("work-1")
    served.until(lambda: bed.kubectl("get", "pod/job", "-o", "jsonpath={.spec.nodeName}") == "work-1")
    assert served.caller.loop().unregistered == []
    assert bed.up()["changed"] == []


def test_it_grows_beside_a_stopped_node_and_removes_it_when_its_machine_is_gone(bed, served):
    docker("kill", bed.container("work-1"))
    served.caller.loop({"work": 1})
    served.reaches("work-1", "work-2")
    bed.kubectl("wait", "node/work-2", "--for=condition=Ready", "--timeout=110s")
    assert served.end(signal.SIGINT) == 0
    docker("rm", "-fv", bed.container("work-1"))
    served.start()
    served.reaches("work-2")


def test_it_shrinks_to_zero(bed, served):
    served.caller.loop(remove=["work-2"])
    served.reaches()
    assert (bed.container("work-2"), served.end(signal.SIGTERM)) == ("", 0)
    assert bed.up()["changed"] == []
