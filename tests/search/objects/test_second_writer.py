"""By whichever way a second pod comes to write to a claim, the first thing that sloth says names the claim."""

import os

import pytest

from tests.kube.losses.objects import writer
from tests.search.objects.changes import Change, make_claim, patched
from tests.search.objects.trial import Trial
from tests.search.objects.ways import WAYS
from tests.search.objects.ways.assistant import call_tool
from tests.search.objects.ways.kube import write_alone
from tests.search.objects.ways.page import address, press, read_warnings, send
from tests.search.objects.ways.spec import create_cluster, specify_chart, specify_hook

pytestmark = [pytest.mark.kube, pytest.mark.usefixtures("real_helm")]
PATCHES = {"scale": {"replicas": 2}, "roll": {"template": {"metadata": {"annotations": {"version": "2"}}}}}


def make_change(name, namespace):
    before = patched(writer("Deployment", "db", replicas=1), {"metadata": {"namespace": namespace}})
    return Change(before, patched(before, {"spec": PATCHES[name]}))


def list_cases():
    """Every way of the search that can change a Deployment, so also those that are added later."""
    names = PATCHES if os.environ.get("SLOTH_EXPLORE") else ["scale"]
    return [(name, way) for name in names for way in WAYS if WAYS[way].fits(make_change(name, "any"))]


@pytest.fixture
def trial(request):
    name = getattr(request, "param", "scale")
    trial = Trial(request.getfixturevalue, lambda namespace: make_change(name, namespace), "sloth")
    trial.api.create(make_claim(trial.namespace))
    yield trial
    trial.clean_up()


def assert_announced(trial, said):
    assert f"{trial.namespace}/ledger may get a second writer" in " ".join(said.split()), said


@pytest.mark.parametrize(("trial", "way"), list_cases(), indirect=["trial"])
def test_every_way_of_changing_announces_it(trial, way):
    WAYS[way].prepare(trial)
    assert_announced(trial, next(WAYS[way].steps(trial)).text)


def test_every_way_of_starting_a_pod_announces_it(trial):
    def place(item):
        return patched(item, {"metadata": {"namespace": trial.namespace}})

    def kube(line):
        return trial.sloth("kube", *line.split(), check=True).stderr

    for item in (trial.change.before, writer("CronJob", "nightly"), writer("Pod", "lone")):
        trial.api.create(place(item))
    job = place(writer("Job", "import"))
    run = {"action": "run", "kind": "cronjobs", "objects": [{"name": "nightly"}]}
    answers = [
        next(press(trial, "restart")).text,
        send(trial, "POST", "/actions", json=run).text,
        read_warnings(send(trial, "POST", f"{address(trial)}/rollout/restart", {"dry_run": True})),
        read_warnings(send(trial, "POST", "/objects/jobs", {"dry_run": True}, json=job)),
        trial.sloth("ask", "--no-model", f"restart deployment db in {trial.namespace}").output,
        call_tool(trial, "propose_manifests", yaml=trial.render(job)),
        kube(f"apply --dry-run=server -f {write_alone(trial, writer('Job', 'import'))}"),
        kube(f"create -f {write_alone(trial, job)}"),
        kube("create job now --from cronjob/nightly"),
        kube("debug lone --copy-to twin --image example.org/shell:1"),
        kube("rollout restart deployment/db"),
        kube("set image deployment/db main=example.org/db:2"),
        kube("set env deployment/db A=1"),
    ]
    kube("rollout pause deployment/db")
    for said in (*answers, kube("rollout resume deployment/db")):
        assert_announced(trial, said)


def test_plan_of_an_addon_announces_a_new_job_and_a_hook(trial):
    trial.api.create(trial.change.before)
    create_cluster(trial, specify_chart, None)
    for specify in (specify_chart, specify_hook):
        specify(trial, writer("Job", "migrate"), "2.0.0")
        assert_announced(trial, trial.sloth("addons", "plan").output)


def test_every_way_of_forcing_a_deletion_announces_it(trial):
    # No controller here knows this kind, so none takes the pod away.
    owner = {"apiVersion": "example.com/v1", "kind": "Database", "name": "db", "uid": "1", "controller": True}
    trial.api.create(patched(writer("Pod", "main"), {"metadata": {"namespace": trial.namespace, "ownerReferences": [owner]}}))
    trial.sloth("kube", "patch", "pod/main", "--subresource=status", "-p", '{"status": {"phase": "Running"}}', check=True)
    force = {"action": "force-delete", "kind": "pods", "objects": [{"name": "main"}]}
    assert "second writer" not in trial.sloth("kube", "delete", "pod/main", "--dry-run=server", check=True).stderr
    assert_announced(trial, send(trial, "POST", "/actions", json=force).text)
    assert_announced(trial, read_warnings(send(trial, "DELETE", "/objects/pods/main", {"dry_run": True, "grace": 0})))
    assert_announced(trial, trial.sloth("kube", "delete", "pod/main", "--force", "--yes", check=True).stderr)


def test_manual_run_beside_a_running_one_is_announced_despite_forbid(trial):
    trial.api.create(
        patched(writer("CronJob", "dump", concurrencyPolicy="Forbid", suspend=True), {"metadata": {"namespace": trial.namespace}})
    )
    first, second = [trial.sloth("kube", "create", "job", name, "--from", "cronjob/dump", check=True).stderr for name in "ab"]
    assert "second writer" not in first
    assert_announced(trial, second)
    run = {"action": "run", "kind": "cronjobs", "objects": [{"name": "dump"}]}
    assert_announced(trial, send(trial, "POST", "/actions", json=run).text)
