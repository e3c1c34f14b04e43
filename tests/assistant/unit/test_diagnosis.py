"""The tree on what a real cluster showed, and on variations of that."""

import json
import re
from datetime import timedelta

import pytest

from sloth.addon_manager.render_manifest_templates import with_addon_labels
from sloth.applications.build_network_policies import render_policy
from sloth.assistant.answer_one_question import Memory, answer_question
from sloth.assistant.diagnosis.find_listening_ports import find_logged_listen_ports
from sloth.assistant.diagnosis.root_causes import diagnose
from sloth.assistant.diagnosis.run_diagnosis import diagnose_connection, diagnose_drain, diagnose_target
from sloth.assistant.object_lookup import Target
from sloth.errors import UsageError
from sloth.kube import Resource
from sloth.testing.kube import Fault
from tests.assistant import recorded
from tests.assistant.cluster.tasks import TASKS, make, policy
from tests.assistant.recorded import Recorded


@pytest.fixture
def load(tmp_path):
    """`load("crash")` serves the recording of that task."""
    servers = []
    yield lambda *names: servers.append(Recorded(tmp_path, *names).__enter__()) or servers[-1]
    for each in servers:
        each.__exit__(None, None, None)


def examine(kube, namespace, kind="deployments.apps", name="web"):
    return kube.run(diagnose, Target(kind, namespace, name))


def codes(causes):
    return [each.code for each in causes]


def inside(namespace, item):
    return {**item, "metadata": {**item["metadata"], "namespace": namespace}}


def containers(kube, name="web"):
    """Of the pod and of its template."""
    return [
        kube.find("Pod", name)[0]["spec"]["containers"][0],
        kube.find("Deployment", name)[0]["spec"]["template"]["spec"]["containers"][0],
    ]


def crash_with(load, text):
    kube = load("crash")
    for previous in (False, True):
        kube.write_log("crash", kube.find("Pod")[0]["metadata"]["name"], text, previous=previous)
    return kube


def healthy(load):
    kube = load("target")
    kube.find("Service")[0]["spec"]["ports"][0]["targetPort"] = 8080
    return kube


@pytest.mark.parametrize("task", [each for each in TASKS if each.name in recorded.load()], ids=lambda task: task.name)
def test_each_recorded_fault_has_its_cause(load, task):
    names = re.findall(r"(?:(?:service|ingress|hpa) )?\w+/\w+|(?:service )?web in \w+|namespace \w+|work-1", task.question)
    work = diagnose_connection if len(names) == 2 else diagnose_drain if "drain" in task.question else diagnose_target
    [cause] = load(task.name).run(work, *names).data["causes"]
    code, kind, name = task.cause.split()
    assert (cause["code"], cause["subject"].replace(f"{task.name}/", ""), bool(cause["mend"])) == (
        code,
        f"{kind} {name}",
        bool(task.works) and task.name not in ("port", "target"),  # their proof is a probe in a real pod
    )


def test_a_healthy_cluster_has_no_cause_and_only_reads(load):
    kube = healthy(load)
    assert kube.run(diagnose_target, None).text.startswith("The cluster is healthy: 2 of 2 nodes ready, 1 of 1 pods ready.")
    assert {method for method, _ in kube.requests} == {"GET"}


def test_ingress_service_and_many_pods_with_one_cause_are_one_finding(load):
    kube = load("chain")
    pod = kube.find("Pod")[0]
    kube.put(*({**pod, "metadata": {**pod["metadata"], "name": f"web-{n}", "uid": str(n)}} for n in range(30)))
    [cause] = kube.run(diagnose, None)
    assert (cause.code, set(cause.affects)) == ("missing-configmap", {"Service chain/web", "Ingress chain/shop"})
    assert sum("involvedObject" in target for _, target in kube.requests) == 1


def test_a_node_that_is_down_is_the_cause_of_its_pods(load):
    kube = load("port")
    next(x for x in kube.find("Node", "work-1")[0]["status"]["conditions"] if x["type"] == "Ready")["status"] = "Unknown"
    for causes in (examine(kube, "port"), kube.run(diagnose, None)):
        assert [(x.code, x.subject, x.affects) for x in causes] == [("node-not-ready", "Node work-1", ("Deployment port/web",))]


def test_a_cordon_is_a_cause_only_once_a_pod_waits(load):
    def cordon(kube):
        taint = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
        kube.find("Node", "work-1")[0]["spec"] |= {"unschedulable": True, "taints": [taint]}
        return kube

    answer = cordon(healthy(load)).run(diagnose_target, None)
    assert answer.data["causes"] == [] and "Node work-1: it is cordoned" in answer.text
    kube = cordon(load("picky"))
    del kube.find("Pod")[0]["spec"]["nodeSelector"]
    [cause] = kube.run(diagnose, None)
    assert (cause.code, cause.fix.title) == ("node-cordoned", "Uncordon work-1")


@pytest.mark.parametrize(
    ("reason", "code"),
    [
        ("1 Insufficient memory", "cluster-full"),
        ("1 Too many pods", "cluster-full"),
        ("1 node(s) didn't have free ports for the requested pod ports", "host-port"),
        ("1 node(s) didn't match pod topology spread constraints (missing required label)", "topology-spread"),
        ("1 node(s) didn't match pod affinity rules", "pod-affinity"),
        ('persistentvolumeclaim "data" not found', "missing-claim"),
    ],
)
def test_reasons_of_the_scheduler(load, reason, code):
    kube = load("picky")
    pod = kube.find("Pod")[0]
    del pod["spec"]["nodeSelector"]
    pod["status"]["conditions"][0]["message"] = f"0/2 nodes are available: {reason}, 1 node(s) had untolerated taint(s)."
    assert codes(examine(kube, "picky")) == [code]


def test_a_volume_on_a_node_that_is_gone(load):
    kube = load("picky")
    spec = kube.find("Pod")[0]["spec"]
    spec |= {"nodeSelector": {}, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    terms = [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["work-7"]}]}]
    kube.put(
        inside("picky", make("PersistentVolumeClaim", "data", spec={"volumeName": "one"})),
        make("PersistentVolume", "one", spec={"nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}),
    )
    assert [each.summary for each in examine(kube, "picky")] == ["the volume of its PVC data is on a node that is gone"]


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("exec /app/server: exec format error", "image-architecture"),
        ("listen tcp :8080: bind: address already in use", "port-in-use"),
        ('FATAL:  password authentication failed for user "shop"', "login-refused"),
        ("KeyError: 'DATABASE_URL'", "missing-setting"),
        ("dial tcp: lookup postgres on 10.96.0.10:53: no such host", "unknown-service"),
        ("Error: getaddrinfo ENOTFOUND api.example.org", "name-not-resolved"),
        ("could not write: No space left on device", "no-space"),
        ("connection refused", "crash"),
    ],
)
def test_last_lines(load, line, code):
    [cause] = examine(crash_with(load, f"starting\n{line}"), "crash")
    assert cause.code == code and line in [each.text for each in cause.evidence if each.source == "log"]


@pytest.mark.parametrize("name", ["FileNotFoundError", "ModuleNotFoundError", "TemplateNotFound", "CacheTimedOutError"])
def test_an_errno_inside_a_word_is_no_failed_call(load, name):
    def list_codes(error):
        return [cause.code for cause in examine(crash_with(load, f"{error}: https://api.example.org:443/a"), "crash")]

    assert list_codes(name) == list_codes("OtherError")


def test_a_misspelt_host_is_only_a_guess(load):
    kube = crash_with(load, 'could not translate host name "postgers" to address')
    kube.put(inside("crash", make("Service", "postgres", spec={"type": "ExternalName"})))
    for each in containers(kube):
        each["env"] = [{"name": "OTHER", "value": "1"}, {"name": "DB", "value": "postgres://shop@postgers:5432/shop"}]
    [cause] = examine(kube, "crash")
    assert (cause.fix, cause.guess) == (None, "Let crash/web call postgres")


def test_logs_are_withheld_on_request_and_never_act_on_the_terminal(load):
    kube = crash_with(load, "tried hunter2 \x1b]0;title\x07")
    assert "tried hunter2 ␛]0;title␇" in kube.run(diagnose_target, "crash/web").text
    answer = kube.run(diagnose_target, "crash/web", withhold=("log",))
    assert "hunter2" not in answer.text + json.dumps(answer.data) and "(withheld)" in answer.text


def test_who_may_read_little_gets_what_can_be_seen_and_is_told(load):
    kube = load("crash")
    kube.forbidden = lambda target: "/log" in target or ("/namespaces/crash/" not in target and target.count("/") > 2)
    answer = kube.run(diagnose_target, None, namespace="crash")
    assert [each["code"] for each in answer.data["causes"]] == ["crash"]
    assert "only crash was examined" in answer.text and "a cause may be missing: logs, nodes" in answer.text


def test_an_api_server_that_is_down_is_an_answer(tmp_path):
    with Recorded(tmp_path) as kube:
        pass
    assert [each["code"] for each in kube.run(diagnose_target, "shop/web").data["causes"]] == ["api-down"]


def test_a_busy_server_that_fails_a_check_is_not_down(load):
    kube = load("crash")
    kube.faults.append(Fault(status=500, body=b"[-]etcd failed: reason withheld"))
    assert codes(examine(kube, "crash")) == ["crash"]


def test_a_guess_stands_first_in_the_answer(load):
    assert load("crash").run(diagnose_target, "crash/wbe").text.startswith("“crash/wbe” is taken as Deployment crash/web.\n")


def test_a_loop_is_seen_between_two_crashes_and_forgotten_later(load):
    kube = healthy(load)
    status, ago = kube.find("Pod")[0]["status"]["containerStatuses"][0], lambda n: (kube.now - timedelta(seconds=n)).isoformat()
    last = {"exitCode": 1, "reason": "Error", "startedAt": ago(70), "finishedAt": ago(40)}
    status |= {"restartCount": 4, "state": {"running": {"startedAt": ago(10)}}, "lastState": {"terminated": last}}
    assert codes(kube.run(diagnose, None)) == ["crash"]
    kube.now += timedelta(minutes=5)
    assert kube.run(diagnose, None) == []


def test_a_stuck_rollout_goes_back_to_the_revision_that_works(load):
    [cause] = examine(load("rollout"), "rollout")
    assert cause.fix.title == "Roll rollout/web back to revision 1"
    assert "revision 2 differs from revision 1, which still has ready pods: app command" in [x.text for x in cause.evidence]


def test_what_an_operator_owns_gets_advice_and_no_plan(load):
    kube = load("hungry")
    owner = {"apiVersion": "example.org/v1", "kind": "Shop", "name": "shop", "controller": True}
    kube.find("Deployment")[0]["metadata"]["ownerReferences"] = [owner]
    [cause] = examine(kube, "hungry")
    assert cause.fix is None and "Raise the memory limit" in cause.advice


@pytest.mark.parametrize(
    ("rule", "blocks"),
    [
        ({}, False),
        ({"from": [{"podSelector": {"matchLabels": {"app": "web"}}}], "ports": [{"port": 8000, "endPort": 9000}]}, False),
        ({"from": [{"namespaceSelector": {}}]}, False),
        ({"from": [{"podSelector": {"matchLabels": {"app": "other"}}}]}, True),
        ({"from": [{"namespaceSelector": {"matchLabels": {"team": "a"}}, "podSelector": {}}]}, True),
        ({"from": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["10.0.0.0/8"]}}]}, True),
        ({"ports": [{"port": 80}]}, True),  # the Service's port, where the pod's counts
        ({"ports": [{"port": 8080, "protocol": "UDP"}]}, True),
    ],
)
def test_rules_of_policies(load, rule, blocks):
    kube = load("wall")
    kube.put(inside("wall", policy("closed", "db", ingress=[rule])))
    found = [each["code"] for each in kube.run(diagnose_connection, "wall/web", "db on port 80").data["causes"]]
    assert found.count("policy-blocks-ingress") == blocks


def test_a_call_that_the_isolation_blocks_names_the_value_of_the_entry(load):
    kube = load("wall")
    isolating = with_addon_labels(render_policy("closed", "wall", {"app": "db"}, [], value="database.allowFrom"), "shop")
    del isolating["spec"]["ingress"][0]["from"][0]  # the recording has only one namespace
    kube.put(isolating)
    answer = kube.run(diagnose_connection, "wall/web", "db on port 80")
    assert "add `wall` to the value `database.allowFrom` of shop" in " ".join(answer.text.split()) and not answer.plans


def test_both_sides_of_a_blocked_call_are_mended_by_one_plan(load):
    kube = load("wall")
    kube.put(inside("wall", policy("quiet", "web", egress=[{"ports": [{"port": 53, "protocol": "UDP"}]}])))
    answer = kube.run(diagnose_connection, "wall/web", "wall/db")
    assert {each["code"] for each in answer.data["causes"]} == {"policy-blocks-egress", "policy-blocks-ingress"}
    assert len(answer.plans) == 1


def test_an_autoscaler_needs_requests_and_a_metrics_server(load):
    kube = load("scaler")
    [scaler] = kube.find("HorizontalPodAutoscaler")
    scaler["spec"]["scaleTargetRef"]["name"] = "web"
    scaler["status"]["conditions"] = [{"type": "ScalingActive", "status": "False", "reason": "FailedGetResourceMetric"}]
    assert codes(examine(kube, "scaler")) == ["no-requests", "no-metrics-server"]


@pytest.mark.parametrize(("name", "port"), [("redirect", "use-annotation"), ("web", "use-annotation"), ("outside", "https")])
def test_a_backend_may_be_an_action_or_any_port_of_an_external_name(load, name, port):
    kube = load("backend")
    outside = {"type": "ExternalName", "externalName": "example.com", "ports": [{"port": 80}]}
    kube.put({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "outside", "namespace": "backend"}, "spec": outside})
    (path,) = kube.find("Ingress", "shop")[0]["spec"]["rules"][0]["http"]["paths"]
    path["backend"]["service"] = {"name": name, "port": {"name": port}}
    assert not examine(kube, "backend", "ingresses", "shop")


def test_an_ingress_needs_its_class_its_port_and_its_secret(load):
    kube = load("backend")
    spec = kube.find("Ingress", "shop")[0]["spec"]
    spec |= {"ingressClassName": "nginx", "tls": [{"secretName": "shop-tls"}]}
    spec["rules"][0]["http"]["paths"][0]["backend"]["service"] = {"name": "web", "port": {"number": 8080}}
    found = {each.code: each.fix and each.fix.title for each in examine(kube, "backend", "ingresses", "shop")}
    assert found == {
        "ingress-class": None,
        "ingress-port": "Let Ingress backend/shop send to web:80",
        "ingress-tls": None,
    }


def test_custom_resources_are_judged_by_their_conditions(load):
    kube = healthy(load)
    kube.state.resources.append(Resource("example.org", "v1", "shops", "Shop"))
    for name, conditions in (
        ("sick", [{"type": "Ready", "status": "False", "reason": "NoIssuer"}]),
        ("odd", "text"),
        ("number", 7),
    ):
        item = inside("target", make("Shop", name, "example.org/v1", status={"conditions": conditions}))
        kube.state.objects["example.org", "shops", "target", name] = item
    found = [(each.subject, each.summary) for each in kube.run(diagnose, None)]
    assert found == [("Shop.example.org target/sick", "its condition Ready is False (NoIssuer)")]


@pytest.mark.parametrize(
    ("line", "ports"),
    [
        ("2026/01/02 10:11:12 listening on :8080", [8080]),
        ("Uvicorn running on http://0.0.0.0:8000 (Press CTRL+C to quit)", [8000]),
        ("Tomcat started on port 8443 (https)", [8443]),
        ('listening on IPv4 address "0.0.0.0", port 5432', [5432]),
        ("server started at 10:11:12", []),
        ("running on 16 cores", []),
    ],
)
def test_ports_in_logs(line, ports):
    assert list(find_logged_listen_ports([line])) == ports


def say(kube, text):
    async def answer(scope):
        return [each async for each in answer_question(scope, text, Memory(), "intents")][-1]

    return kube.run(answer)


@pytest.mark.parametrize(
    ("text", "subject"),
    [
        ("since the update this morning my colleagues only get a blank page from web", "Deployment crash/web"),
        ("customers say that their connections are refused", "the cluster"),
    ],
)
def test_a_description_of_trouble_is_diagnosed(load, text, subject):
    answer = say(load("crash"), text)
    assert answer.text.startswith(f"This is taken as: what is wrong with {subject}?") and answer.data["causes"]


@pytest.mark.parametrize("text", ["do not restart web", "scale web to 5 tomorrow", "never mind", "sing a song"])
def test_orders_and_chatter_are_not_taken_for_trouble(load, text):
    with pytest.raises(UsageError, match="not understood"):
        say(load("crash"), text)


@pytest.mark.parametrize("written", ["64m", "64"])
def test_a_memory_limit_in_the_wrong_unit_is_the_cause_of_whatever_fails(load, written):
    kube = load("crash")
    for each in containers(kube):
        each["resources"] = {"limits": {"memory": written}}
    [cause] = examine(kube, "crash")
    assert (cause.code, cause.fix.title) == ("memory-unit", "Set the memory limit of crash/web to 64Mi")


def test_a_missing_object_is_looked_for_in_other_namespaces(load):
    kube = load("chain")
    for each in kube.find("ConfigMap"):
        del kube.state.objects["", "configmaps", "chain", each["metadata"]["name"]]
    name = re.search(r"ConfigMap (\S+),", examine(kube, "chain")[0].summary)[1]
    kube.put({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "other"}})
    assert examine(kube, "chain")[0].summary.endswith("not found in chain; there is one in other")


def test_a_cluster_with_a_crashing_workload_is_not_called_healthy_first(load):
    assert say(load("crash"), "is everything ok").text.startswith("The cluster has a problem: ")


def test_workload_that_a_backup_has_stopped_gets_no_plan_to_start_it(load):
    kube = load("zero")
    kube.find("Deployment")[0]["metadata"]["labels"] = {"sloth.dev/backup-hold": "1"}
    [cause] = examine(kube, "zero")
    assert (cause.summary, cause.fix) == ("a backup has stopped it", None)
