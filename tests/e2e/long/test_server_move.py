"""A single server with a database and uploads moves to another host while clients write. The tests build on each other."""

import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import pairwise

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab.lab import MB
from tests.realistic_lab.miniflux import OLD, PASSWORD, REPOSITORY, Visitor, write_image
from tests.realistic_lab.orders import Orders
from tests.realistic_lab.site import site_lab
from tests.realistic_lab.uploads import IMAGE, Uploader, write_uploads_image

pytestmark = pytest.mark.timeout(3600)
HOSTS = ("old", "new")
NEWS, FILES = "news.example.test", "files.example.test"
BALLAST_BYTES = 200 * MB
ENTRIES = f"""\
- name: news
  use: app
  values:
    image: {REPOSITORY}:{OLD}
    port: 8080
    health: /healthcheck
    domain: {NEWS}
    envFile: news.env
    database: postgres
    migrate: miniflux -migrate
- name: files
  use: app
  values: {{image: "{IMAGE}", port: 8000, health: /, domain: {FILES}, volume: /data}}
"""


def specify(site, host, entries=ENTRIES):
    """Write the spec with this host as the only node, under the host's own name."""
    site.write_spec([host], entries)
    spec = (site.laptop.home / "sloth.yaml").read_text()
    site.laptop.write("sloth.yaml", spec.replace("name: h1\n", f"name: {host}\n"))


def deploy(site):
    site.offer_image(write_image(site.laptop.programs, OLD))
    site.laptop.write("news.env", f"CREATE_ADMIN=1\nADMIN_USERNAME=admin\nADMIN_PASSWORD='{PASSWORD}'\n")
    for domain in (NEWS, FILES):
        site.point_name(domain, "old")
    specify(site, "old", "")
    site.laptop.type("sloth up --yes")
    # The new host can get this image only from sloth.
    site.laptop.type(f"sloth images load /lab/{write_uploads_image(site.laptop.programs).name}")
    specify(site, "old")
    site.laptop.type("sloth up --yes")
    run_in_uploads(site, f"busybox head -c {BALLAST_BYTES} /dev/urandom >ballast")
    site.lab.run_scheduled_backup()


def run_in_uploads(site, script):
    return site.lab.kubectl("exec", "--namespace=files", "deployment/files", "--", "sh", "-ec", f"cd /data; {script}")


@pytest.fixture(scope="module")
def site():
    with site_lab(HOSTS) as made:
        deploy(made)
        yield made


def keep_writing(client, addresses, stop):
    """Write once a second, and return the times of the acknowledgements.

    After a failure, the client tries the other host, as if both hosts were in DNS.
    """
    times = []
    while not stop.wait(1):
        try:
            client.write_row()
            times.append(time.monotonic())
        except AssertionError:
            client.address = next(address for address in addresses if address != client.address)
    return times


@contextmanager
def writing(site, clients):
    """Let the clients write throughout the block, and print the longest time that each went without an acknowledgement."""
    addresses, stop = [site.lab.hosts.addresses[host] for host in HOSTS], threading.Event()
    with ThreadPoolExecutor() as pool:
        loops = [pool.submit(keep_writing, client, addresses, stop) for client in clients]
        try:
            wait_for_writes(clients)
            yield
            wait_for_writes(clients)
        finally:
            stop.set()
    for client, loop in zip(clients, loops, strict=True):
        gaps = sorted((round(later - earlier) for earlier, later in pairwise(loop.result())), reverse=True)
        print(f"{client.domain}: {len(client.written)} acknowledged writes; longest gaps in seconds: {gaps[:5]}", flush=True)


def wait_for_writes(clients):
    counts = [len(client.written) for client in clients]

    def check():
        assert all(len(client.written) >= count + 3 for client, count in zip(clients, counts, strict=True))

    eventually(check, 600, every=1)


def test_every_acknowledged_write_is_on_the_new_server(site):
    old, new = (site.lab.hosts.addresses[host] for host in HOSTS)
    clients = [Visitor(NEWS, old, site.authority), Uploader(FILES, old, site.authority)]
    ballast = run_in_uploads(site, "busybox md5sum ballast")
    specify(site, "new")
    plan = site.laptop.type("sloth plan")
    assert "moves to another node" in plan and "lost" not in plan
    assert "the only server moves" in plan and f"{NEWS} points at control-old, change it to {new}" in plan

    with writing(site, clients):
        said = site.laptop.type("sloth up --yes")

    assert f"set the record {NEWS} A {new}" in said
    for client in clients:
        client.address = new
        site.point_name(client.domain, "new")
        assert set(client.written) <= set(client.read_rows())
    assert run_in_uploads(site, "busybox md5sum ballast") == ballast
    assert site.lab.inside("old", "find /opt /var -name PG_VERSION -o -name ballast") == ""


def test_backups_and_wal_archiving_continue_on_the_new_server(site):
    site.lab.run_scheduled_backup()
    Visitor(NEWS, site.lab.hosts.addresses["new"], site.authority).write_row()
    Orders(site.lab).wait_for_batch()


def test_the_cluster_no_longer_needs_the_old_host(site):
    site.lab.destroy_hosts("old")
    assert site.lab.kubectl("get", "nodes", "--output=jsonpath={.items[*].metadata.name}") == "control-new"
    site.laptop.type("sloth plan --exit-code")
    assert f"https://{site.lab.hosts.addresses['new']}:6443" in site.laptop.type("sloth kubeconfig", quiet=True)
    status = json.loads(site.laptop.type("sloth status --output json 2>/dev/null", code=None))  # warns of the missing export
    assert [each["severity"] for each in status["data"]["applications"]] == ["healthy", "healthy"]
