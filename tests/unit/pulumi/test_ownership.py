"""The guards around the rules of ownership, at a cloud whose plugin knows no ids."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sloth import registry
from sloth.cluster import down_action
from sloth.cluster.down_report import Accounts
from sloth.cluster.release import CloudResources, Disk
from sloth.errors import MachinesError, StateError
from sloth.model.cloud import ID_TAG, Found
from sloth.model.managed import Seen, SeenCluster
from sloth.model.record import Record
from sloth.pulumi import managed
from tests.unit.pulumi import test_machines
from tests.unit.pulumi.test_machines import NODES, VOLUME

run = test_machines.run


def add_disks(run, *names, **fields):
    survey = run.cloud.survey
    run.world.ids |= {name: name for name in names}
    run.world.hidden |= set(names)
    disks = [Found(kind="volume", id=name, name=name, token=VOLUME, **fields) for name in names]
    run.cloud.survey = lambda spec: [*survey(spec), *disks]  # also after their deletion


def test_without_the_record_nothing_is_entered_built_upon_or_deleted(run):
    run.up(*NODES)
    before = dict(run.world.ids)
    requests = run.requests(*NODES)
    run.record = Record(cluster="demo")
    machines = run.machines()
    assert machines.survey() == []
    for act in (lambda: run.place(*NODES), lambda: machines.apply(requests), lambda: machines.preview(requests, ())):
        with pytest.raises(StateError) as caught:
            act()
        assert caught.value.code == "cloud/exists"
    with pytest.raises(StateError) as caught:
        down_action._find_machines(run, [run.cloud], Accounts([(run.cloud, machines)]), force=False)
    assert caught.value.code == "down/no-record"
    machines.destroy()
    assert run.world.ids == before


def test_a_new_node_does_not_take_a_volume_that_has_its_name(run):
    run.up("control-1")
    add_disks(run, "demo-work-1-data", node="work-1")
    with pytest.raises(StateError) as caught:
        run.place("work-1")
    assert "demo-work-1-data" in caught.value.detail


def test_a_plugin_that_knows_no_ids_gets_no_new_tag(run):
    run.record = replace(run.record, cluster_id="a")
    assert ID_TAG not in run.machines()._plans({}, {})[0].tags()


def test_the_report_has_what_is_left_and_a_policy_that_changed_after_the_question_counts(run):
    def disk(name, stays=False):
        return Disk(name=name, handle=name, driver="toy", claim=("db", name), size="1Gi", stays=stays)

    run.up(*NODES)
    add_disks(run, "released", "saved", "unannounced")
    machines = run.machines()
    accounts = Accounts([(run.cloud, machines)])
    accounts.announce(CloudResources(disks=(disk("released"), disk("saved"))))
    accounts.update(CloudResources(disks=(disk("released"), disk("saved", stays=True), disk("unannounced"))))
    machines.destroy()
    assert machines.leftovers() == []
    assert [item.handle for item in accounts.undeleted().disks] == list(run.world.ids) == ["saved", "unannounced"]
    assert [line.split()[1] for line in accounts.staying()] == ["unannounced"]


@pytest.mark.parametrize("owner", ["ours", "theirs"])
def test_a_managed_cluster_is_neither_adopted_nor_deleted_with_a_disk_in_it(run, monkeypatch, owner):
    service = registry.managed("aks")
    cluster = Found(kind="resource", id="cluster", name="demo", token=service.cluster_type, cluster_id=owner)
    disk = Found(kind="volume", id="disk", name="pvc", parent="cluster", external=True)
    run.world.ids["cluster"] = "cluster"
    monkeypatch.setattr(managed, "ask", lambda *_: Seen(cluster=SeenCluster(version="1.36"), resources=(cluster, disk)))
    monkeypatch.setattr(managed, "EngineStack", lambda engine, name, **_: run.stacks(engine, name))
    record = Record(cluster="demo", cluster_id="ours", managed={"version": "1.36"})
    at_service = managed.EngineService(
        service=service,
        cloud=run.cloud,
        spec=run.spec,
        engine=lambda: run.engine,
        stop=run.stop,
        access=list,
        record=lambda: record,
    )
    if owner == "theirs":
        assert at_service.survey() == Seen(namesakes=(cluster,))
        assert at_service.leftovers() == []
        return
    with pytest.raises(MachinesError) as caught:
        at_service.destroy(())
    assert caught.value.code == "down/would-take-along"
    assert run.stacks.order == []
