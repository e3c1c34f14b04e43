"""`kube describe` and `kube top` say what `ask` says."""

import pytest

from sloth.cli.kube.resource_usage import read_node_usage
from sloth.errors import KubernetesError
from sloth.kube import Client
from sloth.kube.describing.describe_object import describe
from sloth.testing.fake_kube_request_handlers import Reply
from tests.assistant.unit import test_diagnosis
from tests.assistant.unit.test_answers import stage
from tests.assistant.unit.test_diagnosis import healthy, say

COVERS = ("sloth/cli/kube/resource_usage.py", "sloth/kube/describing")

load = test_diagnosis.load


@pytest.mark.parametrize(("last_run", "is_looping"), [(500, True), (2, False)])
def test_describe_knows_of_recent_crashes(load, last_run, is_looping):
    kube = stage(load, restarts=(4, last_run))
    with Client(kube.connection) as client:
        for kind in ("Deployment", "Pod"):
            text = describe(client, kind, kube.find(kind)[0]["metadata"]["name"], "target", now=kube.now)
            assert ("Restarting" in text.splitlines()[2]) == is_looping


@pytest.mark.parametrize("status", [404, 503])
def test_only_a_missing_metrics_server_is_to_be_installed(load, status):
    kube = healthy(load)
    usual = kube.answer
    kube.answer = lambda method, target, *rest: Reply(status, b"{}") if "metrics.k8s" in target else usual(method, target, *rest)
    with Client(kube.connection) as client:
        for show in (lambda: read_node_usage(client), lambda: say(kube, "top pods")):
            with pytest.raises(KubernetesError) as caught:
                show()
            assert (caught.value.code, "install" in caught.value.hint) == ("kube/no-metrics", status == 404)
