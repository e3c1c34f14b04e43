"""What keeps `down` and `addons remove` from deleting Crossplane, in a real API server with a provider's definition."""

import pytest

from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.kube import ApiError, Client
from sloth.phases.addons.crossplane_removal_guard import list_managed_resources
from tests.kube.addons.test_bundled import definition

GROUP = {"apiVersion": "azure.m.upbound.io/v1beta1", "kind": "ResourceGroup"}
POLICIES = {
    "made": ["*"],
    "also": ["Observe", "Create", "Delete"],
    "seen": ["Observe"],
    "left": ["Observe", "Create"],
    "paused": [],
}
LISTED = [f"resourcegroups.azure.m.upbound.io default/{name}" for name in ("also", "made", "paused")]


@pytest.fixture(scope="module")
def client(judge):
    judge.definition(GROUP)
    for name, policies in POLICIES.items():
        spec = {"managementPolicies": policies, "forProvider": {"location": "westeurope"}}
        judge.client.create({**GROUP, "metadata": {"name": name}, "spec": spec})
    assert list_managed_resources(judge.client) == []  # no Crossplane yet
    judge.client.create(definition("pkg.crossplane.io", "v1", "Provider", namespaced=False))
    with Client(judge.client.connection) as fresh:
        yield fresh


def test_resources_count_unless_they_are_observed_or_orphaned(client):
    assert list_managed_resources(client) == LISTED


def test_only_the_addon_that_runs_crossplane_is_held(client):
    labels = {LABEL: "my-chart", "app.kubernetes.io/part-of": "crossplane"}  # the chart's `crossplane.labels`
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "crossplane"}]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    client.create({"metadata": {"name": "crossplane", "labels": labels}, "spec": spec}, kind="deployments")
    assert (list_managed_resources(client, "my-chart"), list_managed_resources(client, "cert-manager")) == (LISTED, [])


def test_a_kind_that_cannot_be_listed_counts(client, monkeypatch):
    def fail(*_):
        raise ApiError("kube/server-error", "conversion webhook failed", hint="", status=500, reason="InternalError")

    monkeypatch.setattr(Client, "each", fail)
    assert "resourcegroups.azure.m.upbound.io cannot be listed: conversion webhook failed" in list_managed_resources(client)
