"""The audit log, and what belongs to one user, in team mode."""

import pytest

from sloth.web.routes import apply_edit_undo, object_details, objects, rollouts
from tests.web.objects import C, config_map, revision, workload
from tests.web.site import code_of, manage, serve

WEB = f"{C}/objects/deploy/web"


@pytest.fixture
def site(kube, tmp_path):
    with serve(manage(tmp_path / "data", test=kube.connection), team=True) as running:
        yield running


@pytest.fixture
def log_in(site, client, namespace):
    """Users who may do everything in the namespace. An auditor may also read all of the audit log."""
    client.namespace = namespace

    def bind(kind, user, rule):
        head = {"apiVersion": "rbac.authorization.k8s.io/v1", "metadata": {"name": f"{namespace}-{user}"}}
        client.create({**head, "kind": kind, "rules": [rule]})
        role, subject = {"kind": kind, "name": head["metadata"]["name"]}, {"kind": "User", "name": f"sloth:{user}"}
        client.create({**head, "kind": f"{kind}Binding", "roleRef": role, "subjects": [subject]})

    def make(user, *, auditor=False):
        bind("Role", user, {"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]})
        if auditor:
            bind("ClusterRole", user, {"apiGroups": ["sloth.dev"], "resources": ["audit"], "verbs": ["list"]})
        http = site.log_in(user)
        http.params = {"namespace": namespace}
        return http

    return make


def test_every_changing_route_writes_the_name_of_the_user(log_in, client):
    http = log_in("alice")
    client.create(revision(client.create(workload()), 1, "web:0"))
    text, last = http.get(f"{WEB}/yaml").text, {}
    merge = {"content": '{"data": {"a": "2"}}', "headers": {"content-type": "application/merge-patch+json"}}
    calls = {
        "create_object": lambda: http.post(f"{C}/objects/cm", json=config_map()),
        "patch_object": lambda: http.patch(f"{C}/objects/cm/app", **merge),
        "delete_object": lambda: http.delete(f"{C}/objects/cm/app"),
        "scale_object": lambda: http.put(f"{WEB}/scale", json={"replicas": 2}),
        "pause_rollout": lambda: http.post(f"{WEB}/rollout/pause"),
        "resume_rollout": lambda: http.post(f"{WEB}/rollout/resume"),
        "restart_rollout": lambda: http.post(f"{WEB}/rollout/restart"),
        "roll_back": lambda: http.post(f"{WEB}/rollout/rollback", params={"to": 1}),
        "apply_manifests": lambda: http.post(f"{C}/apply", json=config_map()),
        "plan_undo": lambda: http.post(f"{C}/changes/{last['change']}/plans"),
        "plan_manifests": lambda: http.post(f"{C}/plans", json={"files": [{"text": str(config_map("b"))}]}),
        "plan_edit": lambda: http.post(
            f"{WEB}/plans", json={"original": text, "edited": text.replace("Always", "Always\n      hostname: a")}
        ),
        "apply_plan": lambda: http.post(f"{C}/plans/{last['digest']}/apply"),
    }
    routes = [route for module in (objects, object_details, rollouts, apply_edit_undo) for route in module.router.routes]
    assert set(calls) == {route.name for route in routes if route.methods != {"GET"}}
    seen = 0
    for name, call in calls.items():
        last = call().raise_for_status().json()
        [entry] = http.get(f"{C}/audit", params={"limit": 1, "dry_runs": True}).json()["items"]
        assert (entry["by"], entry["result"]["ok"], entry["dry_run"]) == ("sloth:alice", True, name.startswith("plan_")), name
        assert entry["seq"] > seen, name
        assert entry["plan"] == (last["digest"] if name.startswith("apply_") else ""), name
        seen = entry["seq"]


def test_log_is_filtered_paged_and_private(log_in, tmp_path):
    alice, bob = log_in("alice"), log_in("bob", auditor=True)
    for http, name in ((alice, "a"), (bob, "b"), (alice, "c"), (alice, "c")):
        http.post(f"{C}/objects/cm", json=config_map(name))

    def read(http, **query):
        page = http.get(f"{C}/audit", params=query).json()
        return "".join(each["name"] for each in page["items"]), page

    names, page = read(alice)
    assert (names, page["own_only"], page["intact"]) == ("cca", True, True)
    assert read(alice, by="sloth:bob")[0] == ""
    assert (read(bob, search="BOB create")[0], read(bob, failed=True)[0], read(bob, since="2999-01-01T00:00:00")[0]) == (
        "b",
        "c",
        "",
    )
    names, page = read(bob, limit=3)
    bob.post(f"{C}/objects/cm", json=config_map("d"))
    assert (names, read(bob, **{"continue": page["continue"]})[0]) == ("ccb", "a")

    file = tmp_path / "data/audit/audit.jsonl"
    file.write_text(file.read_text().replace("sloth:alice", "sloth:carol", 1))
    page = read(bob)[1]
    assert (page["intact"], page["finding"]) == (False, "audit.jsonl, line 1: it is not as it was written")


def test_plans_and_changes_belong_to_their_user(log_in, client, namespace):
    alice, bob = log_in("alice"), log_in("bob")
    digest = alice.post(f"{C}/plans", json={"files": [{"text": str(config_map())}]}).json()["digest"]
    assert code_of(bob.post(f"{C}/plans/{digest}/apply")) == (404, "web/no-plan")
    change = alice.post(f"{C}/plans/{digest}/apply").json()["change"]
    assert bob.get(f"{C}/changes").json()["items"] == []
    assert code_of(bob.post(f"{C}/changes/{change}/plans")) == (404, "web/no-change")
    client.delete("rolebindings", f"{namespace}-alice")
    while alice.get(f"{C}/objects/cm/app").is_success:  # until the authorizer has seen it
        pass
    assert code_of(alice.post(f"{C}/changes/{change}/plans")) == (403, "kube/forbidden")
