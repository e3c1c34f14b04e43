"""The pages of the untouched demo agree with each other."""

from tests.web.overview import await_overview

COVERS = ("sloth/demo",)

C = "/clusters/demo"


def test_only_the_recommender_has_a_problem(demo):
    assert [problem["subject"] for problem in await_overview(demo.http, C)["problems"]] == ["shop/recommender"]
    answer = demo.http.post(f"{C}/ask", json={"text": "what is wrong in namespace store"}).json()
    assert answer["data"]["verdict"] == "healthy"


def test_listed_backups_protect_the_cluster(demo):
    health = demo.http.get(f"{C}/health").json()
    assert (health["backup_protected"], health["backup_risk"]) == (True, None)
    assert {backup["state"] for backup in demo.http.get(f"{C}/backups").json()["items"]} == {health["backup_state"]}


def test_application_can_be_scaled(demo):
    press = {"action": "scale", "kind": "deployments.apps", "objects": [{"name": "store", "namespace": "store"}], "replicas": 3}
    plan = demo.http.post(f"{C}/actions", json=press).raise_for_status().json()["plan"]
    demo.http.post(f"{C}/actions/{plan['digest']}/approve").raise_for_status()
    assert demo.http.get(f"{C}/objects/deployments.apps/store?namespace=store").json()["spec"]["replicas"] == 3
