"""Which loaded images `sloth images load` releases. The API server is real."""

import secrets
from dataclasses import replace
from types import SimpleNamespace

import pytest

from sloth.errors import ConnectError
from sloth.model.phase_and_request_types import Api, Say
from sloth.runtime.images.unpin_old_tags import Release
from tests.applications.kube.test_deploys import deploy
from tests.unit.distributions.kubeadm.clusters import KUBEADM, cluster
from tests.unit.phases.driving import Driver

pytestmark = pytest.mark.kube
COVERS = ("sloth/runtime/images/unpin_old_tags.py",)
SILENCE = ConnectError("connect/unreachable", "no answer", hint="sloth status")


def release(client, names, *, loaded=(), silent=None, answer=lambda *_: ""):
    """Run the phase in a cluster that has loaded these images in this order. `client` may be the API's error."""

    class ApiDriver(Driver):
        def _do(self, order):
            if isinstance(order, Api) and isinstance(client, Exception):
                raise client
            return order.work(client, print) if isinstance(order, Api) else super()._do(order)

    made = cluster(1, 1)
    record = made.record.with_node("control-1", joined=True).with_loaded_images(names)
    phase = Release(tools=SimpleNamespace(distribution=KUBEADM, seal=None), loaded=loaded)
    driver = ApiDriver(record, answer)
    driver.follow(phase.run(replace(made, record=record).with_silent(silent or {})))
    assert driver.record.loaded_images == tuple(name for name in names if name not in phase.released)
    return phase.released, driver


@pytest.fixture
def tags():
    repository = f"docker.io/library/shop-{secrets.token_hex(3)}"
    return [f"{repository}:{number}" for number in range(1, 13)]


def test_images_of_revisions_deploys_and_pods_stay(app, tags):
    short = [tag.rpartition("/")[2] for tag in tags]
    app.deploy(image=short[1])
    app.deploy(image=short[2])
    deploy(app, short[3])
    deploy(app, short[9])  # whose name begins like the first
    spec = {"schedule": "0 0 1 1 *", "suspend": True, "jobTemplate": {"spec": {"template": {"spec": {"restartPolicy": "Never"}}}}}
    spec["jobTemplate"]["spec"]["template"]["spec"]["containers"] = [{"name": "report", "image": tags[4]}]
    app.client.create({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"}, "spec": spec}, app.name)
    released, driver = release(app.client, tags, loaded=[tags[5]])
    assert released == [tags[0], *tags[6:9]]
    assert driver.titles("work-1") == driver.titles("control-1") == [[f"unpin {name}" for name in released]]


def test_newest_tags_of_each_repository_stay_without_a_request(tags):
    others = ["a.org/db:latest", "a.org/db:1", "a.org/db:2", "a.org/db:3", *(f"localhost/sloth/shop:{n}" for n in range(5))]
    released, driver = release(None, [*tags[:3], *others])
    assert (released, driver.orders) == ([], [])


def test_loading_an_image_again_makes_it_the_newest(admin, tags):
    names = cluster(1, 0).record.with_loaded_images(tags[:4]).with_loaded_images(tags[:1]).loaded_images
    assert release(admin, names)[0] == [tags[1]]


def test_nothing_is_released_if_the_api_fails(tags):
    released, driver = release(SILENCE, tags)
    assert (released, driver.trips) == ([], [])
    assert [order.warning for order in driver.orders if isinstance(order, Say)] == [True]


def test_images_stay_recorded_until_every_node_has_unpinned_them(admin, tags):
    assert release(admin, tags, silent={"work-1": SILENCE})[1].orders == []
    assert release(admin, tags, answer=lambda node, _: SILENCE if node == "work-1" else "")[0] == []
