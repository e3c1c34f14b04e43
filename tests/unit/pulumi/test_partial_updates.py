"""The second update of a resource that the engine's plugin updates only in part."""

from unittest.mock import Mock

import pytest

from sloth.errors import MachinesError
from sloth.model.cloud_drift import DriftRules
from sloth.pulumi.apply_stack import _finish_updates
from sloth.pulumi.translate_progress_events import Change, Report

FIREWALL = "gcp:compute/firewall:Firewall"


def report(action, token=FIREWALL):
    return Report(changes={"urn": Change(token=token, name="ssh", action=action)})


def task_with(rest):
    task = Mock(gone=frozenset(), plan=Mock(servers=()), cloud=Mock(fluid=frozenset(), wipes={}))
    task.cloud.drift_rules.return_value = DriftRules(updated_partly=frozenset({FIREWALL}))
    task.stack.preview.return_value = task.stack.up.return_value = rest
    return task


@pytest.mark.parametrize(
    ("done", "rest", "operations"),
    [
        (report("update"), report("update"), ["preview", "up"]),
        (report("update"), Report(), ["preview"]),
        (report("create"), report("update"), []),
        (report("update", "gcp:compute/disk:Disk"), report("update"), []),
    ],
)
def test_only_an_incomplete_update_is_repeated(done, rest, operations):
    task = task_with(rest)
    _finish_updates(task, Mock(), done)
    assert [call[0] for call in task.stack.method_calls] == operations


def test_the_second_update_replaces_nothing():
    task = task_with(report("replace"))
    with pytest.raises(MachinesError) as refusal:
        _finish_updates(task, Mock(), report("update"))
    assert refusal.value.code == "cloud/would-replace"
    task.stack.up.assert_not_called()
