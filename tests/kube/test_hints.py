"""What stands behind `next:` is typed here as it stands, in the state in which it is shown."""

import shlex

import pytest
import yaml

from sloth.testing.kube import Fault
from tests.kube.command import command
from tests.kube.test_contract import config, deployment
from tests.kube.workloads.conftest import make_node
from tests.kube.workloads.things import pod

COVERS = ("sloth/cli/kube/add_cluster_to_error_hints.py",)


@pytest.fixture
def run(fake, tmp_path, monkeypatch):
    """`sloth kube` in the context `here`."""
    return command(fake.connection, "default", tmp_path, monkeypatch)


def following(stderr):
    """The line behind `next:`."""
    (found,) = [line.removeprefix("next: ") for line in stderr.splitlines() if line.startswith("next: ")]
    return found


def typed(run, line):
    program, group, *words = shlex.split(line)
    assert (program, group) == ("sloth", "kube"), line
    return run(*words)


def test_a_refused_drain_leads_to_one_that_works(fake_client, run):
    make_node(fake_client, "work-1")
    for name, more in (("one", {}), ("two", {}), ("three", {"volumes": [{"name": "v", "emptyDir": {}}]})):
        fake_client.create(pod(name, "work-1", **more), "default")
    code, _, stderr = run("drain", "work-1", "--lose", "default/one", "--dry-run")
    assert code == 15
    line = following(stderr)
    assert line == "sloth kube drain work-1 --lose default/one --lose default/three --lose default/two"
    assert typed(run, f"{line} --dry-run")[0] == 0


def test_hints_name_the_cluster_that_was_meant(run, tmp_path):
    document = yaml.safe_load((tmp_path / "config").read_text())
    (tmp_path / "other").write_text(yaml.safe_dump(document))
    document["current-context"] = "nowhere"
    (tmp_path / "config").write_text(yaml.safe_dump(document))
    code, _, stderr = run("get", "cm", "none", "--kubeconfig", "other", "--context", "here")
    assert code == 15
    assert following(stderr) == "sloth kube --kubeconfig other --context here get configmaps --all-namespaces"
    assert typed(run, following(stderr))[0] == 0


def test_who_may_not_do_it_can_ask_what_he_may(fake, run):
    refused = b'{"kind":"Status","reason":"Forbidden","code":403,"message":"no"}'
    fake.faults.append(Fault(when=lambda method, target: method == "PATCH", status=403, body=refused))
    _, _, stderr = run("apply", "-f", "-", stdin=yaml.safe_dump(config("a")))
    assert following(stderr) == "sloth kube can-i patch configmaps"
    assert typed(run, following(stderr))[:2] == (0, "yes\n")


def test_of_a_cluster_that_is_not_ours_sloth_status_knows_nothing(fake, run):
    fake.faults += [Fault(status=500, body=b"broken")] * 9
    assert following(run("get", "pods")[2]) == f"curl -k {fake.url}/readyz"


def test_without_metrics_it_says_what_measures(run):
    assert following(run("top", "nodes")[2]).startswith("install metrics-server")


def test_a_wait_says_why_pods_do_not_start(fake, run):
    state = fake.state
    state.create(state.resource("apps", "v1", "deployments"), "default", deployment("web"), "test")
    waiting = {"reason": "ErrImagePull", "message": 'pull access denied for "app:1"'}
    status = {"phase": "Pending", "containerStatuses": [{"name": "app", "state": {"waiting": waiting}}]}
    labels = deployment("web")["spec"]["selector"]["matchLabels"]
    state.create(state.resource("", "v1", "pods"), "default", {**pod("web-1", labels=labels), "status": status}, "test")
    code, _, stderr = run("wait", "deploy/web", "--timeout", "0")
    assert code == 15
    assert 'pod web-1: ErrImagePull: pull access denied for "app:1"' in stderr
    assert 'ErrImagePull: pull access denied for "app:1"' in typed(run, following(stderr))[1]
