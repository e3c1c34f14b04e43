"""Which folders of volumes a host is told to delete. tests/lab/test_inventory.py has the host's side."""

from dataclasses import replace

from sloth.cluster.delete_cluster import _describe_volumes
from sloth.cluster.predict_volume_loss import Loss
from sloth.model.local_volume_types import Volume, create_stray_volume
from sloth.node_setup.track_and_undo_host_changes import SCRIPT, format_owner_line
from sloth.phases.hosts.uninstall import CleanHosts
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.phases.driving import Driver

COVERS = ("sloth/cluster/delete_cluster.py", "sloth/phases/hosts/uninstall.py", "sloth/cluster/predict_volume_loss.py")


def test_only_announced_folders_that_the_cluster_made_on_that_host_go():
    made = cluster(1, 1)
    host = replace(made.node("work-1"), machine=replace(made.node("work-1").machine, existing=True))
    ours = Volume(name="pv", nodes=("work-1",), path="/disk/pvc-1", provisioned=True)
    unknown = create_stray_volume("work-1", "/disk/pvc-2")
    hand_made = replace(ours, path="/disk/pvc-4", provisioned=False)
    lost = (
        ours,
        unknown,
        create_stray_volume("work-1", "/disk/pvc-1.before-20260101T000000Z"),
        create_stray_volume("work-1", "/disk/pvc-2.before-20260101T000000Z"),
        replace(ours, path="/disk/pvc-3", nodes=("work-2",)),
        hand_made,
        replace(ours, path="/disk/pvc-*"),
    )
    answers = {
        "check which cluster owns the host": f"host.owner={format_owner_line(host, made)}",
        "remove what sloth installed, restore what was there": "kept /disk/pvc-2: nothing shows that it is a volume of this node",
    }
    driver, cleaned = Driver(made.record, lambda _node, step: answers.get(step.title, "")), []
    driver.follow(CleanHosts(KUBEADM, report=cleaned.append).run(replace(made, nodes=(host,), lost_volumes=lost)))
    [noted] = [step.run for _, steps in driver.trips for step in steps if step.title == "record the node's volumes"]
    assert noted == f"sh {SCRIPT} volumes /disk/pvc-1 /disk/pvc-1.before-20260101T000000Z"
    assert cleaned[0].restored and list(filter(cleaned[0].keeps, lost)) == [unknown, hand_made]


def test_down_lists_as_lost_only_what_it_deletes():
    made = cluster(1, 2)
    leases = [replace(node.lease, ordinal=0) if node.name == "work-1" else node.lease for node in made.nodes]
    ours = Volume(name="pv", nodes=("work-1",), path="/disk/pvc-1", provisioned=True)
    lost = [
        ours,
        create_stray_volume("work-1", "/disk/pvc-1.before-20260101T000000Z"),
        create_stray_volume("work-2", "/disk/pvc-2"),
    ]
    kept = [create_stray_volume("work-1", "/disk/pvc-2"), replace(ours, path="/disk/pvc-4", provisioned=False)]
    text = _describe_volumes(Loss([*kept, *lost]), replace(made.record, leases=tuple(leases)))
    assert [line.strip() for line in text.splitlines()] == [
        "The data of these volumes is lost:",
        *map(str, lost),
        "The data of these volumes stays on their hosts:",
        *map(str, kept),
    ]
