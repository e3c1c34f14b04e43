"""A plan from another address than the last `up` says why the nodes do not answer."""

import pytest

from sloth.cluster.up_and_plan_requirements import PLAN
from sloth.config.load import load_recorded_spec
from sloth.errors import ConnectError
from sloth.model.common_command_options import Options
from sloth.model.saved_cluster_state import Record
from sloth.runtime.load_spec_and_state import state_of
from sloth.runtime.run_context import run_context


@pytest.mark.parametrize(
    ("node", "admitted", "named"),
    [
        ("a-1", "auto", "the address from which `sloth up` ran last"),
        ("a-1", "198.51.100.7/32", "198.51.100.7/32"),
        ("a-1", "0.0.0.0/0", ""),
        ("own-host", "auto", ""),
    ],
)
def test_unreachable_node_at_cloud_names_admitted_sources(tmp_path, monkeypatch, node, admitted, named):
    monkeypatch.setattr("sloth.runtime.run_context.prepare_deliveries", lambda *_: {})
    spec = {"pools": [{"name": "a", "role": "control-plane"}], "access": {"ssh": [admitted]}}
    loaded, options = load_recorded_spec({"metadata": {"name": "demo"}, "spec": spec}), Options(state_dir=tmp_path)
    state = state_of(options, "demo")
    state.lock("up")
    state.save(Record(cluster="demo", document=loaded.raw).with_placements("hcloud", {"a-1": {"size": "cx23"}}))
    state.unlock()
    with pytest.raises(ConnectError) as caught, run_context(options, loaded, PLAN, rehearse=True):
        raise ConnectError("connect/unreachable", "no answer", where=node, hint="check the machine")
    assert named in caught.value.detail
    assert ("spec.access.ssh" in caught.value.hint) is bool(named)
