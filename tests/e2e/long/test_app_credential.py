"""A public site on a real host, which a pipeline deploys with only the namespace's credential while visitors send requests."""

import json
import re
import threading
import time
from contextlib import contextmanager

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab.miniflux import Visitor
from tests.realistic_lab.pipeline_site import DOMAIN, ENTRY, IMAGE, PIPELINE, publish_site

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs


@pytest.fixture(scope="module")
def site():
    with publish_site(("1", "2", "3", "sick", "files")) as made:
        yield made


@pytest.fixture(scope="module")
def visitor(site):
    made = Visitor(DOMAIN, site.lab.hosts.addresses["server"], site.authority)
    eventually(lambda: made.request("/"))
    return made


def run_pipeline(site, verb, rest="", code=0):
    started = time.monotonic()
    output = site.laptop.type(f"{PIPELINE} {verb} --kubeconfig ../ci.kubeconfig {rest}", code=code)
    print(f"{verb} {rest}: {time.monotonic() - started:.1f} s", flush=True)
    return output


@contextmanager
def send_requests(visitor):
    """Yield the list of the times at which a request failed."""
    failures, answers, stop = [], [], threading.Event()

    def repeat():
        while not stop.wait(0.2):
            try:
                answers.append(visitor.request("/"))
            except AssertionError:
                failures.append(time.monotonic())

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield failures
    finally:
        stop.set()
        thread.join()
    outage = failures[-1] - failures[0] if failures else 0
    print(f"{len(answers)} requests succeeded, {len(failures)} failed, outage {outage:.0f} s", flush=True)
    assert answers


def test_good_and_failing_deploys_cost_no_request(site, visitor):
    with send_requests(visitor) as failures:
        run_pipeline(site, "deploy", f"{IMAGE}:2")
        assert "keeps responding with 500" in run_pipeline(site, "deploy", f"{IMAGE}:sick", code=15)
    assert not failures and visitor.request("/") == b"2"
    assert "version sick has started" in run_pipeline(site, "logs", "--failed")
    assert "version 1 has started" in run_pipeline(site, "logs", "--previous")
    assert "reach back only" in run_pipeline(site, "logs", "--since 24h")
    assert "hello" in run_pipeline(site, "exec", "-- echo hello") and "hello" in run_pipeline(site, "run", "-- echo hello")
    assert "nothing to change" in site.laptop.type("sloth plan")


def test_rollback_takes_back_a_change_by_kubectl(site, visitor):
    started = time.monotonic()
    site.lab.kubectl("set", "image", "deployment/shop", f"app={IMAGE}:3", "--namespace=shop")
    site.lab.kubectl("rollout", "status", "deployment/shop", "--namespace=shop")
    print(f"kubectl set image and rollout status: {time.monotonic() - started:.1f} s", flush=True)
    run_pipeline(site, "rollback", "--yes")
    assert visitor.request("/") == b"2"


def test_failing_deploy_with_an_unshared_volume_goes_back_by_itself(site, visitor):
    site.write_spec(["server"], ENTRY % (IMAGE, DOMAIN, ", volume: /data"))
    site.laptop.type("sloth up")
    eventually(lambda: visitor.request("/"))
    with send_requests(visitor):
        assert "runs as before, in version 2" in run_pipeline(site, "deploy", f"{IMAGE}:sick", code=15)
    assert visitor.request("/") == b"2"


def write_entry_without_health(site, values=""):
    site.write_spec(["server"], (ENTRY % (IMAGE, DOMAIN, f", volume: /data{values}")).replace(" health: /,", ""))


def test_failing_front_page_is_rolled_back_without_health(site, visitor):
    write_entry_without_health(site)
    site.laptop.type("sloth up")
    assert "responds with 500 at its front page" in run_pipeline(site, "deploy", f"{IMAGE}:sick", code=15)
    rules = json.loads(site.lab.kubectl("get", "role/sloth-app-operator", "--namespace=shop", "--output=json"))["rules"]
    for rule in rules:  # as 0.5.0 granted it
        rule["resources"] = [name for name in rule["resources"] if name != "pods/portforward"]
    site.lab.kubectl("patch", "role/sloth-app-operator", "--namespace=shop", "--type=merge", "-p", json.dumps({"rules": rules}))
    assert "responds with 500 at its front page" in run_pipeline(site, "deploy", f"{IMAGE}:sick", code=15)
    eventually(lambda: visitor.request("/"))


def test_files_in_a_declared_directory_are_moved_to_the_volume_and_kept(site):
    assert "addons/unkept-volume" in run_pipeline(site, "deploy", f"{IMAGE}:files", code=2)
    write_entry_without_health(site, ", volume: none")
    site.laptop.type("sloth up")
    run_pipeline(site, "deploy", f"{IMAGE}:files")
    run_pipeline(site, "exec", "-- sh -c 'echo first >/srv/files/written'")
    write_entry_without_health(site)
    site.laptop.type(re.search("first run `(.*?)`", site.laptop.type("sloth up --yes", code=15))[1])
    write_entry_without_health(site, ", replicas: 0")
    site.laptop.type("sloth up --allow-data-loss")
    assert site.laptop.type("sloth app run -- ls /srv/files").split() == ["shipped"]
    site.laptop.type("sloth app run -- tar -xC /srv/files <shop.tar")
    write_entry_without_health(site)
    site.laptop.type("sloth up")
    run_pipeline(site, "restart")
    assert run_pipeline(site, "exec", "-- cat /srv/files/written").strip() == "first"


def test_revoked_credential_is_refused(site):
    site.laptop.type("sloth app revoke shop --user ci")
    assert "version" not in run_pipeline(site, "logs", code=None)
