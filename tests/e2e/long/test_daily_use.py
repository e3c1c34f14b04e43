"""A local cluster in daily use: limits, a mounted folder, a chosen port, loaded images, a replaced node, stop and start."""

import json
import socket

import pytest

from tests.e2e.cluster import curl, docker, eventually

PAGE = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: page}
spec:
  selector: {matchLabels: {app: page}}
  template:
    metadata: {labels: {app: page}}
    spec:
      nodeSelector: {sloth.dev/pool: work}
      terminationGracePeriodSeconds: 0
      containers: [{name: serve, image: "sloth.test/probe:1", volumeMounts: [{name: site, mountPath: /data}]}]
      volumes: [{name: site, hostPath: {path: /site}}]
---
apiVersion: v1
kind: Service
metadata: {name: page}
spec: {type: NodePort, selector: {app: page}, ports: [{port: 8080, nodePort: 30080}]}
"""


def write(bed, port, node_path="/site", memory="1Gi"):
    bed.write(
        extra=f"  providers: {{local: {{ports: [{{hostPort: {port}, nodePort: 30080}}]}}}}\n",
        pools=f"      cpus: 1\n      memory: {memory}\n      mounts: [{{hostPath: ./site, nodePath: {node_path}}}]\n",
    )


def await_page(port):
    eventually(lambda: curl(f"http://127.0.0.1:{port}/"), timeout=180)
    assert curl(f"http://127.0.0.1:{port}/") == "from the laptop"


def allocatable(bed):
    found = json.loads(bed.kubectl("get", "node", "work-1", "-o", "jsonpath={.status.allocatable}"))
    return found["cpu"], int(found["memory"].removesuffix("Ki")) // 1024


@pytest.fixture(scope="module")
def port(bed, probe_image):
    """The port of a page that comes from a mounted folder."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        number = free.getsockname()[1]
    (bed.folder / "site").mkdir()
    (bed.folder / "site" / "page").write_text("from the laptop")
    write(bed, number)
    bed.up()
    bed.sloth("images", "load", str(probe_image))
    bed.kubectl("apply", "-f", "-", stdin=PAGE)
    return number


def test_chosen_port_serves_the_mounted_folder(bed, port):
    await_page(port)
    assert bed.up()["changed"] == []


def test_kubelet_follows_the_limits(bed, port):
    assert allocatable(bed) == ("1", 1024 - 100)  # less the threshold of evictions
    write(bed, port, memory="1.5Gi")
    bed.up()

    def raised():
        assert allocatable(bed) == ("1", 1536 - 100)

    eventually(raised)


def test_changed_mounts_are_refused_by_name(bed, port):
    before = bed.spec.read_text()
    write(bed, port, node_path="/other")
    [error] = bed.json("up", code=10)["errors"]
    bed.spec.write_text(before)
    assert (error["code"], error["hint"]) == ("plan/machine-fixed", "sloth explain plan/machine-fixed")


def test_replaced_node_has_the_loaded_image(bed, port):
    bed.sloth("nodes", "replace", "work-1", "--yes")
    assert bed.json("images", "list")["data"]["images"] == [{"image": "sloth.test/probe:1", "nodes": ["control-1", "work-1"]}]
    await_page(port)


def test_stop_and_start(bed, port):
    assert bed.json("stop")["data"]["stopped"] == ["control-1", "work-1"]
    assert docker("ps", "--quiet", "--filter", f"label=sloth.cluster={bed.name}") == ""
    assert "the cluster is stopped" in bed.sloth("status", code=None).stdout
    assert bed.json("start", "--cluster", bed.name)["data"]["started"] == ["control-1", "work-1"]
    await_page(port)


def test_down_leaves_the_mounted_folder(bed, port):
    bed.sloth("down", "--yes")
    assert (bed.folder / "site" / "page").read_text() == "from the laptop"
    assert bed.leftovers() == [] and not list((bed.folder / "data").rglob("*.tar"))
