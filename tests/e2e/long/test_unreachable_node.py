"""A real worker is cut off while the cluster changes, and catches up when it returns."""

import json

from tests.e2e.cluster import docker, eventually

CHANGE = """  kubernetes:
    kubelet:
      config: {maxPods: 77}
"""


def read_node(bed, name):
    return json.loads(bed.kubectl("get", "node", name, "-o", "json"))


def is_ready(bed, name):
    return any(each["type"] == "Ready" and each["status"] == "True" for each in read_node(bed, name)["status"]["conditions"])


def assert_pods(bed, name):
    assert read_node(bed, name)["status"]["capacity"]["pods"] == "77"


def assert_changed(bed, name):
    assert read_node(bed, name)["metadata"]["labels"]["tier"] == "blue"
    assert_pods(bed, name)
    assert is_ready(bed, name)


def test_up_goes_on_without_a_worker_and_one_more_catches_it_up(bed):
    bed.write(workers=1)
    bed.up()
    # `up` would start a stopped container, so the machine runs, and neither sloth nor the cluster can reach it.
    bed.inside("work-1", "ip link set eth0 down")

    def is_lost():
        assert not is_ready(bed, "work-1")

    eventually(is_lost, timeout=120, every=3)

    bed.write(workers=2, extra=CHANGE, pools="      labels: {tier: blue}\n")
    done = bed.json("up", code=13)
    assert done["kind"] == "Up", done
    assert [row["node"] for row in done["data"]["silent"]] == ["work-1"]
    eventually(lambda: assert_changed(bed, "work-2"))
    eventually(lambda: assert_pods(bed, "control-1"))
    assert bed.json("plan", code=13)["data"]["steps"] == []

    docker("restart", "--time", "1", bed.container("work-1"))
    assert "work-1" in bed.up()["changed"]
    eventually(lambda: assert_changed(bed, "work-1"))
    assert bed.up()["changed"] == []
