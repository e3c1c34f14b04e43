"""Addons in `sloth health`: by their workloads, as a control-plane node lists them."""

from dataclasses import replace

import pytest

from sloth.health.addons import check_addons
from sloth.health.rule_input_types import ADDONS
from sloth.model.addon_settings import IgnoreRule
from sloth.model.spec import AddonSpec
from tests.unit.health.views import healthy_view, told_by_all

COVERS = ("sloth/model/addon_settings.py",)


def found(said, installed=("metrics-server",)):
    view = replace(healthy_view(), addons=dict.fromkeys(installed, "v1"))
    return [(each.severity.word, each.subject, each.summary) for each in check_addons(told_by_all(view, ADDONS, said))]


def line(wanted, ready, kind="Deployment", addon="metrics-server"):
    return f"{addon}\t{kind}\tkube-system\t{addon}\t{wanted}\t{ready}\n"


@pytest.mark.parametrize(
    ("said", "severity", "words"),
    [
        (line(2, 2), "healthy", "v1 is ready"),
        (line(2, 1), "warning", "1 of 2 pods"),
        (line(1, ""), "critical", "0 of 1 pods of Deployment metrics-server"),
        (line(1, 1, addon="other"), "critical", "do not exist"),
        (line(0, ""), "warning", "Deployment metrics-server was scaled to 0"),
        (line(0, "\t{}\t"), "healthy", "is ready"),  # as applied
        (line(0, "\t\tshop"), "healthy", "is ready"),  # by a backup
        (line(0, 0, kind="DaemonSet"), "healthy", "is ready"),
        ("end", "critical", "do not exist"),
        (None, "unknown", "could list"),
    ],
)
def test_what_is_said_of_an_addon(said, severity, words):
    [(word, subject, summary)] = found(said)
    assert (word, subject) == (severity, "metrics-server")
    assert words in summary


def test_some_have_no_pods():
    view = replace(healthy_view(), addons={"shop": "v1"}, without_pods=frozenset({"shop"}))
    assert [each.severity.word for each in check_addons(told_by_all(view, ADDONS, "end"))] == ["healthy"]


def test_application_before_its_first_pods_is_not_healthy():
    view, entry = healthy_view(), AddonSpec(name="shop", use="app")
    view = replace(view, spec=replace(view.spec, addons=(entry,)), record=replace(view.record, addons={"shop": "v1"}))
    view = replace(view, addons={"shop": "v1"}, without_pods=frozenset({"shop"}))
    assert [each.code for each in check_addons(told_by_all(view, ADDONS, "end"))] == ["addon-missing"]


@pytest.mark.parametrize(("values", "code"), [({}, "addon-scaled-down"), ({"replicas": 0}, "ok")])
def test_application_that_a_killed_deploy_has_stopped_is_not_healthy(values, code):
    view, entry = healthy_view(), AddonSpec(name="shop", use="app", values=values)
    view = replace(view, spec=replace(view.spec, addons=(entry,)), addons={"shop": "v1"})
    listed = "shop\tDeployment\tshop\tshop\t0\t\t{}\t\nend"
    assert [each.code for each in check_addons(told_by_all(view, ADDONS, listed))] == [code]


def test_ignored_replicas_may_be_zero():
    view = replace(healthy_view(), addons={"metrics-server": "v1"})
    addon = AddonSpec(name="metrics-server", ignore=(IgnoreRule(kind="Deployment", fields=("spec.replicas",)),))
    view = replace(view, spec=replace(view.spec, addons=(addon,)))
    assert [each.code for each in check_addons(told_by_all(view, ADDONS, line(0, 0)))] == ["ok"]


def test_without_addons_nothing_is_said():
    assert found("end", ()) == []
