"""Faults that no status shows, on a real API server whose kubelet is a stand-in that serves logs."""

import asyncio
import base64
import json
from datetime import UTC, datetime, timedelta

import pytest

from sloth.assistant.diagnosis.run_diagnosis import diagnose_target
from sloth.errors import UsageError
from sloth.testing import fake_kube_pod_logs
from tests.assistant.cluster.tasks import claim, ingress, job, make, policy, service, workload
from tests.assistant.replay import open_test_scope
from tests.kube.workloads.cluster import ready_status
from tests.kube.workloads.kubelet import Kubelet
from tests.ports import free_port
from tests.web.toys import wait_for

RBAC = "rbac.authorization.k8s.io/v1"
TRACEBACK = ["Traceback (most recent call last):", '  File "calc.py", line 7', "ZeroDivisionError: division by zero"]
CALM = ["INFO served a request"] * 300


class Stage:
    """A namespace, and a node of the same name."""

    def __init__(self, kube, client, namespace, kubelet, folder):
        self.kube, self.client, self.namespace, self.kubelet, self.folder = kube, client, namespace, kubelet, folder

    def put(self, *items):
        return [self.client.create(each, self.namespace) for each in items]

    def run(self, name="web", log=(), *, exits=None, pod=None, env=None, status=None, **container):
        container["env"] = [{"name": key, "value": value} for key, value in (env or {}).items()]
        spec = {"nodeName": self.namespace, "containers": [{"name": "app", "image": "app:1", **container}], **(pod or {})}
        [made] = self.put(make("Pod", name, spec=spec) | {"metadata": {"name": name, "labels": {"app": name}}})
        state = ready_status(made)
        state["containerStatuses"][0] |= status or {}
        if exits is not None:
            state["conditions"] = []
            state["containerStatuses"][0] |= {
                "ready": False,
                "restartCount": 4,
                "state": {"waiting": {"reason": "CrashLoopBackOff"}},
                "lastState": {"terminated": {"exitCode": exits}},
            }
        self.client.patch("pods", name, {"status": state}, self.namespace, subresource="status")
        self.kubelet.runs(made)
        fake_kube_pod_logs.write_log_lines(
            self.kubelet.state, name, *(f"{x}\n" for x in log), namespace=self.namespace, previous=exits is not None
        )

    def ask(self, complaint="why does it fail", about="pods/web", **options):
        async def work():
            async with open_test_scope(self.kube.connection, self.folder) as scope:
                words = about if self.namespace in about else f"{about} in {self.namespace}"
                return await diagnose_target(scope, words, complaint=complaint, **options)

        answer = asyncio.run(work())
        planned = {each["plan"] for each in answer.data["causes"] if each["certainty"] == "proved"}
        assert {plan.digest for plan in answer.plans} <= planned
        return answer


@pytest.fixture
def stage(kube, client, namespace, tmp_path):
    with Kubelet(tmp_path) as kubelet:
        status = {
            "conditions": [{"type": "Ready", "status": "True"}],
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": kubelet.port}},
        }
        client.create(make("Node", namespace, status=status))
        yield Stage(kube, client, namespace, kubelet, tmp_path)
        for kind in ("pods", "services", "ingresses", "deployments"):
            for each in client.list(kind, namespace):
                client.delete(kind, each["metadata"]["name"], namespace, grace=0)
        client.delete("nodes", namespace)


def found(answer):
    return [f"{each['certainty']} {each['code']}" for each in answer.data["causes"]]


def grant(account, resource, role="reader"):
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": role}
    return [
        make("ServiceAccount", account),
        make("Role", "reader", RBAC, rules=[{"apiGroups": [""], "resources": [resource], "verbs": ["list"]}]),
        make("RoleBinding", "reader", RBAC, roleRef=reference, subjects=[{"kind": "ServiceAccount", "name": account}]),
    ]


def test_errors_far_above_the_last_lines_are_counted_and_can_be_withheld(stage):
    stage.run(log=TRACEBACK * 10 + CALM[:150])
    answer = stage.ask()
    assert [(each["text"], each["count"]) for each in answer.data["errors"]] == [(TRACEBACK[-1], 10)]
    assert found(answer) == found(stage.ask(about=f"namespaces/{stage.namespace}")) == ["possible log-errors"]
    hidden = stage.ask(withhold=["log"])
    assert "ZeroDivision" not in hidden.text + json.dumps(hidden.data) and "10x" in hidden.data["details"]


def test_healthy_needs_no_unseen_symptom_and_no_current_sign(stage):
    stage.run(log=CALM)
    for complaint in ("", "is web healthy?", "is web not ready"):
        assert stage.ask(complaint).text.startswith(f"Pod {stage.namespace}/web is healthy: Running, no restarts.")
    assert "I cannot tell" in stage.ask("web shows wrong prices").text
    long_ready = [{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}]
    stage.client.patch("pods", "web", {"status": {"conditions": long_ready}}, stage.namespace, how="merge", subresource="status")
    about = {"kind": "Pod", "name": "web", "namespace": stage.namespace}
    stage.put(make("Event", "odd", involvedObject=about, type="Warning", reason="Odd", message="it is odd", count=3))
    data = stage.ask("is web healthy?").data
    assert (data["verdict"], data["warnings"][0]["count"]) == ("unknown", 3)
    assert data["last_change"]["subject"] == f"Pod {stage.namespace}/web"


# fmt: off
@pytest.mark.parametrize(("web", "causes"), [
    ({"log": ["listening on 127.0.0.1:8080"]}, ["possible listens-on-loopback"]),
    ({"log": ["Running on http://10.9.0.1:8080", "Running on http://127.0.0.1:8080"]}, []),
    ({"log": ["Environment variable DEPLOY_ENV is undefined"], "exits": 0}, ["proved missing-setting"]),
    ({"log": ["Error: nothing to serve"], "exits": 0}, ["possible crash"]),
    ({"log": ["UnknownHostException: ledger", *["\tat a.B(B.java:1)"] * 40], "exits": 1}, ["proved unknown-service"]),
    ({"log": ["Could not resolve placeholder 'url'"], "exits": 1}, ["proved missing-setting"]),
    ({"log": ["bye"], "exits": 1}, ["possible crash"]),
    ({"log": ["WARN lookup cache: no such host", "panic: bad schema"], "exits": 2}, ["proved crash"]),
    ({"log": ["DB_HOST is not set"], "exits": 1, "env": {"DB_HOTS": "x"}}, ["possible variable-name", "proved missing-setting"]),
    ({"log": ["ERROR dial tcp: lookup jaeger-agent: no such host"]}, []),
    ({"log": ["ERROR dial tcp: lookup ledger: no such host"]}, ["possible unknown-service"]),
    ({"log": ["ERROR lookup db: no such host"], "pod": {"dnsPolicy": "Default"}}, ["proved dns-policy"]),
    ({"log": ["ERROR dial tcp db:5432: i/o timeout"]}, ["proved wrong-port"]),
    ({"log": ["ERROR pool exhausted, timed out waiting for db"]}, ["possible connections-exhausted"]),
    ({"log": ["connect 127.0.0.1:5432: connection refused"], "exits": 1}, ["possible calls-localhost"]),
    ({"log": ["WARN queue is at 97%"] * 3}, ["possible log-warnings"]),
    ({"env": {"DB_HOST": "db", "DB_PORT": "5432"}}, ["possible wrong-port"]),
    ({"log": ["curl: (28) Failed to connect to db port 5432 after 2001 ms"]}, ["proved wrong-port"]),
    ({"log": ["cannot connect to db"], "env": {"DB_HOST": "db", "DB_PORT": "5432"}}, ["proved wrong-port"]),
    ({"env": {"API_URL": "http://ledger:80"}}, ["possible unknown-service"]),
    ({"env": {"DB_URL": "http://db", "HOST": "localhost", "API_URL": "https://example.org"}}, []),
    ({"env": {"A": "$(B)", "B": "1"}}, ["possible variable-order"]),
    ({"envFrom": [{"configMapRef": {"name": "flags", "optional": True}}]}, ["possible missing-configmap"]),
])
def test_logs_and_settings(stage, web, causes):
    stage.put(service("db"))
    stage.run("db", ports=[{"containerPort": 8080}])
    stage.run(**web)
    assert found(stage.ask()) == causes
# fmt: on


def test_a_policy_is_found_by_the_log_or_by_the_question(stage):
    stage.put(service("backend-service", {"app": "db"}), policy("closed", "db", ingress=[]))
    stage.run("db", ports=[{"containerPort": 8080}])
    stage.run(log=["Connection timeout to backend-service"])
    stage.run("quiet")
    assert found(stage.ask()) == ["proved policy-blocks-ingress"]
    answer = stage.ask("quiet gets timeouts from backend-service", "pods/quiet")
    assert (found(answer), answer.plans) == (["possible policy-blocks-ingress"], ())


def test_errors_are_followed_to_the_service_that_gives_them(stage):
    stage.put(service("auth"))
    stage.run("auth", ["ERROR x509: certificate has expired"], ports=[{"containerPort": 8080}])
    stage.run(log=["ERROR auth returned 503"])
    assert found(stage.ask()) == ["possible tls-expired", "possible call-failed"]


def test_slowness_is_not_blamed_on_tracing(stage):
    stage.run(log=["WARN lookup tracing: no such host"] * 5, resources={"limits": {"cpu": "20m"}})
    answer = stage.ask("why is it slow")
    assert found(answer) == ["possible cpu-limit"] and "the use of CPU and memory" in str(answer.data["not_checked"])


def test_a_near_secret_is_a_guess(stage):
    stage.put(make("Secret", "db-prod-ro"))
    waiting = {"reason": "CreateContainerConfigError", "message": 'secret "db-prod-rw" not found'}
    stage.run(envFrom=[{"secretRef": {"name": "db-prod-rw"}}], status={"ready": False, "state": {"waiting": waiting}})
    [cause] = stage.ask().data["causes"]
    assert (cause["code"], cause["mend"]) == ("missing-secret", "") and "db-prod-ro" in cause["guess"]


def test_a_newline_in_a_secret_is_named_without_the_value(stage):
    stage.put(make("Secret", "db", stringData={"word": "swordfish\n"}))
    stage.run(log=["FATAL: password authentication failed"], exits=1, envFrom=[{"secretRef": {"name": "db"}}])
    answer = stage.ask()
    assert found(answer) == ["possible secret-newline", "proved login-refused"] and "swordfish" not in answer.text


def test_a_config_map_that_changed_after_the_start(stage):
    stage.put(make("ConfigMap", "flags", data={"a": "1"}))
    stage.run(envFrom=[{"configMapRef": {"name": "flags"}}])
    assert found(stage.ask()) == []

    def change():  # times have whole seconds
        stage.client.patch("configmaps", "flags", {"data": {"a": str(datetime.now(UTC))}}, stage.namespace)
        return found(stage.ask()) == ["possible stale-config"]

    wait_for(change)
    assert stage.ask().data["last_change"]["subject"] == f"ConfigMap {stage.namespace}/flags"


def test_a_ready_container_that_ran_out_of_memory_earlier(stage):
    then = f"{datetime.now(UTC) - timedelta(hours=1):%Y-%m-%dT%H:%M:%SZ}"
    last = {"terminated": {"exitCode": 137, "reason": "OOMKilled", "finishedAt": then}}
    stage.run(status={"restartCount": 1, "lastState": last, "state": {"running": {"startedAt": then}}})
    assert found(stage.ask()) == ["possible out-of-memory"]


def test_an_account_gets_an_access_review(stage):
    stage.put(*grant("robot", "services"))
    answer = stage.ask("why can't robot list pods", "robot")
    assert found(answer) == ["proved rbac-denied"] and "Role reader allows list on services" in answer.text
    wait_for(lambda: stage.ask("why can't robot list services", "robot").data["verdict"] == "unknown")


def test_a_binding_without_its_role(stage):
    stage.put(*grant("robot", "pods", role="raeder"))
    assert found(stage.ask(about="robot")) == ["possible rbac-binding"]
    assert found(stage.ask(about="rolebindings/reader")) == ["proved rbac-binding"]


@pytest.mark.parametrize(
    ("own", "account", "right", "place", "has_plan"),
    [
        ("robot", "robot", 'list resource "pods"', "", True),
        ("robot", "robot", 'list resource "secrets"', "", False),
        ("robot", "robot", 'create resource "pods"', "", False),
        ("robot", "robot", 'get resource "pods/exec"', "", False),
        ("robot", "robot", 'list resource "pods"', "kube-system", False),
        ("robot", "admin", 'list resource "pods"', "", False),
        ("default", "default", 'list resource "pods"', "", False),
    ],
)
def test_a_denial_in_a_log_leads_to_no_more_than_reading_at_home(stage, own, account, right, place, has_plan):
    user = f"system:serviceaccount:{stage.namespace}:{account}"
    line = f'pods is forbidden: User "{user}" cannot {right} in API group "" in the namespace "{place or stage.namespace}"'
    stage.run(log=[json.dumps({"error": line})], exits=1, pod={"serviceAccountName": own})
    answer = stage.ask()
    assert (found(answer), bool(answer.plans)) == (["proved rbac-denied" if own == account else "proved crash"], has_plan)


def test_a_kubelet_that_the_api_server_cannot_reach(stage):
    stage.run()
    node = f"nodes/{stage.namespace}"
    assert "path to the kubelet" in str(stage.ask(about=node).data["checked"])
    closed = {"daemonEndpoints": {"kubeletEndpoint": {"Port": free_port()}}}
    stage.client.patch("nodes", stage.namespace, {"status": closed}, subresource="status")
    assert found(stage.ask(about=node)) == found(stage.ask()) == ["proved kubelet-unreachable"]


@pytest.mark.parametrize(
    ("spec", "cause"),
    [
        ({"type": "ExternalName", "externalName": "db.gone.svc.cluster.local"}, "proved external-name"),
        ({"ports": [{"port": 8080, "protocol": "UDP"}]}, "possible port-protocol"),
        ({"ports": [{"port": 80}]}, "possible target-port"),
        ({"ports": [{"port": 80, "targetPort": "http"}]}, "proved target-port"),
    ],
)
def test_services(stage, spec, cause):
    stage.put(service(**spec))
    stage.run(ports=[{"containerPort": 8080}])
    assert found(stage.ask(about="services/web")) == [cause]


def test_a_certificate_for_another_host(stage):
    certificate = base64.b64encode(stage.kube.connection.ca).decode()
    tls = [{"secretName": "shop", "hosts": ["kubernetes.default.svc", "shop.example.org"]}]
    stage.put(make("Secret", "shop", data={"tls.crt": certificate}), ingress("web", tls=tls))
    assert ", not shop.example.org" in stage.ask(about="ingresses/shop").text


@pytest.mark.parametrize(
    ("log", "cause"),
    [
        (["SSLHandshakeException: PKIX path validation failed: validity check failed"], "proved tls-expired"),
        (["Caused by: java.security.cert.CertificateExpiredException: NotAfter"], "proved tls-expired"),
        (["SSLHandshakeException: PKIX path building failed"], "proved tls-refused"),
        (["ERROR: permission denied for table orders"], "proved request-denied"),
        (["ERROR not authorized on shop to execute command"], "proved request-denied"),
        (["git@example.org: Permission denied (publickey)."], "proved login-refused"),
        (["ERROR inotify_add_watch /data: no space left on device"], "proved too-many-watches"),
        (["ERROR open /data: permission denied", "INFO shutting down"], "proved permission-denied"),
        (["ERROR open /cache: permission denied", *CALM[:2], "panic: bad schema"], "possible permission-denied"),
        (["ERROR bad request", *CALM], "possible crash"),
    ],
)
def test_a_crash_is_proved_only_by_the_error_that_ended_it(stage, log, cause):
    stage.run(log=log, exits=1)
    assert found(stage.ask()) == [cause]


@pytest.mark.parametrize("ports", [[], [{"containerPort": 9102}]])
def test_a_logged_port_alone_moves_no_traffic(stage, ports):
    stage.put(service())
    stage.run(log=["metrics listening on :9102"], ports=ports)
    answer = stage.ask(about="services/web")
    assert (found(answer), answer.plans) == (["possible target-port"], ())


def test_a_symptom_in_the_form_of_a_check_is_not_called_healthy(stage):
    stage.run(log=CALM)
    for complaint in ("is web filling up?", "is the old web still running", "is web slow or ok"):
        assert stage.ask(complaint).data["verdict"] == "unknown"
    assert stage.ask("is billing up?").data["verdict"] == "healthy"


def test_a_deployment_has_the_warnings_of_its_replica_sets(stage):
    stage.put(workload())
    for name in ("web-5fc685fd65", "web-admin-5fc685fd65"):
        about = {"kind": "ReplicaSet", "name": name, "namespace": stage.namespace}
        stage.put(make("Event", name, involvedObject=about, type="Warning", reason="FailedCreate", message="quota"))
    [warning] = stage.ask(about="deployments/web").data["warnings"]
    assert (warning["text"], warning["count"]) == ("FailedCreate: quota", 1)


def route(name, host, path="/", **spec):
    item = ingress("web", **spec) | {"metadata": {"name": name}}
    [rule] = item["spec"]["rules"]
    rule["host"], rule["http"]["paths"][0]["path"] = host, path
    return item


def test_a_host_means_its_ingress(stage):
    host = f"{stage.namespace}.example.org"
    stage.put(route("shop", host))
    for words in (host, f"https://{host}/cart", f"{host} in {stage.namespace}"):
        assert stage.ask(about=words).data["subject"] == f"Ingress {stage.namespace}/shop"
    with pytest.raises(UsageError, match="not found"):
        stage.ask(about=f"{host} in default")
    stage.put(route("api", host, "/api"))
    with pytest.raises(UsageError, match="may mean 2 objects"):
        stage.ask(about=host)


@pytest.mark.parametrize("difference", [{}, {"host": "b.example.org"}, {"path": "/api"}, {"ingressClassName": "inner"}])
def test_ingresses_conflict_on_the_same_class_host_and_path(stage, difference):
    stage.run(ports=[{"containerPort": 8080}])
    stage.put(service(), route("shop", "a.example.org"), route("other", **{"host": "a.example.org", **difference}))
    assert ("possible ingress-conflict" in found(stage.ask(about="ingresses/shop"))) == (not difference)


@pytest.mark.parametrize(
    ("state", "causes"), [({"terminated": {"exitCode": 0}}, ["possible job-sidecar"]), ({"running": {}}, [])]
)
def test_a_sidecar_holds_a_job_once_the_work_is_done(stage, state, causes):
    [owner] = stage.put(make("Job", "web", "batch/v1", spec=job("true")))
    spec = {"restartPolicy": "Never", "containers": [{"name": name, "image": "app:1"} for name in ("app", "proxy")]}
    stage.run(pod=spec, status={"state": state, "ready": "running" in state})
    reference = {"apiVersion": "batch/v1", "kind": "Job", "name": "web", "uid": owner["metadata"]["uid"], "controller": True}
    metadata = {"labels": owner["spec"]["selector"]["matchLabels"], "ownerReferences": [reference]}
    stage.client.patch("pods", "web", {"metadata": metadata}, stage.namespace)
    assert found(stage.ask(about="jobs/web")) == causes


@pytest.mark.parametrize(
    ("size", "expands", "complaint", "causes"),
    [
        ("512Ki", True, "why is it full", ["possible resize-pending"]),
        ("1Mi", False, "why can't I resize it", ["proved no-expansion"]),
        ("1Mi", True, "why can't I resize it", []),
        ("2Mi", False, "why does it fail", []),
    ],
)
def test_a_claim_that_does_not_grow(stage, request, size, expands, complaint, causes):
    name = stage.namespace
    stage.client.create(
        make("StorageClass", name, "storage.k8s.io/v1", provisioner="example.org/disk", allowVolumeExpansion=expands)
    )
    request.addfinalizer(lambda: stage.client.delete("storageclasses", name))
    stage.put(claim(storageClassName=name))
    status = {"phase": "Bound", "capacity": {"storage": size}}
    stage.client.patch("persistentvolumeclaims", "data", {"status": status}, name, subresource="status")
    assert found(stage.ask(complaint, "pvc/data")) == causes


@pytest.mark.parametrize(
    ("volume", "path", "words"),
    [
        ({"emptyDir": {}}, "/etc/app/app.yaml", ["hides the image's files"]),
        ({"configMap": {"name": "settings"}}, "/config/app.yaml", ["another path than /etc/app"]),
        ({"emptyDir": {}}, "/etc/apparmor/app.yaml", []),
    ],
)
def test_a_missing_file_is_compared_with_the_mounts(stage, volume, path, words):
    pod, mounts = {"volumes": [{"name": "files", **volume}]}, [{"name": "files", "mountPath": "/etc/app"}]
    stage.run(log=[f"open {path}: no such file or directory"], exits=1, pod=pod, volumeMounts=mounts)
    causes = [each for each in stage.ask().data["causes"] if each["code"] == "mount-path"]
    for cause, expected in zip(causes, words, strict=True):
        assert cause["certainty"] == "possible" and expected in cause["summary"]
