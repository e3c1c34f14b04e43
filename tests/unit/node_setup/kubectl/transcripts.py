"""What verbs about single nodes really send to a kubeadm cluster."""

from sloth.etcd.member_and_snapshot_steps import query_members, remove_member, snapshot, wait_healthy
from sloth.etcd.parse_member_list import Member
from sloth.model.node_step_types import Result
from sloth.node_setup.kubectl.api_and_node_readiness import check_node_alive, wait_for_node_ready
from sloth.node_setup.kubectl.uncordon import uncordon_step
from sloth.phases.nodes.reboot import schedule_reboot, wait_for_boot
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.distributions.kubeadm.run import Transcript, run

OF = cluster(3, 1)


def transcribe_node_verbs() -> Transcript:
    kubectl, etcd = KUBEADM.kubectl(), KUBEADM.etcd_access()
    first = OF.nodes[0]
    seen = {"read node work-1": "work-1 True", "read the boot id": Result(out="0a1b\n1")}
    return {
        "before a drain": run(check_node_alive("work-1", OF, kubectl, ready=True), seen).trips,
        "reboot: go, wait, release": [
            *run(schedule_reboot(), seen).trips,
            *run(wait_for_boot(OF.nodes[3], "0a1b\n1", "kubelet"), seen).trips,
            [wait_for_node_ready("work-1", kubectl, unit="kubelet", boot="2c3d"), uncordon_step("work-1", kubectl)],
        ],
        "quorum guard": [
            *run(query_members(etcd, first, OF)).trips,
            [snapshot(etcd, first.mesh_address, "before-removal")],
            [remove_member(etcd, Member(id="a2", name="control-2"), ["10.90.0.1"]), wait_healthy(etcd, "10.90.0.1", "control-1")],
        ],
    }
