"""A host that has left the spec stays what it was to its peers, and one that only gets another name has a way on."""

from dataclasses import replace

import pytest

from sloth.config.load import load_recorded_spec
from sloth.errors import HostTakenError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node import Login, Node
from sloth.model.plan import Plan
from sloth.model.saved_cluster_state import Record
from sloth.phases.build_ssh_logins import Logins
from sloth.phases.hosts.uninstall import recall_machine, recall_only_server
from sloth.phases.machines.remove_first_advice import advise_removing_first
from sloth.phases.plan_node_changes import plan_node_changes

COVERS = (
    "sloth/phases/nodes/keep_until_replaced.py",
    "sloth/phases/nodes/remove.py",
    "sloth/phases/machines/remove_first_advice.py",
)

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"
HOST = {"name": "b", "address": "192.0.2.2", "hostKey": KEY, "privateAddress": "10.1.0.2", "endpoints": ["192.0.2.9:51820"]}


def load(pool):
    pools = [
        {"name": "c", "role": "control-plane", "provider": "ssh", "hosts": [{"name": "a", "address": "192.0.2.1"}]},
        {"name": pool, "role": "worker", "provider": "ssh", "hosts": [HOST]},
    ]
    return load_recorded_spec(
        {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": {"name": "c"}, "spec": {"pools": pools}}
    )


@pytest.fixture
def record():
    loaded = load("old")
    record = Record(cluster="c", leases=plan_node_changes(loaded.spec, Record(cluster="c")).leases, document=dict(loaded.raw))
    place = {"address": HOST["address"], "port": 22, "user": "root", "hostKey": KEY}
    return record.with_node("c-a", joined=True).with_node("old-b", joined=True, host=place, successors=("new-b",))


def test_an_old_host_keeps_its_addresses_and_its_key(record):
    lease = record.leases[1]
    machine = recall_machine(lease, record)
    assert (machine.address, machine.private_address, machine.endpoints) == ("192.0.2.2", "10.1.0.2", ("192.0.2.9:51820",))
    bare = Login(node=lease.name, address=machine.address)
    logins = Logins(Cluster(spec=load("new").spec, record=record, plan=Plan(leases=())), lambda *_: bare)
    assert logins.build_direct(Node(lease=lease, machine=machine)) == replace(bare, host_keys=(KEY,))


def test_only_the_last_server_is_looked_for_outside_the_spec(record):
    server, worker = record.leases
    record = record.with_node(server.name, host={**record.node(worker.name).host, "address": "192.0.2.1"})
    assert {name: each.address for name, each in recall_only_server(record, ["c-new"]).items()} == {"c-a": "192.0.2.1"}
    assert not recall_only_server(record, [server.name])
    assert not recall_only_server(replace(record, leases=(server, replace(worker, role="control-plane"))), [worker.name])


@pytest.mark.parametrize(("own_node", "hint"), [("old-b", "sloth up --remove-first"), ("", "other")])
def test_only_a_host_of_a_leaving_node_can_be_freed_first(record, own_node, hint):
    error = HostTakenError("node/other-owner", "new-b: the host is another node", hint="other")
    error.own_node = own_node
    advise_removing_first(error, load("new").spec, record)
    assert error.hint == hint


def test_renaming_the_only_server_does_not_advise_uninstalling_it(record):
    document = load("old").raw
    server, worker = document["spec"]["pools"]
    spec = load_recorded_spec({**document, "spec": {"pools": [{**server, "name": "typo"}, worker]}}).spec
    error = HostTakenError("node/other-owner", "typo-a: the host is another node", detail="uninstall it", hint="other")
    error.own_node = "c-a"
    advise_removing_first(error, spec, record)
    assert "restore its pool and host name" in error.detail and "uninstall" not in error.detail
    assert error.hint == "sloth plan"
