"""Miniflux on one server, from ten lines to the loss of that server. The tests build on each other, in order."""

import json

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab.miniflux import NEW, OLD, PASSWORD, REPOSITORY, Visitor, write_image
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
DOMAIN = "news.example.test"
ENTRY = """\
- name: news
  use: app
  values:
    image: {image}
    port: 8080
    health: /healthcheck
    domain: {domain}
    envFile: news.env
    database: {database}
    migrate: miniflux -migrate
"""
# The worker copies what the job writes, so the page needs all three processes and their one volume.
SECOND_ENTRY = f"""\
- name: notes
  use: app
  secrets: {{GREETING: {{file: greeting}}}}
  values:
    image: {REPOSITORY}:{NEW}
    command: busybox httpd -f -p 8000 -h /data
    port: 8000
    domain: notes.example.test
    volume: {{path: /data, shared: true}}
    workers: {{copy: "until busybox cp /data/note /data/index.html; do sleep 1; done; sleep 9999"}}
    jobs: {{write: {{schedule: "* * * * *", command: "echo $GREETING >/data/new; busybox mv /data/new /data/note"}}}}
"""
# Tag -> the script in place of Miniflux, and what the error must quote.
BROKEN = {
    "missing": ("", f"{REPOSITORY}:missing"),
    "bad-migration": ('echo "no such table in $DATABASE_URL"; exit 1', "no such table"),
    "crash": ('[ "$1" = -migrate ] && exit; echo "cannot log in with $ADMIN_PASSWORD"; exit 3', "cannot log in"),
}


@pytest.fixture(scope="module")
def site():
    with site_lab(("server", "spare")) as made:
        made.offer_image(write_image(made.laptop.programs, OLD))
        made.laptop.write("news.env", f"CREATE_ADMIN=1\nADMIN_USERNAME=admin\nADMIN_PASSWORD='{PASSWORD}'\n")
        made.point_name(DOMAIN, "server")
        yield made


@pytest.fixture(scope="module")
def visitor(site):
    return Visitor(DOMAIN, site.lab.hosts.addresses["server"], site.authority)


def describe_entry(tag=NEW, database="postgres"):
    return ENTRY.format(image=f"{REPOSITORY}:{tag}", domain=DOMAIN, database=database)


def deploy(site, entries):
    site.write_spec(site.lab.members, entries)
    return site.laptop.type("sloth up")


def fail_to_deploy(site, entries):
    site.write_spec(site.lab.members, entries)
    return site.laptop.type("! sloth up")


def load_image(site, tag, script=""):
    site.laptop.type(f"sloth images load /lab/{write_image(site.laptop.programs, tag, script).name}")


def list_objects(site, kinds):
    return json.loads(site.lab.kubectl("get", kinds, "--namespace=news", "--output=json"))["items"]


def list_containers(site):
    """Return their IDs by pod, which every restart changes."""
    pods = [pod for pod in list_objects(site, "pods") if "deletionTimestamp" not in pod["metadata"]]
    return {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0].get("containerID") for pod in pods}


def wait_until_old_pods_are_gone(site):
    def check():
        assert len(list_objects(site, "pods")) == 2

    eventually(check, 180, every=2)


def test_ten_lines_and_one_command_give_https_and_the_redirect(site, visitor):
    assert len(ENTRY.splitlines()) <= 10
    assert f"https://{DOMAIN}" in deploy(site, describe_entry(OLD))
    eventually(visitor.check_health)  # Traefik reads the certificate a moment after it is issued
    assert visitor.read_version() == OLD
    assert f"validate w/ HTTP: http://{DOMAIN}:80/" in site.neighbour.run("journalctl", "--unit=pebble")
    redirect = site.laptop.type(f"curl -sS -o /dev/null -w '%{{http_code}} %{{redirect_url}}' http://{DOMAIN}/feeds?a=b")
    assert redirect == f"301 https://{DOMAIN}/feeds?a=b"


def test_a_second_up_changes_nothing(site):
    def read_versions():
        kinds = "deployments,statefulsets,secrets,configmaps,services,persistentvolumeclaims,ingresses"
        return [item["metadata"]["resourceVersion"] for item in list_objects(site, kinds)], list_containers(site)

    before = read_versions()
    assert "migration" not in site.laptop.type("sloth up")
    assert read_versions() == before


def test_a_new_image_is_migrated_and_no_request_fails(site, visitor):
    load_image(site, NEW)
    with visitor.require_no_failure():
        deploy(site, describe_entry())
        wait_until_old_pods_are_gone(site)
    assert visitor.read_version() == NEW
    assert visitor.read_rows() == visitor.written


@pytest.mark.parametrize("tag", BROKEN)
def test_a_broken_image_fails_up_while_the_old_one_serves(site, visitor, tag):
    script, evidence = BROKEN[tag]
    if script:
        load_image(site, tag, script)
    before = list_containers(site)
    password = site.lab.kubectl("get", "secret/news-db", "--namespace=news", "--template={{.data.password | base64decode}}")
    with visitor.require_no_failure():
        said = fail_to_deploy(site, describe_entry(tag))
        wait_until_old_pods_are_gone(site)
    assert evidence in said and (f"news runs as before, in version {NEW}" if script else "no pod was changed") in said
    assert PASSWORD not in said and password not in said
    assert list_containers(site) == before
    deploy(site, describe_entry())
    assert list_containers(site) == before


def test_every_row_of_a_backup_under_writes_outlives_the_server(site, visitor):
    site.laptop.type("sloth backup schedule --enable-versioning")
    containers, rows_before = list_containers(site), len(visitor.written)
    with visitor.require_no_failure():
        site.laptop.type("sloth backup create")
    assert list_containers(site) == containers
    visitor.write_row()  # too late for the backup, and perhaps for its log

    site.lab.destroy_hosts("server")
    advice = site.laptop.type("sloth recover", code=None)
    assert "sloth backup restore" in advice
    site.write_spec(["spare"], describe_entry())
    site.point_name(DOMAIN, "spare")
    visitor.address = site.lab.hosts.addresses["spare"]
    site.laptop.type("sloth backup restore --yes")

    eventually(visitor.check_health, 600, every=2)
    rows = visitor.read_rows()
    print(f"{len(rows)} rows are back: {rows_before} were written before the backup, {len(visitor.written) - 1} by its end")
    assert 0 < rows_before <= len(rows) <= len(visitor.written)
    assert rows == visitor.written[: len(rows)]
    visitor.written = rows
    visitor.write_row()


def test_a_rollback_skips_the_failed_deploys_and_no_request_fails(site, visitor):
    with visitor.require_no_failure():
        site.laptop.type("sloth addons rollback news --yes")
        wait_until_old_pods_are_gone(site)
    assert visitor.read_version() == OLD


def test_another_major_version_of_the_database_is_refused(site):
    before = list_containers(site)
    said = fail_to_deploy(site, describe_entry(database="{version: 17}"))
    assert "addons/postgres-major" in said and "pg_dump" in said
    assert list_containers(site) == before


def test_the_rows_outlast_the_removal_of_the_entry(site, visitor):
    site.write_spec(site.lab.members, describe_entry())
    site.laptop.type("sloth addons remove news --yes")
    site.lab.kubectl("wait", "pods", "--all", "--for=delete", "--namespace=news", "--timeout=180s")
    deploy(site, describe_entry())
    eventually(visitor.check_health)
    assert visitor.read_rows() == visitor.written


def test_a_second_entry_has_a_volume_a_worker_and_a_job(site):
    def check_page():
        assert site.neighbour.get("http://notes.example.test", site.authority) == "hello"

    before = list_containers(site)
    site.laptop.write("greeting", "hello")
    site.point_name("notes.example.test", site.lab.members[0])
    assert "second writer" not in deploy(site, describe_entry() + SECOND_ENTRY)
    eventually(check_page, 300, every=2)
    assert list_containers(site) == before
