"""A restore brings back Nodes with the pod CIDRs of the backup's time."""

from dataclasses import replace

import pytest

from sloth.backup.state_entries import with_unfinished_restore
from sloth.model.spec import NetworkSpec
from sloth.operations.backup.phase_restore import RestoreData
from sloth.operations.backup.release_stale_pod_cidrs import delete_nodes_with_old_cidr
from tests.unit.distributions.kubeadm.clusters import cluster
from tests.unit.distributions.kubeadm.run import run
from tests.unit.phases.driving import Driver
from tests.unit.phases.test_backup import OPENED, RESTORING, Toy, flat, three

COVERS = ("sloth/operations/backup/phase_restore.py", "sloth/operations/backup/release_stale_pod_cidrs.py")

READ = "read the restored pod CIDRs"


def with_cni(start, cni):
    return replace(start, spec=replace(start.spec, network=NetworkSpec(cni=cni)))


@pytest.mark.parametrize("cni", ["cilium", "calico", "none"])
@pytest.mark.parametrize("server_cidr", ["", "10.42.98.0/24"])
def test_only_a_worker_with_another_pod_cidr_is_deleted(cni, server_cidr):
    start = with_cni(cluster(1, 3), cni)
    server, same, added_again, _added_later = start.nodes
    listing = f"{server.name}={server_cidr} {same.name}={same.lease.pod_cidr} {added_again.name}=10.42.99.0/24 "
    commands = [step.run for step in run(delete_nodes_with_old_cidr("kubectl", server.name, start), {READ: listing}).steps]
    assert [command.split()[3] for command in commands if "delete node" in command] == [added_again.name]
    restarted = [command.split("nodeName=")[1].split()[0] for command in commands if "k8s-app=cilium" in command]
    assert restarted == ([server.name, added_again.name] if cni == "cilium" else [])


@pytest.mark.parametrize(("cni", "last"), [("calico", READ), ("mesh", "remove lost nodes")])
def test_pod_cidrs_are_checked_before_the_data_counts_as_restored(cni, last):
    start = with_cni(three(record=with_unfinished_restore(three().record, RESTORING)), cni)
    driver = Driver(start.record)
    driver.follow(RestoreData(Toy(), OPENED).run(start))
    assert flat(driver)[-2:] == [("cp-1", last), ("cp-1", "record that the data is restored")]
