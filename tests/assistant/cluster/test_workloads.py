"""The evaluation's faults in Kubernetes, side by side: each is asked about in words, and each plan is approved and verified."""

import asyncio
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import pytest

from sloth.assistant.tools.run_tool_calls import Toolbox
from sloth.fleet.request_scope import open_owner_scope
from sloth.model.common_command_options import Options
from tests.assistant import recorded
from tests.assistant.cluster.asking import PATIENCE, approve, ask, ask_until_named, wait_until_nothing_is_wrong
from tests.assistant.cluster.tasks import INGRESS_CLASS, REGISTRIES, TASKS, job, make, probe, service, workload
from tests.e2e.cluster import eventually
from tests.e2e.policies import apply

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(2400)]
AT_ONCE = 8


def place(namespace, objects):
    return [{**each, "metadata": {**each["metadata"], "namespace": namespace}} for each in objects]


def roll_out(bed, namespace, name="web"):
    bed.kubectl("-n", namespace, "rollout", "status", f"deployment/{name}", f"--timeout={PATIENCE}s", timeout=PATIENCE + 10)


def solve(bed, task, recordings):
    try:
        if task.then:
            roll_out(bed, task.name)
            bed.kubectl("-n", task.name, *task.then)
        code, kind, name = task.cause.split()
        # A log, a status and an event arrive separately, so an early answer may have only the symptom.
        # A container that has crashed only once, and runs again, is reported as restarted.
        interim = {"log-errors", "restarted", "crash"} - {code}
        causes = ask_until_named(bed, task.question, proved=bool(task.works), interim=interim)
        if recordings is not None:
            recordings[task.name] = recorded.record(bed, task.name)
        subjects = (f"{kind} {task.name}/{name}", f"{kind} {name}")
        assert [(each["code"], each["subject"] in subjects) for each in causes] == [(code, True)], causes
        assert bool(causes[0]["plan"]) == bool(task.works), causes
        if task.works:
            approve(bed, causes[0])
            eventually(lambda: task.works(bed, task.name), timeout=PATIENCE, every=2)
    finally:
        if task.undo:
            bed.kubectl("-n", task.name, *task.undo)
        bed.kubectl("delete", "namespace", task.name, "--wait=false", "--ignore-not-found")


def test_a_healthy_cluster_reports_nothing_also_during_a_rollout(bed):
    restarts = "[ -e /data/ran ] || { touch /data/ran; exit 1; }; sleep 4; exec httpd -f -p 8080"
    ready, volume = {"tcpSocket": {"port": 8080}, "periodSeconds": 1}, {"volumes": [{"name": "data", "emptyDir": {}}]}
    once = workload("once", run=restarts, pod=volume, volumeMounts=[{"name": "data", "mountPath": "/data"}], readinessProbe=ready)
    objects = [workload(readinessProbe=probe()), service(), once, make("Job", "report", "batch/v1", spec=job("true"))]
    apply(bed, make("Namespace", "fine"), *place("fine", objects))
    for name in ("web", "once"):
        roll_out(bed, "fine", name)
    wait_until_nothing_is_wrong(bed)

    def is_healthy():
        for question in ("is the cluster healthy", "is anything wrong with fine/web", "why is fine/once failing"):
            answer = bed.json("ask", "--no-model", question)["data"]
            assert answer["data"]["verdict"] == "healthy", answer["data"]["details"]

    eventually(is_healthy, timeout=PATIENCE, every=3)
    bed.kubectl("-n", "fine", "rollout", "restart", "deployment/web")
    for question in ("why is fine/web not ready", "what is wrong", "why is fine/once failing", "why is work-1 not ready"):
        assert ask(bed, question) == []
    bed.kubectl("delete", "namespace", "fine", "--wait=false")


def test_probes_in_real_pods_and_on_a_real_node(bed):
    shy = workload("shy", run="exec httpd -f -p 127.0.0.1:8080")
    apply(bed, make("Namespace", "probed"), *place("probed", [workload(), service(), shy, service("shy")]))
    for name in ("web", "shy"):
        roll_out(bed, "probed", name)

    def expect(words, what, target, **more):
        async def call():
            async with open_owner_scope(Options(state_dir=bed.folder / "data"), "record", bed.name) as scope:
                return await Toolbox(scope, ("logs", "env")).call("probe", {"what": what, "target": target, **more})

        def is_said():
            assert words in asyncio.run(call()).text

        eventually(is_said, timeout=60, every=3)

    try:
        expect("it listens on 127.0.0.1:8080", "ports", "probed/shy")
        expect("web.probed resolves to 10.", "resolve", "probed/shy", service="web")
        expect("web.probed:80 accepts a connection", "connect", "probed/shy", service="web")
        expect("shy.probed:80 is refused", "connect", "probed/web", service="shy")
        expect("reaches the kubelet of work-1", "kubelet", "work-1")
        expect("kubelet[", "journal", "work-1")
        causes = ask(bed, "why can probed/web not reach probed/shy")
        assert [(each["code"], each["certainty"]) for each in causes] == [("listens-on-loopback", "proved")]
    finally:
        bed.kubectl("delete", "namespace", "probed", "--wait=false")


def test_a_firewall_before_the_kubelet(bed):
    rule = "INPUT -p tcp --dport 10250 -j REJECT --reject-with tcp-reset"
    bed.inside("work-1", f"iptables -I {rule}")
    try:
        assert [each["code"] for each in ask_until_named(bed, "what is wrong with work-1")] == ["kubelet-unreachable"]
    finally:
        bed.inside("work-1", f"iptables -D {rule}")


def prepare(bed, tasks):
    """Workloads last, so that no pod slips in before the rules of its namespace."""
    objects = [{**make("Namespace", ""), "metadata": {"name": each.name, "labels": each.labels}} for each in tasks]
    objects += [item for each in tasks for item in place(each.name, each.objects)]
    apply(bed, *(each for each in objects if each["apiVersion"] != "apps/v1"))
    if workloads := [each for each in objects if each["apiVersion"] == "apps/v1"]:
        apply(bed, *workloads)


@pytest.fixture(scope="module")
def results(bed, request):
    """While some tasks are solved, the faults of the next ones develop."""
    chosen = [
        x.callspec.params["task"] for x in request.session.items if x.originalname == "test_task" and x.path == request.path
    ]
    apply(bed, INGRESS_CLASS, *place("default", [REGISTRIES]))
    roll_out(bed, "default", "registries")
    recordings, started = {} if request.config.getoption("--update-golden") else None, {}
    with ThreadPoolExecutor(4) as pool:
        for at in range(0, len(chosen), AT_ONCE):
            while len(waiting := [each for each in started.values() if not each.done()]) > AT_ONCE:
                wait(waiting, return_when=FIRST_COMPLETED)
            prepare(bed, chosen[at : at + AT_ONCE])
            started |= {each.name: pool.submit(solve, bed, each, recordings) for each in chosen[at : at + AT_ONCE]}
    if recordings:
        recorded.save(recordings)
    return started


@pytest.mark.parametrize("task", TASKS, ids=lambda task: task.name)
def test_task(results, task):
    results[task.name].result()


def test_nothing_is_reported_once_the_faults_are_gone(bed):
    wait_until_nothing_is_wrong(bed)
