"""flux: a private Git repository becomes objects."""

from functools import partial

import pytest

from tests.e2e.long.addons.lab import becomes
from tests.e2e.long.addons.workloads import note, notes, pod, reaches

SPACE = "from-flux"


@pytest.fixture(scope="module", autouse=True)
def flux(lab, git):
    git.commit({f"{path}.yaml": note(path[5:], "one", namespace=SPACE) for path in ("prod/shop", "prod/sale", "test/other")})
    values = {"url": git.url, "path": "./prod", "interval": "5s", "token": {"env": "GIT_TOKEN"}}
    trust = {"kind": "Secret", "name": "repository", "patch": {"stringData": {"ca.crt": git.certificate.read_text()}}}
    with lab.namespace(SPACE), lab.installed("flux", values=values, patches=[trust]):
        yield


def test_the_folder_of_the_repository_becomes_objects(lab):
    becomes(lambda: notes(lab, SPACE), {"shop": "one", "sale": "one"})


def test_other_namespaces_cannot_download_the_repository(lab):
    url = lab.get("gitrepository", "cluster", "-n", "flux-system")["status"]["artifact"]["url"]
    for namespace, allowed in (("flux-system", True), (SPACE, False)):
        lab.apply(pod(namespace, "reader"))
        lab.wait(namespace, "pod/reader")
        becomes(partial(reaches, lab, namespace, "reader", url), allowed)
        lab.kubectl("delete", "pod", "reader", "-n", namespace)


def test_after_an_upgrade_a_commit_changes_and_deletes_objects(lab, git):
    lab.upgrade("flux")
    git.commit({"prod/shop.yaml": note("shop", "two", namespace=SPACE), "prod/sale.yaml": None})
    becomes(lambda: notes(lab, SPACE), {"shop": "two"})


def test_a_removal_keeps_what_flux_has_created(lab):
    lab.remove("flux")
    assert notes(lab, SPACE) == {"shop": "two"}
