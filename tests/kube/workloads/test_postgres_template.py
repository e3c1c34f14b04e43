"""A real API server judges the objects of the template `postgres`, its Secret, and the guard of its major version."""

import pytest

from sloth.addon_manager.apply_set import plan_apply_set
from sloth.applications.postgres import KEYS, create_password, lacks_password, render_database
from sloth.errors import KubernetesError
from tests.kube.workloads.conftest import eventually

pytestmark = pytest.mark.kube


def test_restricted_namespace_admits_the_pod(real_client, real_space):
    real_client.patch("namespaces", real_space, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    for item in render_database("db", real_space, {"class": "fast"}, {"team": "shop"}):
        real_client.create(item)
    eventually(lambda: real_client.list("pods", real_space, labels="team=shop"))


def test_password_is_created_once_and_no_other_secret_is_taken(real_client, real_space):
    assert lacks_password("db", real_space, real_client)
    create_password("db", real_space, real_client, {})
    first = real_client.get("secrets", "db", real_space)
    create_password("db", real_space, real_client, {})
    assert real_client.get("secrets", "db", real_space) == first and set(first["data"]) == set(KEYS)
    real_client.create({"metadata": {"name": "theirs"}}, real_space, kind="secrets")
    with pytest.raises(KubernetesError, match="exists already"):
        create_password("theirs", real_space, real_client, {})


def test_kept_claim_refuses_only_another_major(real_client, real_space):
    def plan(values):
        return plan_apply_set(real_space, "v1.0.0", render_database("db", real_space, values, {}), real_client, print, seal=None)

    real_client.create(render_database("db", real_space, {"version": 17}, {})[0])
    for values in ({"version": "17.7"}, {"image": "pgvector/pgvector:0.8.1-pg17"}, {"version": 17, "image": "own:18"}):
        assert plan(values).changes
    for values in ({}, {"version": 16}, {"version": 17, "image": "postgres:18.1"}):
        with pytest.raises(KubernetesError, match="has data of PostgreSQL 17") as refusal:
            plan(values)
        assert refusal.value.code == "addons/postgres-major"
