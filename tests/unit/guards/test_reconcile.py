"""What destroys data waits for an approval, and a bad manifest stops the spec of its commit."""

from contextlib import nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from sloth.errors import ConnectError
from sloth.kube import ApiError
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.parse_manifests import Manifest
from sloth.kube.applying.plan_types import Change
from sloth.kube.faults import UnknownKindError
from sloth.kube.losses import Loss
from sloth.model.addon_plan import AddonLoss, AddonPlan
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import Volume
from sloth.model.plan import MachineChange
from sloth.model.up_plan import ManagedPlan, UpPlan
from sloth.operations.reconcile import actions, manifest_checks
from sloth.operations.reconcile.preview import ObjectPreview, list_spec_risks
from tests.unit.guards.refusal import refused

COVERS = ("sloth/operations/reconcile",)

LOST = {"kind": "Secret", "namespace": "shop", "name": "db", "text": "Secret shop/db loses the key a"}


def machine(action):
    return {"machines": [MachineChange(node="work-1", action=action, kind="server", name="m", provider="fake")]}


def addon(needs):
    return {"addons": [AddonPlan(name="db", version="1", losses=(AddonLoss(**LOST, needs=needs),))]}


@pytest.mark.parametrize("needs_consent", [True, False])
def test_every_loss_is_named_and_waits_if_it_needs_consent(needs_consent):
    loss = Loss(code="secret", **LOST, needs_consent=needs_consent)
    preview = ObjectPreview(change=Change("change", Entry("", "v1", "Secret", "shop", "db"), losses=(loss,)))
    assert bool(preview.risks) is needs_consent
    assert loss.text in "".join([*preview.lines, *preview.risks])


@pytest.mark.parametrize(
    ("fields", "waits"),
    [
        ({"remove": ["work-1"]}, True),
        ({"volumes": [Volume(name="data", nodes=("work-1",))]}, True),
        ({"managed": ManagedPlan(losses=["a pool goes"])}, True),
        *((machine(action), action in ("delete", "replace")) for action in ("delete", "replace", "create", "start")),
        *((addon(needs), bool(needs)) for needs in ("lose-volumes", "yes", "")),
    ],
)
def test_spec_waits_if_it_destroys_something(fields, waits):
    assert bool(list_spec_risks(UpPlan(cluster="shop", **fields))) is waits


@pytest.mark.parametrize(
    ("error", "fields", "stops"),
    [
        (ApiError("kube/invalid", "replicas", hint="", status=422), addon(""), True),
        (UnknownKindError("apps/v1/Deploymnt"), addon(""), True),
        (ApiError("kube/not-found", "namespace", hint="", status=404), {}, True),
        (ApiError("kube/not-found", "namespace", hint="", status=404), addon(""), False),
        (ConnectError("kube/unreachable", "down", hint=""), {}, False),
    ],
)
def test_manifest_stops_the_spec_unless_that_may_be_its_fix(monkeypatch, error, fields, stops):
    compare = Mock(side_effect=error)
    monkeypatch.setattr(manifest_checks, "compare_commit_with_cluster", compare)
    monkeypatch.setattr(manifest_checks, "replace", lambda _, **values: SimpleNamespace(**values))
    custom = Manifest({"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}}, "db.yaml")
    with refused(error.code) if stops else nullcontext():
        manifest_checks.precheck_manifests(
            SimpleNamespace(manifests=[custom]), Mock(resources=list), UpPlan(cluster="shop", **fields)
        )
    assert compare.call_args.args[0].manifests == ([] if fields else [custom])


@pytest.mark.parametrize("losses", [[], ["a pool goes"]])
def test_spec_gets_the_consent_of_its_plan_and_a_failure_says_that_it_has_begun(monkeypatch, losses):
    def change_nodes(context, _request, consent):
        assert (consent.yes, consent.allows_data_loss, context.options.shown_losses) == (bool(losses), False, frozenset())
        raise ConnectError("kube/unreachable", "down", hint="")

    monkeypatch.setattr(
        actions, "open_change_context", lambda options, *_: nullcontext(Mock(options=options, record=Mock(revision=1)))
    )
    monkeypatch.setattr(actions, "change_nodes", change_nodes)
    monkeypatch.setattr(actions, "_record_commit", Mock())
    monkeypatch.setattr(actions, "_open_audit_entry", lambda *_: nullcontext())
    rehearsed = Mock(revision=1, plan=UpPlan(cluster="shop", managed=ManagedPlan(losses=losses)))
    with pytest.raises(ConnectError) as caught:
        actions._apply_spec(Mock(options=Options()), Mock(rehearsed=rehearsed), "")
    assert "applied in part" in caught.value.detail
