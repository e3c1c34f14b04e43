"""Suggestions and counts against the admission of a real API server."""

import asyncio
import time
from dataclasses import replace

import pytest

from sloth.analytics.parse_usage_history import DAY, ContainerDay, History
from sloth.analytics.rightsizing import MIB
from sloth.assistant.insights.cluster_data import Evidence, UsageHistory
from sloth.assistant.insights.simulate_failure_and_pod_fit import report_pod_fit
from sloth.assistant.insights.suggestions import report_suggestions
from sloth.fleet.plans.propose import propose
from sloth.model.change import Mend, PatchObject
from tests.assistant.clusters import container, pod
from tests.assistant.replay import open_test_scope

RANGE = {
    "type": "Container",
    "min": {"cpu": "100m", "memory": "128Mi"},
    "max": {"memory": "600M"},
    "default": {"cpu": "500m", "memory": "300Mi"},
}
REFUSED = "the namespace refuses its new pods"


class Shop:
    """A namespace with the Deployment `web`."""

    def __init__(self, kube, client, namespace, folder):
        self.kube, self.client, self.namespace, self.folder = kube, client, namespace, folder

    def create(self, kind, spec):
        return self.client.create({"metadata": {"name": "web"}, "spec": spec}, self.namespace, kind=kind)

    def deploy(self, *containers, kind="deployments", spec=None, **more):
        template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": containers, **more}}
        self.create(kind, {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template, **(spec or {})})

    def run(self, work):
        async def in_scope():
            async with open_test_scope(self.kube.connection, self.folder) as scope:
                return await work(replace(scope, namespace=self.namespace))

        return asyncio.run(in_scope())

    def suggest(self, memory, cpu=(0.2, 0.2), name="main"):
        today, amounts = int(time.time() // DAY), (memory * MIB, memory * MIB, *cpu)
        days = [ContainerDay(today - ago, self.namespace, "web-bcdf-bcdfg", name, *amounts) for ago in range(9)]

        async def read():
            return UsageHistory(History(containers=days), ("the nodes",))

        return self.run(lambda scope: report_suggestions(Evidence(scope, machines=True, read_kept=read)))

    def admit(self, report):
        """The pod that the only suggestion leads to."""
        (mend,) = report.mends.values()
        spec = self.client.patch("deploy", "web", mend.changes[0].patch, self.namespace, how="strategic")["spec"]
        return self.create("pods", spec["template"]["spec"])["spec"]


@pytest.fixture
def shop(kube, client, namespace, tmp_path):
    return Shop(kube, client, namespace, tmp_path)


@pytest.mark.parametrize(
    ("resources", "memory", "cpu", "wanted"),
    [
        ({"limits": {"cpu": "1", "memory": "512Mi"}}, 20, 0.005, {"cpu": "100m", "memory": "128Mi"}),
        ({"limits": {"cpu": "1", "memory": "512Mi"}}, 510, 1, {"cpu": "1", "memory": "572Mi"}),
        ({}, 290, 0.6, {"cpu": "500m", "memory": "352Mi"}),
    ],
)
def test_the_limit_range_admits_what_is_suggested(shop, resources, memory, cpu, wanted):
    shop.create("limitranges", {"limits": [RANGE]})
    shop.deploy(container(resources=resources))
    assert shop.admit(shop.suggest(memory, (cpu, cpu)))["containers"][0]["resources"]["requests"] == wanted


def test_a_sidecar_is_sized_too(shop):
    shop.deploy(container(), initContainers=[container(name="proxy", restartPolicy="Always")])
    (proxy,) = shop.admit(shop.suggest(400, name="proxy"))["initContainers"]
    assert proxy["resources"]["requests"] == {"cpu": "200m", "memory": "480Mi"}


def test_what_an_autoscaler_aims_at_stays(shop):
    shop.deploy(container())
    metric = {"type": "Resource", "resource": {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 70}}}
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    shop.create("hpa", {"scaleTargetRef": target, "maxReplicas": 9, "metrics": [metric]})
    assert not shop.suggest(400).findings


def test_no_autoscaler_is_suggested_beside_an_injected_container_without_a_request(shop):
    shop.deploy(container("200m", "480Mi"))
    assert [each.rule for each in shop.suggest(400, (0.4, 0.05)).findings] == ["autoscaler"]
    shop.client.create(pod(f"{shop.namespace}/web-1", containers=[container(), container(name="proxy", resources={})]))
    assert [each.rule for each in shop.suggest(400, (0.4, 0.05)).findings] == ["requests"]


def test_no_pod_fits_that_the_limit_range_refuses(shop):
    shop.create("limitranges", {"limits": [RANGE]})
    for memory, refused in (("64Mi", True), ("256Mi", False), ("1Gi", True)):
        report = shop.run(lambda scope, memory=memory: report_pod_fit(Evidence(scope), {"memory": memory}))
        assert ("refuses the memory of its container" in report.summary) == refused


def test_a_plan_says_that_its_pods_will_be_refused(shop):
    def list_risks(**changed):
        patch = {"spec": {"template": {"spec": {"containers": [{"name": "main", **changed}]}}}}
        mend = Mend(title="Test", changes=(PatchObject(kind="statefulsets.apps", name="web", patch=patch),))
        return "\n".join(shop.run(lambda scope: propose(scope, mend)).risks)

    shop.create("limitranges", {"limits": [RANGE]})
    label = {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}}}
    shop.client.patch("namespaces", shop.namespace, label)
    claim = {"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}}
    mounting = container(resources={}, volumeMounts=[{"name": "data", "mountPath": "/data"}])
    shop.deploy(mounting, kind="statefulsets", spec={"volumeClaimTemplates": [claim]})

    assert REFUSED not in list_risks(resources={"limits": {"memory": "512Mi"}})
    assert f"{REFUSED}: maximum memory usage per Container is 600M" in list_risks(resources={"limits": {"memory": "1Gi"}})
    assert f"{REFUSED}: must be less than or equal to cpu limit" in list_risks(resources={"requests": {"cpu": "1"}})
    assert f"{REFUSED}: violates PodSecurity" in list_risks(securityContext={"privileged": True})
    assert not shop.client.list("pods", shop.namespace)
