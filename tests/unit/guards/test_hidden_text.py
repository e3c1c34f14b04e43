"""What a mask covers is neither approved unseen, nor overwritten, nor repeated in errors."""

import base64

import pytest

from sloth.cli.kube.command import _redact_command_line
from sloth.errors import UsageError
from sloth.fleet.changes.draft import Step
from sloth.fleet.changes.list_changed_fields import list_field_changes
from sloth.fleet.plans.masked_text_guard import check_hidden_text
from sloth.kube import Client
from sloth.kube.applying.plan_types import build_inventory_entry
from sloth.kube.faults import build_error_from_status
from sloth.kube.server_warnings import parse_warnings
from sloth.testing.kube import FakeKube

COVERS = (
    "sloth/fleet/plans/masked_text_guard.py",
    "sloth/fleet/changes",
    "sloth/kube/refuse_masked_writes.py",
    "sloth/kube/server_warnings.py",
    "sloth/kube/faults.py",
)


def plan(before, after):
    old, new = ({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec} for spec in (before, after))
    if before is None:
        return [Step("create", build_inventory_entry(new, new), None, new)]
    return [Step("change", build_inventory_entry(new, new), old, new, list_field_changes(old, new, live=old, manager="sloth"))]


@pytest.mark.parametrize("before", [None, {}, {"args": ["serve"]}])
@pytest.mark.parametrize(
    "script",
    [
        'TOKEN="x$(touch unseen)"',
        "PASSWORD=x touch unseen",
        "serve --token `touch unseen`",
        "# -----BEGIN PRIVATE KEY-----\ntouch unseen",
        f"echo {base64.b64encode(b'password=x; touch unseen').decode()} | base64 -d | sh",
    ],
)
def test_a_model_cannot_propose_a_masked_command(before, script):
    with pytest.raises(UsageError, match="could not review"):
        check_hidden_text(plan(before, {"args": ["sh", "-c", script]}))


def test_a_new_masked_word_is_a_risk_and_old_text_is_none():
    old = {"args": ["--password=two words"]}
    assert check_hidden_text(plan(old, {"args": [*old["args"], "--verbose"]})) == []
    assert "spec.args" in check_hidden_text(plan(old, {"args": ["--password=example"]}))[0]


def test_a_patch_is_compared_with_the_text_that_it_replaces():
    with FakeKube() as kube, Client(kube.connection) as client:
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app"}, "data": {"a": "use hunter22 now"}})
        with pytest.raises(UsageError, match="placeholder"):
            client.patch("configmaps", "app", {"data": {"a": "use *** now"}})


def test_messages_and_notes_repeat_no_credential():
    said = "denied: postgres://app:hunter22@db"
    assert build_error_from_status({"message": said}, 400, "create pods").detail == "denied: postgres://app:***@db"
    assert parse_warnings(f'299 - "{said}"') == ["denied: postgres://app:***@db"]
    words = ["set", "env", "DB_PASSWORD=hunter22", "--token", "hunter22", "--docker-password=hunter22"]
    assert "hunter22" not in _redact_command_line(words)
