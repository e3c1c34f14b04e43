"""What releases store since a13c5b60: the state's replica on nodes, unfinished changes, pointers, and maintenance runs."""

import json

import pytest

from sloth.model.maintenance_state import parse_newest_state
from sloth.runtime.state_sync.replica_format import unpack_replica
from sloth.state.moved_state_pointer import read_pointer
from tests.compat.conftest import RELEASES
from tests.compat.test_further_fields import open_record  # noqa: F401
from tests.compat.test_stored import within
from tests.unit.commands.toy_state import folder_of

COVERS = (
    "sloth/runtime/state_sync/replica_format.py",
    "sloth/model/pending_change.py",
    "sloth/model/maintenance_state.py",
    "sloth/state/moved_state_pointer.py",
)


@pytest.fixture(params=[folder for folder in RELEASES if (folder / "stored/pointer").exists()], ids=lambda folder: folder.name)
def release(request):
    return request.param


def test_the_replica_on_a_node_has_the_state(free):
    replica = unpack_replica((folder_of(free.host("cp-1")) / "state").read_text().splitlines()[-1], "cp-1").record
    local = free.state.load()
    assert replica.history.ids
    for field in ("cluster_id", "history", "leases", "document", "applied_files"):
        assert getattr(replica, field) == getattr(local, field)
    assert replica.kubeconfig.reveal() == local.kubeconfig.reveal()


def test_a_killed_replacement_keeps_its_goal_and_the_edits_of_the_spec(open_record):  # noqa: F811
    record = open_record("killed-replacement")
    assert record.goal.replace == ("work-1", "work-2")
    assert [list(edit.former) for edit in record.spec_edits] == [["spec.pools[work].count"]]


def test_maintenance_keeps_its_keys_and_stays_halted(release, open_record):  # noqa: F811
    record = open_record("other-fields")
    assert record.round_key.reveal() == "sample-round-key" and record.node("cp-1").round_version in ("0.3.0", "0.4.0")
    text = (release / "stored/round.json").read_text()
    state = parse_newest_state([text])
    assert state.halted_node == "work-1" and within(json.loads(text), json.loads(state.as_json()))


def test_a_pointer_leads_to_the_moved_state(release):
    assert read_pointer((release / "stored/pointer").read_bytes()) == "s3://team/state"
