"""Images of addons on K3s and RKE2: as archives, which the distribution imports when it starts."""

from dataclasses import replace

import pytest

from sloth.model.node_binary_and_image_types import Artifact, Delivery
from sloth.model.node_step_types import Do, Upload
from tests.unit.k3s_family.clusters import K3S, RKE2, cluster

IMAGE = Artifact(
    name="hello", version="v1", kind="image", sha256="a" * 64, size=1, file="hello/v1/hello.tar", ref="x.org/hello:v1"
)


@pytest.mark.parametrize("plugin", [K3S, RKE2], ids=lambda plugin: plugin.name)
def test_an_archive_is_copied_and_imported_on_a_running_node(plugin):
    of = cluster(plugin)
    of = replace(of, delivery=Delivery(artifacts=(IMAGE,), store="/mirror"))
    steps = plugin.prepare(of.nodes[0], of)
    path = f"/var/lib/rancher/{plugin.name}/agent/images/hello.tar"
    [upload] = [step for step in steps if isinstance(step, Upload)]
    assert (upload.path, upload.source) == (path, "/mirror/hello/v1/hello.tar")
    [step] = [step for step in steps if isinstance(step, Do) and step.title == "import x.org/hello:v1"]
    assert step.run.endswith(f"images import --local --sync-fs {path}")
    assert step.unless.startswith("! [ -S /run/k3s/containerd/containerd.sock ] || ")
