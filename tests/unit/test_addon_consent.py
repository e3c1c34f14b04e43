"""The consent that addons need, and what counts as random in a chart."""

from unittest.mock import Mock

import pytest

from sloth.addon_manager.data_loss_consent import Consent
from sloth.addon_manager.data_loss_guard import describe_regenerated_values
from sloth.addon_manager.rendering_diff import find_random_fields
from sloth.cluster import managed_cluster_up_workflow
from sloth.errors import KubernetesError
from sloth.model.addon_plan import AddonLoss
from sloth.model.user_interaction import digest_losses
from tests.unit.phases.orders import cluster

COVERS = (
    "sloth/addon_manager/data_loss_consent.py",
    "sloth/addon_manager/data_loss_guard.py",
    "sloth/addon_manager/rendering_diff.py",
    "sloth/model/addon_plan.py",
    "sloth/cluster/managed_cluster_up_workflow.py",
)


def lose(needs):
    return [AddonLoss(kind="Secret", name="db", text="Secret db loses a key", needs=needs)]


@pytest.mark.parametrize(("needs", "confirm"), [("lose-volumes", None), ("lose-volumes", print), ("yes", None)])
def test_loss_is_refused_without_its_consent(needs, confirm):
    with pytest.raises(KubernetesError) as caught:
        Consent(confirm=confirm).require("shop", lose(needs))
    assert (caught.value.code, "Secret db loses a key" in caught.value.detail) == ("addons/data-loss", True)
    Consent(lose_data=True).require("shop", lose(needs))


@pytest.mark.parametrize(
    ("keys", "volumes", "needs"),
    [(["password"], [], "yes"), (["tls.key"], ["data"], "yes"), (["tls.key", "password"], ["data"], "lose-volumes")],
)
def test_password_beside_a_volume_needs_more_than_yes(keys, volumes, needs):
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}}
    (loss,) = describe_regenerated_values([secret], [("Secret db", key) for key in keys], volumes)
    assert loss.needs == needs


@pytest.mark.parametrize(("needs", "lose_data"), [("lose-volumes", True), ("yes", True), ("yes", False)])
def test_approved_plan_allows_only_its_own_losses(needs, lose_data):
    losses = lose(needs)
    Consent(lose_data=lose_data, confirm=pytest.fail, shown=digest_losses([losses[0].text])).require("shop", losses)
    with pytest.raises(KubernetesError):
        Consent(lose_data=lose_data, confirm=print, shown=[]).require("shop", losses)


def test_consent_for_nodes_of_a_managed_cluster_is_none_for_addons(monkeypatch):
    monkeypatch.setattr(managed_cluster_up_workflow, "list_managed_up_phases", Mock())
    context = Mock(cluster=lambda: cluster("cp-1"), run=lambda _, start: Consent.of(start).require("shop", lose("yes")))
    context.options.command = ("up", "--yes")
    with pytest.raises(KubernetesError):
        managed_cluster_up_workflow.run_managed_up(
            context, (), managed_cluster_up_workflow.Consent(yes=True, allows_data_loss=True)
        )


def test_loss_is_asked_about_and_named_once():
    asked, said = [], []
    consent = Consent(confirm=asked.append)
    for _ in range(2):
        consent.announce("shop", lose("yes"), said.append)
    assert (len(asked), said) == (1, ["shop: Secret db loses a key"])


@pytest.mark.parametrize(
    ("one", "other", "paths"),
    [
        ("a=1,b=2", "b=2,a=1", []),
        (["a", "b"], ["b", "a"], []),
        ([{"name": "a", "value": "x"}, {"name": "b"}], [{"name": "b"}, {"name": "a", "value": "y"}], [("spec", "[a]", "value")]),
        ("ab", "ba", [("spec",)]),
    ],
)
def test_order_is_not_random(one, other, paths):
    first, second = ([{"kind": "Thing", "metadata": {"name": "a"}, "spec": spec}] for spec in (one, other))
    assert find_random_fields(first, second).get(("Thing", "", "a"), []) == paths
