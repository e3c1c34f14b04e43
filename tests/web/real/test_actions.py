"""The plans of buttons, on a real API server."""

import pytest

from sloth.kube.workloads.build_job_and_debug_container import RESTRICTED
from tests.web.real.test_tables import create
from tests.web.real.world import bind
from tests.web.site import code_of, manage, serve

ACTIONS = "/clusters/test/actions"
POD = {"containers": [{"name": "app", "image": "app:1"}]}
WORKLOAD = {"selector": {"matchLabels": {"app": "web"}}, "template": {"metadata": {"labels": {"app": "web"}}, "spec": POD}}


class Buttons:
    def __init__(self, http, namespace):
        self.http, self.namespace = http, namespace

    def ask(self, action, kind, *names, **values):
        body = {"action": action, "kind": kind, "objects": [{"name": name} for name in names], **values}
        return self.http.post(ACTIONS, params={"namespace": self.namespace}, json=body)

    def approve(self, answer):
        assert answer.is_success, answer.text
        return self.http.post(f"{ACTIONS}/{answer.json()['plan']['digest']}/approve")

    def press(self, *words, **values):
        answer = self.ask(*words, **values)
        approved = self.approve(answer)
        assert approved.is_success, approved.text
        return answer.json()


@pytest.fixture
def buttons(site, namespace):
    return Buttons(site.http, namespace)


def test_many_pods_go_by_one_plan_once(buttons, client, namespace):
    names = [f"web-{number}" for number in range(60)]
    for name in (*names, "other"):
        create(client, "pods", name, namespace, spec=POD)
    planned = buttons.ask("delete", "pods", *names, "web-0", "gone")
    assert planned.json()["plan"]["lines"] == [f"Pod {namespace}/{name}: delete" for name in names]
    assert planned.json()["plan"]["cluster"] == "test"
    assert len(client.list("pods", namespace)) == 61
    assert buttons.http.get("/clusters/test/proposals").json()["items"] == []
    buttons.approve(planned).raise_for_status()
    assert [pod["metadata"]["name"] for pod in client.list("pods", namespace)] == ["other"]
    assert code_of(buttons.approve(planned)) == (404, "assistant/no-plan")


def test_object_that_was_created_again_is_not_deleted(buttons, client, namespace):
    old = create(client, "cm", "one", namespace)
    create(client, "cm", "two", namespace)
    planned = buttons.ask("delete", "cm", "two", "one")
    client.delete("cm", "one", namespace)
    create(client, "cm", "one", namespace)
    assert code_of(buttons.approve(planned)) == (409, "assistant/stale-plan")
    assert code_of(buttons.ask("delete", "cm", objects=[{"name": "one", "uid": old["metadata"]["uid"]}]))[1] == "kube/plan-stale"
    assert len(client.list("cm", namespace)) == 2


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (("scale", "deploy", "web"), "assistant/bad-change"),  # no count must not mean zero
        (("restart", "secrets", "web"), "assistant/bad-change"),
        (("force-delete", "namespaces", "web"), "assistant/bad-change"),
        (("nodes-drain", "pods", "web"), "assistant/bad-change"),
        (("nodes-remove", "nodes", "web"), "web/invalid-request"),
        (("nodes-reboot", "nodes", "web"), "assistant/no-record"),
        (("delete", "pods", ".."), "web/invalid-request"),
        (("delete", "pods", ""), "web/invalid-request"),
        (("delete", "pods"), "web/invalid-request"),
    ],
)
def test_bad_request_gets_no_plan(buttons, words, code):
    assert code_of(buttons.ask(*words))[1] == code


def test_restart_and_scale_of_many_can_be_undone(buttons, client, namespace):
    for name in "ab":
        create(client, "deploy", name, namespace, spec=WORKLOAD)
    buttons.press("restart", "deploy", "a", "b")
    assert "all its pods stop" in buttons.press("scale", "deploy", "a", "b", replicas=0)["plan"]["risks"][0]
    specs = [each["spec"] for each in client.list("deploy", namespace)]
    assert [(spec["replicas"], len(spec["template"]["metadata"]["annotations"])) for spec in specs] == [(0, 1)] * 2
    undo = buttons.http.post("/clusters/test/ask", json={"text": "undo"}).json()["plans"][0]
    buttons.http.post(f"/clusters/test/proposals/{undo['digest']}/approve").raise_for_status()
    assert [each["spec"]["replicas"] for each in client.list("deploy", namespace)] == [1, 1]


def test_cronjob_with_the_longest_name_is_run_and_suspended(buttons, client, namespace):
    name, job = "n" * 52, {"spec": {"template": {"spec": {**POD, "restartPolicy": "Never"}}}}
    create(client, "cronjobs", name, namespace, spec={"schedule": "0 3 * * *", "jobTemplate": job})
    for action in ("run", "suspend", "run"):
        buttons.press(action, "cronjobs", name)
    assert [each["metadata"]["ownerReferences"][0]["name"] for each in client.list("jobs", namespace)] == [name] * 2
    assert "may start at once" in buttons.press("unsuspend", "cronjobs", name)["plan"]["risks"][0]
    assert client.get("cronjobs", name, namespace)["spec"]["suspend"] is False


@pytest.mark.parametrize(("level", "user"), [("baseline", None), ("restricted", 65534)])
def test_debug_container_fits_pod_security(buttons, client, namespace, level, user):
    client.patch("namespaces", namespace, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": level}}})
    create(client, "pods", "web", namespace, spec={"containers": [{**POD["containers"][0], "securityContext": RESTRICTED}]})
    names = [buttons.press("debug", "pods", "web")["container"] for _ in range(2)]
    added = client.get("pods", "web", namespace)["spec"]["ephemeralContainers"]
    assert [(each["name"], each.get("securityContext", {}).get("runAsUser")) for each in added] == [
        (name, user) for name in names
    ]


def test_pod_of_a_lost_node_goes_only_by_force(buttons, client, namespace):
    create(client, "pods", "stuck", namespace, spec={**POD, "nodeName": "lost"})
    buttons.press("delete", "pods", "stuck")
    planned = buttons.ask("force-delete", "pods", "stuck")
    assert "may keep running" in planned.text
    assert client.list("pods", namespace)
    buttons.approve(planned).raise_for_status()
    assert client.list("pods", namespace) == []


def test_node_of_any_cluster_is_drained_and_uncordoned(buttons, client, namespace):
    node = f"{namespace}.eu-central-1.compute.internal"
    create(client, "nodes", node)
    create(client, "pods", "done", namespace, spec={**POD, "nodeName": node})
    client.patch("pods", "done", {"status": {"phase": "Succeeded"}}, namespace, subresource="status")
    assert code_of(buttons.ask("nodes-drain", "nodes", objects=[{"name": node, "uid": "earlier"}]))[1] == "kube/plan-stale"
    for action, cordoned in (("cordon", True), ("uncordon", None), ("drain", True)):
        buttons.press(f"nodes-{action}", "nodes", node)
        assert client.get("nodes", node)["spec"].get("unschedulable") == cordoned
    assert client.list("pods", namespace) == []
    client.delete("nodes", node)


def test_member_gets_the_buttons_of_their_role_and_only_their_own_plans(kube, client, namespace, tmp_path):
    rules = [
        {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get"]},
        {"apiGroups": ["apps"], "resources": ["deployments/scale"], "verbs": ["patch"]},
    ]
    create(client, "clusterroles", namespace, rules=rules)
    client.create(bind(namespace, "sloth:scalers", namespace))
    create(client, "deploy", "web", namespace, spec=WORKLOAD)
    with serve(manage(tmp_path / "team", test=kube.connection), team=True) as team:
        one, other = (Buttons(team.log_in(name, "scalers"), namespace) for name in ("one", "other"))
        assert one.http.get(f"{ACTIONS}/deploy", params={"namespace": namespace}).json() == {"actions": ["scale"]}
        assert code_of(one.ask("restart", "deploy", "web")) == (403, "kube/forbidden")
        planned = one.ask("scale", "deploy", "web", replicas=3)
        assert code_of(other.approve(planned)) == (404, "assistant/no-plan")
        one.approve(planned).raise_for_status()
    assert client.get("deploy", "web", namespace)["spec"]["replicas"] == 3


def test_read_only_server_offers_only_logs(kube, namespace, tmp_path):
    with serve(manage(tmp_path, test=kube.connection), read_only=True) as site:
        assert site.http.get(f"{ACTIONS}/pods").json() == {"actions": ["logs"]}
        assert code_of(Buttons(site.http, namespace).ask("delete", "pods", "web")) == (403, "web/read-only")
