"""Entries of `sloth kube`, followed in a small cluster: a Deployment `web` with the pod `web-0` on the node `work-1`."""

import json
from pathlib import Path

import pytest
import yaml

from sloth.kube import Client
from sloth.testing.kube import Fault
from tests.kube.world import deployment, world
from tests.unit.commands.world import World

COVERS = ("sloth/cli/kube/verbs",)

MAP = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: new}\ndata: {text: hi}\n"
REFUSED = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": "no"}


@pytest.fixture
def there(place, somebody, monkeypatch):
    monkeypatch.setenv("SLOTH_DATA_DIR", str(place / "data"))
    with world(place, monkeypatch) as server, Client(server.connection) as client:
        somebody.server, somebody.client = server, client
        yield somebody


def status(code, reason, **more):
    return Fault(status=code, body=json.dumps({**REFUSED, "code": code, "reason": reason, **more}).encode())


def test_what_is_not_there(there):
    there.fails("sloth kube get pods nope", "kube/not-found")
    there.follow("kube/not-found", KIND="pods")
    there.fails("sloth kube get nopes", "kube/unknown-kind")
    there.follow("kube/unknown-kind")


def test_a_name_that_is_taken(there):
    there.works("sloth kube clusters add office")
    there.fails("sloth kube clusters add office", "kube/cluster-taken")
    there.follow("kube/cluster-taken", more={"sloth kube clusters add": "office --replace"})


def test_a_command_line_that_is_wrong(there):
    there.fails("sloth kube get --nope", "usage/command-line")
    there.follow("usage/command-line")


def test_an_editor_that_fails(there, monkeypatch):
    monkeypatch.setenv("KUBE_EDITOR", "false")
    there.fails("sloth kube edit cm greeting", "kube/edit")
    monkeypatch.setenv("KUBE_EDITOR", "sed -i s/hello/hi/")
    there.follow("kube/edit", more={"sloth kube edit": "cm greeting"})
    assert there.client.get("configmaps", "greeting")["data"] == {"text": "hi"}


def test_what_may_not_be_done(there):
    there.server.faults.append(status(403, "Forbidden"))
    there.fails("sloth kube get secrets", "kube/forbidden")
    there.follow("kube/forbidden", VERB="get", KIND="secrets")


def test_what_the_server_does_not_do(there):
    there.server.faults.append(status(405, "MethodNotAllowed"))
    there.fails("sloth kube create configmap other", "kube/not-possible")
    there.follow("kube/not-possible")


def test_a_set_without_history(there):
    Path("new.yaml").write_text(MAP)
    there.works("sloth kube apply -f new.yaml --set shop")
    there.fails("sloth kube rollback shop --yes", "kube/no-history")
    there.follow("kube/no-history", SET="shop")


def test_a_history_that_is_damaged(there):
    for text in ("one", "two", "three"):
        Path("new.yaml").write_text(MAP.replace("hi", text))
        there.works("sloth kube apply -f new.yaml --set shop")
    there.client.patch("configmaps", "shop.apply-2", {"binaryData": {"objects": "AAAA"}})
    there.fails("sloth kube rollback shop --yes", "kube/history-damaged")
    there.follow("kube/history-damaged", SET="shop", M="1")
    assert there.client.get("configmaps", "new")["data"] == {"text": "one"}


def test_plans(there):
    Path("new.yaml").write_text(MAP)
    there.fails("sloth kube apply new.yaml", "kube/no-plan")
    there.works("sloth kube diff -f new.yaml --out new.plan")
    there.fails("sloth kube apply new.plan --set shop", "kube/plan-options")
    there.follow("kube/plan-options", PLAN="new.plan")
    there.fails("sloth kube apply new.plan", "kube/plan-stale")
    text = Path("new.plan").read_text()
    Path("new.plan").write_text(text.replace('"new"', '"newer"', 1))
    there.fails("sloth kube apply new.plan", "kube/plan-edited")
    for code in ("kube/no-plan", "kube/plan-stale", "kube/plan-edited"):
        [line] = there.told(code)
        there.works(f"{line} {code[5:]}.plan -f new.yaml")
        there.works(f"sloth kube apply {code[5:]}.plan")


def test_a_workload_without_pods(there):
    there.client.create(
        {**deployment(), "metadata": {"name": "idle"}, "spec": {**deployment()["spec"], "selector": {"matchLabels": {"a": "b"}}}}
    )
    there.fails("sloth kube logs deploy/idle", "kube/no-pods")
    there.follow("kube/no-pods")


def test_revisions_and_rollouts(there):
    there.fails("sloth kube rollout undo deploy/web --to-revision 9", "kube/no-revision")
    there.follow("kube/no-revision", NAME="web")
    there.works("sloth kube rollout pause deploy/web")
    there.fails("sloth kube rollout restart deploy/web", "kube/paused")
    there.follow("kube/paused", NAME="web")


def test_a_wait_in_vain(there):
    there.fails("sloth kube wait --for=condition=Nope pod/web-0 --timeout 0", "kube/not-so")
    there.follow("kube/not-so", KIND="pod", NAME="web-0")


def test_no_metrics(there):
    there.fails("sloth kube top pods", "kube/no-metrics")
    there.follow("kube/no-metrics")


def test_pods_that_would_be_lost(there):
    there.fails("sloth kube drain work-1", "kube/would-be-lost")
    there.follow("kube/would-be-lost", more={"sloth kube drain": "work-1 --lose default/web-0"})


def test_copies(there):
    there.fails("sloth kube cp page.html copy.html", "kube/copy-path")
    there.follow("kube/copy-path", more={"sloth kube cp": "page.html default/web-0:/tmp/copy.html"})


def test_objects_that_are_not_named(there):
    there.fails("sloth kube delete pods", "kube/delete-what")
    there.follow("kube/delete-what", more={"sloth kube delete": "pods --selector app=web --yes"})


def test_an_address_for_everybody(there):
    there.fails("sloth kube port-forward web-0 0:8080 --address 0.0.0.0", "kube/bind-all")
    [line] = there.told("kube/bind-all")
    there.serves(line.replace("--address", "web-0 0:8080 --address 127.0.0.1"))


def test_a_token_that_is_refused(there):
    Path("token").write_text("nonsense")
    there.fails("sloth kube whoami --token-file token", "kube/token-refused")
    there.follow("kube/token-refused")


def test_a_kept_connection_that_cannot_be_opened(there):
    there.works("sloth kube clusters add office")
    [path] = Path("data/connections").glob("*.sealed")
    path.write_bytes(path.read_bytes()[:-9])
    there.fails("sloth kube get pods --cluster office", "kube/vault-sealed")
    there.follow("kube/vault-sealed", NAME="office")
    there.works("sloth kube get pods --cluster office")


def test_an_audit_log_that_was_changed(there):
    Path("new.yaml").write_text(MAP)
    there.works("sloth kube apply -f new.yaml")
    [path] = Path("data/audit").glob("*.jsonl")
    path.write_text(path.read_text().replace('"new"', '"other"', 1))
    there.fails("sloth audit verify", "kube/audit-broken")
    there.follow("kube/audit-broken")


def test_manifests_that_no_program_renders(there, monkeypatch):
    Path("app").mkdir()
    Path("app/kustomization.yaml").write_text("resources: []\n")
    with monkeypatch.context() as patch:
        patch.setenv("PATH", "")
        there.fails("sloth kube apply -k app", "kube/no-tool")
    [line] = there.told("kube/no-tool")
    there.works(line, MAP)


def test_a_budget_too_many(there):
    for name in ("one", "two"):
        spec = {"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": 1}
        there.client.create({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}, "spec": spec})
    there.fails("sloth kube drain work-1 --force --timeout 5", "kube/two-budgets")
    there.follow("kube/two-budgets", NAME="default")


def fake_tar(place, monkeypatch, text):
    """The container's programs: `cat`, and this as `tar`."""
    (place / "bin").mkdir()
    for name, script in (("cat", 'exec /bin/cat "$@"'), ("sh", 'exec /bin/sh "$@"'), ("tar", text)):
        if script:
            (place / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
            (place / "bin" / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(place / "bin"))


def test_a_tar_that_sends_noise(there, place, monkeypatch):
    fake_tar(place, monkeypatch, '[ "$1" != --version ] || exit 0; echo noise; /usr/bin/head -c 2000 /dev/urandom')
    there.fails("sloth kube cp web-0:/etc/hostname copy", "kube/bad-archive")
    there.follow("kube/bad-archive", POD="web-0")


def test_a_container_without_tar(there, place, monkeypatch):
    fake_tar(place, monkeypatch, "")
    there.fails("sloth kube cp web-0:/etc/hostname copy", "kube/no-tar")
    there.follow("kube/no-tar", POD="web-0", PATH="etc/hostname")


def test_a_pod_that_does_not_go(there):
    there.client.patch("pods", "web-0", {"metadata": {"finalizers": ["example.com/wait"]}})
    there.fails("sloth kube drain work-1 --force --timeout 1", "kube/drain-slow")
    there.follow("kube/drain-slow", NODE="work-1")


def test_a_rollout_without_progress(there):
    late = {"type": "Progressing", "status": "False", "reason": "ProgressDeadlineExceeded", "message": "no progress"}
    there.client.patch("deployments", "web", {"status": {"conditions": [late], "updatedReplicas": 0}}, subresource="status")
    there.fails("sloth kube rollout status deploy/web", "kube/rollout-failed")
    there.follow("kube/rollout-failed", more={"sloth kube describe": "deploy/web", "sloth kube rollout undo": "deploy/web"})


@pytest.fixture
def both(there, monkeypatch):
    """In the folder of a cluster that sloth made, with a kubeconfig of its own."""
    there.world = World(Path()).install(monkeypatch)
    monkeypatch.setenv("KUBECONFIG", str(Path("config").absolute()))
    there.works("sloth up")
    return there


def with_user(**user):
    """Another user in the kubeconfig."""
    document = yaml.safe_load(Path("config").read_text())
    next(each for each in document["users"] if each["name"] == "me")["user"] = user
    Path("config").write_text(yaml.safe_dump(document))


def test_credentials_that_are_not_known(both):
    with_user(token="another")
    both.fails("sloth kube get pods --context shop", "kube/unauthorized")
    both.follow("kube/unauthorized", leave=("sloth certs rotate",))


def test_a_client_certificate_that_is_none(both):
    document = yaml.safe_load(Path("config").read_text())
    document["clusters"][0]["cluster"]["server"] = both.server.url.replace("http:", "https:")
    Path("config").write_text(yaml.safe_dump(document))
    with_user(**{"client-certificate-data": "bm9uZQ==", "client-key-data": "bm9uZQ=="})
    both.fails("sloth kube get pods --context shop", "kube/client-certificate")
    both.follow("kube/client-certificate")


def test_a_server_that_is_ill_or_away(both):
    both.server.faults += [Fault(status=500, body=b"broken")] * 9
    both.fails("sloth kube get pods --context shop", "kube/server")
    both.follow("kube/server")
    both.server.faults.clear()
    both.server.faults += [Fault(cut=0)] * 99
    both.fails("sloth kube get pods --context shop", "kube/unreachable")
    both.follow("kube/unreachable")
