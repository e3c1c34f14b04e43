"""Before an existing host's node goes, a note says what goes with it, also with --yes."""

from dataclasses import replace

import pytest

from sloth.cluster import describe_host_data_loss
from sloth.cluster.create_or_update_cluster import bring_up
from sloth.cluster.delete_cluster import take_down
from sloth.operations.nodes.action_add_remove import remove_nodes
from tests.unit.commands import restore_flow

COVERS = ("sloth/cluster/describe_host_data_loss.py",)

ACTIONS = {
    "down": lambda options: take_down(options, yes=True),
    "replace": lambda options: bring_up(options, yes=True, to_replace=["work-1"]),
    "remove": lambda options: remove_nodes(options, ["work-1"], yes=True),
}


@pytest.mark.parametrize("action", ACTIONS)
def test_the_note_comes_once_while_the_node_is_still_there(tmp_path, monkeypatch, capsys, action):
    world = restore_flow.standing(tmp_path, monkeypatch)
    describe = describe_host_data_loss.describe_node_data
    assert describe(world.state.load(), ["work-1"]) == ""

    def describe_as_host(record, names):
        leases = tuple(replace(lease, ordinal=0) if lease.name == "work-1" else lease for lease in record.leases)
        return describe(replace(record, leases=leases), names) if "work-1" in world.living() else ""

    monkeypatch.setattr(describe_host_data_loss, "describe_node_data", describe_as_host)
    ACTIONS[action](world.options)
    assert capsys.readouterr().err.count("\n  On work-1, the data") == 1  # a warning would begin with its mark
