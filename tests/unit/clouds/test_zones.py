"""No run leaves a zonal disk in use without a node that can attach it."""

from dataclasses import replace

import pytest

from sloth.errors import KubernetesError
from sloth.model.predicted_outage_types import Join
from sloth.phases.nodes.zone_guard import refuse_stranded_disks
from tests.assistant.unit.test_maintenance import GPU, NEW, REMOVE, REPLACE, bound, node, predict

COVERS = ("sloth/phases/nodes/zone_guard.py", "sloth/analytics/find_pods_pinned_by_zonal_disks.py")

ZONE, REGION = "topology.kubernetes.io/zone", "topology.kubernetes.io/region"
DRIVERS = {  # the driver's label -> the disk's location, another one, and their region
    "csi.hetzner.cloud/location": ("fsn1", "hel1", ""),
    "region": ("fra1", "ams3", ""),
    "topology.ebs.csi.aws.com/zone": ("eu-central-1a", "eu-central-1b", "eu-central-1"),
    "topology.cinder.csi.openstack.org/zone": ("az1", "az2", "RegionOne"),
}


@pytest.mark.parametrize("label", DRIVERS)
def test_a_run_is_refused_if_and_only_if_it_takes_the_last_node_from_a_disk(label):
    here, there, region = DRIVERS[label]

    def at(name, location, **fields):
        plain = node(name, **fields)
        return replace(plain, labels={**plain.labels, ZONE: location, REGION: region or location, label: location})

    old, database = at("a", here), bound("a", label, here)
    for others, steps, is_refused in [
        ([at("b", here)], [REMOVE], False),
        ([at("b", there)], [REMOVE], True),
        ([at("b", here, taints=[GPU])], [REMOVE], True),
        ([at("b", here, ready=False)], [REMOVE], True),
        ([at("0", there)], [replace(NEW, location=here), REMOVE], False),
        ([], [replace(NEW, location=there), REMOVE], True),
        ([], [REMOVE, replace(NEW, location=here)], False),
        ([], [REPLACE, Join(name="a", location=there)], True),
    ]:
        outages = predict([old, *others], [database], steps)
        assert bool(outages.lasting) == is_refused
        if is_refused:
            with pytest.raises(KubernetesError) as caught:
                refuse_stranded_disks(outages)
            assert f"shop/web-a: {here}" in caught.value.detail
        else:
            refuse_stranded_disks(outages)
        assert not predict([old, *others], [database], steps, off=["a"]).stranded, "a dead node can always go"


@pytest.mark.parametrize(
    ("other", "database"),
    [
        (node("b"), bound("a", "topology.gke.io/zone", "z")),
        (node("b", cordoned=True), bound("a", ZONE, "z")),
        (node("b", taints=[GPU]), replace(bound("a", ZONE, "z"), spec={"tolerations": [{"operator": "Exists"}]})),
        (node("b"), replace(bound("", "topology.disk.csi.azure.com/zone"), node="a")),
        (node("b"), bound("a")),
        (node("b"), bound("", ZONE, "y")),
    ],
    ids=["no driver yet", "cordoned", "tolerated", "no zone", "a folder", "drained before"],
)
def test_what_strands_no_disk(other, database):
    assert not predict(["a", other], [database], [REMOVE]).stranded
