"""However a deploy ends, an application runs one version, and two versions never share an unshared volume."""

import itertools
import json
import random
import threading
import time
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.applications import (
    await_and_diagnose_rollout,
    deploy_lock_and_history_store,
    run_migration_job,
    stop_unshared_volume_users,
)
from sloth.applications.application import Application
from sloth.applications.deployed_revision_configmap import find_applications
from sloth.applications.image_deploy import begin_image_change
from sloth.errors import Interrupted, KubernetesError, ManyErrors, SlothError
from sloth.health.applications.read_sites_and_workloads import ApplicationObserver
from sloth.health.applications.site_and_deploy_checks import check_last_deploy
from sloth.kube import Client, http_sync, retry
from sloth.kube.request import is_dry_run
from sloth.kube.wire import Answer, Broken
from sloth.model.saved_cluster_state import Record
from sloth.model.write_after_interrupt import IS_LAST_WRITE
from sloth.operations.addons.app_deploy_and_rollback import deploy_app, roll_back_app
from tests.applications.kube.rollouts import read_image
from tests.applications.kube.test_deploys import read_images
from tests.kube.addons import toy

pytestmark = pytest.mark.kube
ENDINGS = ("interrupt", "kill", "fail")
IS_DISTURBED = ContextVar("is_disturbed", default=False)


class Accident:
    """An observer of requests that ends a deploy at its write with this number. The journal's own writes are not counted."""

    def __init__(self, step, ending):
        self._left, self._ending, self.has_happened = step, ending, False

    def waits(self, about):
        return False

    def flush(self):
        pass

    def begin(self, about):
        is_write = about.subject.changes and not is_dry_run(about.request) and "-deploys" not in about.request.path
        is_now = is_write and self._left == 0
        self._left -= is_write
        self.has_happened |= is_now
        if self.has_happened and self._ending == "interrupt" and not IS_LAST_WRITE.get():
            raise Interrupted("run/interrupted", "interrupted", hint="")
        if (self.has_happened and self._ending == "kill") or (is_now and self._ending == "fail"):
            raise KubernetesError("kube/test", "no request of a killed process arrives", hint="")


def render_error(status, message):
    return Answer(status, json.dumps({"kind": "Status", "code": status, "message": message}).encode())


REFUSED, LOST = Broken("connection refused", sent=False), Broken("connection reset")
FAILED = render_error(500, "etcdserver: leader changed")
FORBIDDEN = render_error(403, 'forbidden: User "ci" cannot get resource')
RESTART = [FAILED, LOST, *[REFUSED] * 12, FORBIDDEN]  # more attempts than any client makes by itself


@contextmanager
def disturb(choose):
    """Give a request the results that `choose` returns, before the server's own. With LOST, the server has carried it out."""
    send, pending = http_sync.Connections.send, threading.local()

    def send_badly(connections, request):
        if connections._read < http_sync.READ or not IS_DISTURBED.get():  # optional reads, the kubelet, renewals of the lock
            return send(connections, request)
        if getattr(pending, "request", None) != request:
            pending.request, pending.results = request, iter(choose(request))
        result = next(pending.results, None)
        answer = send(connections, request) if result in (None, LOST) else None
        pending.request = result and request
        return result or answer

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(http_sync.Connections, "send", send_badly)
        patch.setattr("sloth.kube._sync.transport.sleep", lambda _: None)
        token = IS_DISTURBED.set(True)
        try:
            yield
        finally:
            IS_DISTURBED.reset(token)


@pytest.fixture(autouse=True)
def _short_waits(monkeypatch):
    clock = SimpleNamespace(monotonic=time.monotonic, sleep=lambda _: time.sleep(0.05))
    for module in (deploy_lock_and_history_store, run_migration_job, await_and_diagnose_rollout):
        monkeypatch.setattr(module, "time", clock)
    monkeypatch.setattr(deploy_lock_and_history_store, "LOCK_SECONDS", 1.0)


def describe(app):
    return Application(name=app.name, namespace=app.name, image="shop:1")


def deploy_image(app, image, *observers):
    with Client(app.client.connection, observers=observers) as client, begin_image_change(describe(app), client, print) as change:
        return change.deploy(image)


def roll_back_image(app):
    with begin_image_change(describe(app), app.client, print) as change:
        change.roll_back(*change.find_previous_build())


def observe(app):
    """Return the image that sloth reports, and whether it reports an unfinished deploy."""
    seen = ApplicationObserver(app.client, {}, 0).observe({app.name: app.name})[app.name]
    return seen.image, "deploy-unfinished" in [each.code for each in check_last_deploy(app.name, Record(cluster=""), 0, seen)]


def read_version(item):
    return int(item["metadata"]["resourceVersion"])


def list_overlaps(app, before):
    """Replay all changes of the workloads since the lists `before`, and return the states in which two images could run."""
    events = []
    for kind, items in before.items():
        first, last = (max(map(read_version, each)) for each in (items, app.client.list(kind, app.name)))
        for event in app.client.watch(kind, app.name, version=str(first), seconds=60) if last > first else ():
            events.append(event.object)
            if read_version(event.object) >= last:
                break
    state, overlaps = {}, []
    for item in [*itertools.chain(*before.values()), *sorted(events, key=read_version)]:
        spec = item["spec"]
        runs = spec["replicas"] if item["kind"] == "Deployment" else not spec["suspend"]
        state[item["metadata"]["name"]] = read_image(spec.get("jobTemplate", item)) if runs else None
        if len(set(state.values()) - {None}) > 1:
            overlaps.append(dict(state))
    return overlaps


def check_every_step(app, steps, attempt, roll_back, *, volume):
    for number, (step, ending) in enumerate(steps, 2):
        before = {kind: app.client.list(kind, app.name) for kind in ("deployments", "cronjobs")}
        (good,), new, accident = read_images(app), f"shop:{number}", Accident(step, ending)
        with suppress(SlothError, ManyErrors):
            attempt(new, accident)
        if observe(app)[1]:
            assert ending == "kill" or ending == "fail", (step, ending)
            roll_back()
        reported, is_unfinished = observe(app)
        assert (read_images(app), is_unfinished) == ({reported}, False) and reported in (good, new), (step, ending)
        workloads = [spec for (kind, _), spec in app.read().items() if kind in ("deployments", "cronjobs")]
        assert all(spec.get("replicas", 1) and not spec.get("suspend") for spec in workloads), (step, ending)
        assert not (volume and list_overlaps(app, before)), (step, ending)  # now, because the server forgets older changes
        if not accident.has_happened:
            assert reported == new
            break
    if volume:
        assert all(images == set() for images in app.runner.ran["served"][1:])  # nothing ran during a migration


@pytest.mark.parametrize("ending", ENDINGS)
@pytest.mark.parametrize("volume", [{}, {"volume": "/data"}], ids=["rolling", "unshared"])
def test_image_deploy_that_ends_at_any_step_leaves_one_version(app, volume, ending):
    app.deploy(**volume)
    steps = ((step, ending) for step in itertools.count())
    check_every_step(app, steps, lambda *given: deploy_image(app, *given), lambda: roll_back_image(app), volume=volume)


@pytest.mark.parametrize("volume", [{}, {"volume": "/data"}], ids=["rolling", "unshared"])
def test_up_that_ends_at_some_step_leaves_one_version(app, volume, monkeypatch):
    app.deploy(**volume)

    def attempt(image, accident):
        def connect(session, connection, dry_run):
            session.client = Client(connection, dry_run=dry_run, observers=[accident])

        with monkeypatch.context() as patch:
            patch.setattr(toy.Session, "__init__", connect)
            app.deploy(image=image, token=f"token-{image}", **volume)

    steps = zip(sorted(random.Random(len(volume)).sample(range(2, 18), 6)), itertools.cycle(ENDINGS))
    check_every_step(
        app, steps, attempt, lambda: roll_back_app(app.world.options, "", to=0, yes=True, lose_volumes=False), volume=volume
    )


def read_deploys(app):
    """Return the images in the journal, after checking that the last deploy has left nothing behind."""
    found = deploy_lock_and_history_store.read_journal(describe(app), app.client)
    assert (found.holder, found.failure, app.client.list("jobs", app.name)) == ("", None, [])
    return [each["image"] for each in found.deploys]


@pytest.mark.parametrize("volume", [{}, {"volume": "/data"}], ids=["rolling", "unshared"])
def test_every_kind_of_deploy_survives_a_restart_of_the_api_server_at_each_request(app, volume):
    app.deploy(**volume)
    deploys = [
        ("shop:2", 1, lambda: deploy_image(app, "shop:2")),
        ("shop:1", 0, lambda: roll_back_image(app)),
        ("shop:3", 1, lambda: app.deploy(image="shop:3", token="new", **volume)),
        ("shop:4", 1, lambda: deploy_app(app.world.options, app.name, "shop:4", yes=True, lose_volumes=False)),
        ("shop:3", 0, lambda: roll_back_app(app.world.options, "", to=0, yes=True, lose_volumes=False)),
    ]

    def choose(request):  # the other checks of `up` have the attempts of their client, and survive a transient error
        return RESTART if f"/namespaces/{app.name}/" in request.path else [FAILED]

    for image, migrations, deploy in deploys:
        before, migrated = read_deploys(app), len(app.runner.ran["served"])
        with disturb(choose):
            deploy()
        assert (read_images(app), observe(app), read_deploys(app)) == ({image}, (image, False), [*before, image])
        assert len(app.runner.ran["served"]) == migrated + migrations


@pytest.mark.parametrize("result", [REFUSED, FORBIDDEN], ids=["outage", "revoked"])
def test_lasting_failure_at_some_step_is_reported_and_a_rollback_leaves_one_version(app, result, monkeypatch):
    monkeypatch.setattr(retry, "OUTAGE_SECONDS", 0.05)
    for step in sorted(random.Random(0).sample(range(60), 4)):
        (good,), new, count = read_images(app), f"shop:{step + 2}", itertools.count()
        has_succeeded = False
        with suppress(SlothError), disturb(lambda _: itertools.repeat(result) if next(count) >= step else ()):  # noqa: B023
            has_succeeded = deploy_image(app, new).changed
        if observe(app)[1]:
            roll_back_image(app)
        image = new if has_succeeded else good
        assert (read_images(app), observe(app)) == ({image}, (image, False)), step


@pytest.mark.parametrize("is_up", [False, True])
def test_complete_deploy_succeeds_although_its_last_notes_are_refused(app, is_up):
    written = []

    def refuse_after_marker(request):
        if request.method == "PATCH" and request.path.endswith("-deployed") and not is_dry_run(request):
            written.append(request)
        is_note = request.method == "DELETE" or (request.method == "PUT" and request.path.endswith("-deploys"))
        return [render_error(422, "invalid")] if written and is_note else []

    with disturb(refuse_after_marker):
        app.deploy(image="shop:2") if is_up else deploy_image(app, "shop:2")
    assert read_images(app) == {find_applications(app.client, app.name)[0].image} == {"shop:2"}
    deploy_image(app, "shop:2")
    assert observe(app) == ("shop:2", False)


@pytest.mark.parametrize("is_up", [False, True])
def test_failure_is_reported_after_a_deploy_from_a_fast_clock(app, is_up):
    def list_findings():
        now = int(app.client.transport.read_clock())
        seen = ApplicationObserver(app.client, {}, now).observe({app.name: app.name})[app.name]
        return [each.code for each in check_last_deploy(app.name, app.world.state.load(), now + 10**6, seen)]

    deploy_image(app, "shop:2")
    deploy_lock_and_history_store.update_journal(
        describe(app), app.client, lambda found: replace(found, finished_at=found.finished_at + 7200)
    )
    with pytest.raises(SlothError):
        app.deploy(image="fail") if is_up else deploy_image(app, "fail")
    assert list_findings() == ["deploy-failed"]


def test_second_deploy_waits_for_the_first_and_a_lost_lock_ends_a_deploy(app):
    second = threading.Thread(target=deploy_image, args=(app, "shop:3"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(deploy_lock_and_history_store, "LOCK_SECONDS", 30.0)
        with begin_image_change(describe(app), app.client, print) as change:
            second.start()
            change.deploy("shop:2")
            assert read_images(app) == {"shop:2"}
        second.join()
    with begin_image_change(describe(app), app.client, print) as change:
        app.client.patch("configmaps", f"{app.name}-deploys", {"data": {"journal": '{"holder": "other"}'}}, app.name)
        with pytest.raises(SlothError, match="taken over"):
            change.deploy("shop:4")
    assert read_images(app) == {"shop:3"}


@pytest.mark.parametrize(
    ("message", "judges_status", "status"),
    [
        ("HTTP probe failed with statuscode: 500", True, 500),
        ("HTTP probe failed with statuscode: 500", False, None),
        ("HTTP probe failed with statuscode: 503", True, None),
        ("connect: connection refused", True, None),
    ],
)
def test_only_an_error_at_the_health_check_ends_the_wait_early(message, judges_status, status, monkeypatch):
    ticks, said = itertools.count(), []
    monkeypatch.setattr(await_and_diagnose_rollout, "time", SimpleNamespace(monotonic=lambda: next(ticks), sleep=lambda _: None))
    monkeypatch.setattr(
        await_and_diagnose_rollout,
        "_find_problems",
        lambda *_: [await_and_diagnose_rollout.Problem("shop", "not ready", "shop-0")],
    )
    pod = {"metadata": {"name": "shop-0", "uid": "1"}, "status": {"phase": "Running"}}
    client = SimpleNamespace(
        list=lambda kind, *_, **__: [pod] if kind == "pods" else [],
        events=lambda *_, **__: [{"reason": "Unhealthy", "message": f"Readiness probe failed: {message}"}],
    )
    [problem] = await_and_diagnose_rollout.await_rollouts(
        client, "shop", "", ["shop"], seconds=600, say=said.append, judges_status=judges_status
    )
    assert (next(ticks) < 600) == bool(status) and problem.status == (500 if "500" in message else 0)
    assert len(said) == ("statuscode" in message)


def test_site_keeps_serving_while_a_scheduled_job_has_the_unshared_volume(app):
    app.deploy(volume="/data", entry={"timeout": "10s"})
    template = app.client.get("cronjobs", f"{app.name}-cleanup", app.name)["spec"]["jobTemplate"]["spec"]["template"]
    app.client.create({**template, "metadata": {**template["metadata"], "name": "cleanup-run"}}, app.name, kind="pods")
    before = app.read()
    with pytest.raises(SlothError, match="still uses the volume") as caught:
        deploy_image(app, "shop:2")
    assert app.read() == before and "was down" not in caught.value.detail


@pytest.mark.parametrize("seconds", [2, 40])
def test_pod_that_ignores_sigterm_is_mentioned(seconds, monkeypatch):
    ticks, said = iter([0, seconds]), []
    monkeypatch.setattr(stop_unshared_volume_users, "time", SimpleNamespace(monotonic=lambda: next(ticks)))
    item = {"metadata": {"name": "shop"}, "spec": {"terminationGracePeriodSeconds": 40}}
    monkeypatch.setattr(stop_unshared_volume_users, "list_live_pods", lambda *_: [item])
    client = SimpleNamespace(list=lambda *_, **__: [item], patch=lambda *_: None, wait=lambda *_, **__: None)
    stop_unshared_volume_users.stop_pods(Application(name="shop", namespace="shop"), client, said.append)
    assert any("ignored SIGTERM" in text for text in said) == (seconds == 40)
