"""A mirror for an upgrade has every version of etcd on the route, from servers in upstream's forms."""

import json

import pytest

from sloth.artifacts.lock_file import read_lock
from sloth.config.load import load
from sloth.etcd.upgrade_path_rules import get_delivered_etcd_version
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import NodeRecord, Record
from sloth.operations.mirror import actions
from sloth.operations.upgrade.etcd_plan import plan_etcd
from sloth.runtime.fetch_node_artifacts import prepare_delivery, with_default_addons
from sloth.state.record_json import dump_record, parse_record
from tests.unit.upgrade.etcd_world import KUBEADM, NEW, OLD, EtcdWorld

COVERS = ("sloth/operations/mirror/actions.py", "sloth/operations/upgrade/etcd_plan.py")


@pytest.mark.usefixtures("internet")
def test_a_cluster_of_an_earlier_sloth_gets_its_route_from_the_mirror_and_no_pin_moves(tmp_path, monkeypatch):
    path, lock, mirror = tmp_path / "sloth.yaml", tmp_path / "sloth.lock", tmp_path / "mirror"

    def work_at(site, **artifacts):
        pools = [{"name": "control", "role": "control-plane", "count": 1}]
        spec = {"pools": pools, "kubernetes": {"version": NEW[1:]}, "artifacts": artifacts}
        path.write_text(json.dumps({"metadata": {"name": "shop"}, "spec": spec}))
        monkeypatch.setenv("SLOTH_CACHE_DIR", str(tmp_path / site))

    record = parse_record(
        dump_record(Record(cluster="shop", schema=1, kubernetes_version=OLD, nodes={"control-1": NodeRecord(joined=True)}))
    )
    monkeypatch.setattr(actions, "peek_record", lambda *_: record)
    work_at("online", source="upstream")
    actions.create_mirror(Options(files=(path,)), from_source=False, directory=mirror)
    pins = lock.read_text()
    stop, final = plan_etcd(KUBEADM, EtcdWorld("3.6.8").inspected()).route
    assert read_lock(lock).components(NEW)["etcd"] == f"{final}-0"

    work_at("offline", source="mirror", mirror=str(mirror))
    loaded = with_default_addons(load([path]), None)
    for etcd in (stop, final):
        delivery = prepare_delivery(loaded, NEW, lambda event: None, fetching=True, beside=(OLD, NEW), record=record, etcd=etcd)
        assert get_delivered_etcd_version(delivery) == etcd
        assert lock.read_text() == pins
