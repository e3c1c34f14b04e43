"""The overview of a tenant, and its commands, on a real API server."""

import shlex
from types import SimpleNamespace

from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.kube import AsyncClient
from sloth.model.common_command_options import Options
from sloth.runtime.list_and_connect_clusters import Fleet
from tests.web import objects
from tests.web.overview import await_overview, put, subjects
from tests.web.site import code_of, manage, serve

C = "/clusters/test"
RBAC = "rbac.authorization.k8s.io"


def create_risks(client, namespace):
    """A Deployment with one replica behind a Service, a budget that blocks its eviction, and a warning."""
    labels, meta = {"app": "web"}, {"name": "web", "namespace": namespace}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web:1"}]}}
    selector, one = {"matchLabels": labels}, {"replicas": 1, "readyReplicas": 1, "availableReplicas": 1, "updatedReplicas": 1}
    complete = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
    one |= {"observedGeneration": 1, "conditions": [{"type": "Available", "status": "True"}, complete]}
    budget = {"expectedPods": 1, "currentHealthy": 1, "desiredHealthy": 1, "disruptionsAllowed": 0}
    about = {"apiVersion": "apps/v1", "kind": "Deployment", **meta}
    for api, kind, fields in (
        ("apps/v1", "Deployment", {"spec": {"selector": selector, "template": template}, "status": one}),
        ("v1", "Service", {"spec": {"selector": labels, "ports": [{"port": 80}]}}),
        ("policy/v1", "PodDisruptionBudget", {"spec": {"selector": selector, "minAvailable": 1}, "status": budget}),
        ("v1", "Event", {"involvedObject": about, "type": "Warning", "reason": "Odd", "message": "it is odd"}),
    ):
        put(client, {"apiVersion": api, "kind": kind, "metadata": meta, **fields})


def test_tenant_sees_their_namespace_and_nothing_of_others(kube, client, namespace, tmp_path, hurry):
    create_risks(client, namespace)
    role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "system:aggregate-to-view"}
    binding = {"roleRef": role, "subjects": [{"apiGroup": RBAC, "kind": "User", "name": f"sloth:{namespace}"}]}
    client.create({"apiVersion": f"{RBAC}/v1", "kind": "RoleBinding", "metadata": {"name": "view"}, **binding}, namespace)
    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        tenant, stranger = site.log_in(namespace), site.log_in("stranger")
        overview = await_overview(tenant, C, lambda found: found["risks"], namespace=namespace)
        assert (overview["sentence"], overview["unread"]) == (f"Namespace {namespace} is healthy.", ["nodes"])
        assert subjects(overview["risks"]) == [("budget", f"{namespace}/web")]
        changes = tenant.get(f"{C}/timeline", params={"namespace": namespace}).json()["items"]
        assert {each["about"]["namespace"] for each in changes} == {namespace}
        (event,) = [each for each in changes if each["about"]["kind"] != "services"]  # the API server can warn of a new address
        assert (event["summary"], event["about"]["kind"]) == ("it is odd", "deployments.apps")
        assert tenant.get(f"{C}/usage", params={"namespace": namespace}).json()["source"] == "requests"
        assert code_of(tenant.get(f"{C}/nodes")) == (403, "web/forbidden")

        other = await_overview(stranger, C, namespace=namespace)
        assert (other["sentence"], other["risks"]) == (f"You may not list the pods of namespace {namespace}.", [])
        assert stranger.get(f"{C}/timeline", params={"namespace": namespace}).json()["items"] == []


def test_watched_lists_end_with_the_right_to_them(kube, client, namespace, tmp_path, hurry, monkeypatch):
    monkeypatch.setattr("sloth.web.short_watches.WATCH_SECONDS", 2)
    binding = {"roleRef": {"kind": "ClusterRole", "name": "system:aggregate-to-view"}, "metadata": {"name": "view"}}
    binding["subjects"] = [{"kind": "User", "name": "sloth:viewer"}]
    client.create({"apiVersion": f"{RBAC}/v1", "kind": "RoleBinding", **binding}, namespace)

    def await_total(http, total):
        return await_overview(http, C, lambda found: (found["applications"] or {}).get("total") == total, namespace=namespace)

    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        viewer = site.log_in("viewer")
        await_total(viewer, 0)
        create_risks(client, namespace)
        assert await_total(viewer, 1)["applications"]["unread"] == []
        assert "deployments.apps" in await_total(site.log_in("stranger"), 0)["applications"]["unread"]
        client.delete("rolebindings", "view", namespace)
        assert "deployments.apps" in await_total(viewer, 0)["applications"]["unread"]


def test_commands_of_risks_can_be_typed(site, kube, client, namespace, tmp_path, hurry):
    create_risks(client, namespace)
    Fleet(Options(state_dir=tmp_path)).vault.put("test", kube.connection)
    environment = {"KUBE_EDITOR": "true", "SLOTH_DATA_DIR": str(tmp_path)}
    for risk in await_overview(site.http, C, namespace=namespace)["risks"]:
        done = CliRunner().invoke(app, shlex.split(risk["command"])[1:], env=environment)
        assert done.exit_code == 0, done.output
    assert subjects(await_overview(site.http, C, namespace=namespace)["risks"]) == [("budget", f"{namespace}/web")]


def test_findings_quote_only_what_each_member_may_read(kube, client, namespace, tmp_path, hurry, monkeypatch):
    async def read_log(self, name, place, **options):
        """This server has no kubelet. Its RBAC still decides: it answers 403, or else an empty log."""
        async for line in real_logs(self, name, place, **options):
            yield line
        yield SimpleNamespace(text="fatal: order 4711 is corrupt")

    real_logs = AsyncClient.logs
    monkeypatch.setattr(AsyncClient, "logs", read_log)
    monkeypatch.setattr("sloth.web.overview.data_sources.SURVEY_AGE", 3600)
    objects.set_status(client, client.create(objects.pod(), namespace), objects.CRASHING)
    members = {"with-logs": ["pods", "pods/log"], "without": ["pods"]}
    for name, resources in members.items():
        head = {"apiVersion": f"{RBAC}/v1", "metadata": {"name": name, "namespace": namespace}}
        binding = {"roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "User", "name": f"sloth:{name}"}]}
        client.create({**head, "kind": "Role", "rules": [{"apiGroups": [""], "resources": resources, "verbs": ["get", "list"]}]})
        client.create({**head, "kind": "RoleBinding", **binding})
    with serve(manage(tmp_path, test=kube.connection), team=True) as site:
        for name in members:
            member = site.log_in(name)
            [problem] = await_overview(member, C, lambda found: found["problems"], namespace=namespace)["problems"]
            [cause] = member.get(f"{C}/objects/pods/web-0/summary", params={"namespace": namespace}).json()["causes"]
            assert ["order 4711" in str(shown) for shown in (problem, cause)] == [name == "with-logs"] * 2
