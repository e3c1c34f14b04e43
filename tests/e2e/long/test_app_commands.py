"""Gitea with two folders, a database, a worker and a job, operated with `sloth app`. The tests build on each other, in order."""

import json
import shlex
import socket
import threading
from contextlib import contextmanager

import pytest

from tests.e2e.cluster import eventually
from tests.realistic_lab import gitea
from tests.realistic_lab.miniflux import PASSWORD, Visitor
from tests.realistic_lab.registry import NAME as REGISTRY
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
DOMAIN = "git.example.test"
IMAGE = f"{REGISTRY}/gitea"
ENTRY = f"""\
- name: git
  use: app
  secrets: {{GREETING: {{file: greeting}}}}
  values:
    image: {IMAGE}:1
    port: 3000
    ports: {{ssh: {{port: 2222, public: 2222}}}}
    health: /api/healthz
    domain: {DOMAIN}
    envFile: git.env
    files: {{/etc/motd: motd}}
    database: postgres
    env: {{DB_HOST: {{database: host}}, DB_PASSWORD: {{database: password}}}}
    volume: FOLDERS
    migrate: gitea migrate
    workers:
      check:
        command: "trap exit TERM; while :; do echo $ROLE $(cat /build); sleep 5 & wait; done"
        env: {{ROLE: checker}}
        memory: 16Mi
    jobs: {{doctor: {{schedule: "0 HOUR 29 2 *", command: gitea doctor check}}}}
"""
BOTH = json.dumps(gitea.FOLDERS)
LIST_FILES = "sloth app exec -- sh -c 'sha256sum /etc/gitea/app.ini; find /var/lib/gitea/data/gitea-repositories -type f | sort'"


@pytest.fixture(scope="module")
def site():
    with site_lab(["server"]) as made:
        registry = made.start_registry()
        made.digests = {tag: registry.push(gitea.write_image(made.lab.folder, tag), "gitea", tag) for tag in ("1", "2")}
        for name, text in {"git.env": "TOKEN=plum-Harbour-71\n", "greeting": "hello", "motd": "welcome\n"}.items():
            made.laptop.write(name, text)
        made.point_name(DOMAIN, "server")
        yield made


@pytest.fixture(scope="module")
def visitor(site):
    return Visitor(DOMAIN, site.lab.hosts.addresses["server"], site.authority)


def write_spec(site, folders=BOTH, hour=3):
    site.write_spec(["server"], ENTRY.replace("FOLDERS", folders).replace("HOUR", str(hour)))


def on_terminal(line, typed=""):
    return (
        f"(sleep 25; printf {shlex.quote(typed)}; sleep 3) | script -qec {shlex.quote(line)} /dev/null"
        if typed
        else f"script -qec {shlex.quote(line)} /dev/null"
    )


def read_images(site):
    items = json.loads(site.lab.kubectl("get", "deployments,cronjobs", "--namespace=git", "--output=json"))["items"]
    pods = [item["spec"].get("jobTemplate", item)["spec"]["template"]["spec"] for item in items]
    assert len(pods) == 3
    containers = [container for pod in pods for container in (*pod["initContainers"], *pod["containers"])]
    return {container["image"] for container in containers if container["name"] != "await-services"}


def query(site, sql):
    return site.laptop.type(f"sloth app psql -- -Atc {shlex.quote(sql)}").strip()


@contextmanager
def require_no_failure(visitor):
    outcomes, stop = [], threading.Event()

    def repeat():
        while not stop.wait(0.1):
            try:
                outcomes.append(not visitor.request("/api/healthz"))
            except AssertionError as failure:
                outcomes.append(failure)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    print(f"{len(outcomes)} requests", flush=True)
    assert outcomes and not any(outcomes), list(filter(None, outcomes))


def test_a_folder_that_only_the_image_declares_is_kept(site):
    write_spec(site, gitea.FOLDERS[0])
    assert "keeps /etc/gitea" in site.laptop.type("sloth up")
    site.laptop.type("sloth app exec -- sh -c 'echo first | tee /var/lib/gitea/kept /etc/gitea/kept'")
    site.laptop.type("sloth app restart")
    assert site.laptop.type("sloth app exec -- cat /etc/gitea/kept").strip() == "first"
    assert read_images(site) == {f"{IMAGE}:1@{site.digests['1']}"}


def test_listing_the_second_folder_leaves_both_their_files(site, visitor):
    write_spec(site)
    assert "is down during the deploy" in site.laptop.type("sloth plan")
    site.laptop.type("sloth up")
    assert site.laptop.type("sloth app exec -- cat /etc/gitea/kept").strip() == "first"
    assert site.laptop.type("sloth app exec -- cat /var/lib/gitea/kept /etc/motd").split() == ["first", "welcome"]
    assert not site.laptop.type("sloth app exec -- find /var/lib/gitea -path '*/.folders/*'")
    eventually(lambda: visitor.request("/api/healthz"))
    with socket.create_connection((visitor.address, 2222), timeout=20) as connection:
        assert connection.recv(100).startswith(b"SSH-2.0")
    assert site.laptop.type("sloth app").split()[5:] == f"git 1 healthy Responds with 200 https://{DOMAIN}".split()


def test_run_has_the_variables_and_files_and_passes_on_input_and_exit_code(site, visitor):
    create = f"gitea admin user create --admin --username admin --password {shlex.quote(PASSWORD)} --email admin@example.test"
    site.laptop.type(f"sloth app run -- {create}")
    visitor.request("/api/v1/user/repos", {"name": "notes", "auto_init": True})
    line = "echo piped | sloth app run git -- sh -c 'echo $GREETING; cat - /var/lib/gitea/kept; exit 7'"
    assert site.laptop.type(line, code=7).split() == ["hello", "piped", "first"]
    shown = site.laptop.type(on_terminal("sloth app run -- sh -c 'seq 3; read line; echo got $line; exit 5'", "typed\\n"), code=5)
    assert [line for line in shown.split() if line.isdigit()] == ["1", "2", "3"] and "got typed" in shown
    assert site.laptop.type(on_terminal("sloth app run -- cat /build")).strip() == "1"
    assert not site.lab.kubectl("get", "jobs", "--namespace=git", "--output=name")
    assert "checker 1" in site.laptop.type("sloth app logs --tail 2")


def test_a_mistyped_tag_and_another_hour_of_the_job_fail_no_request(site, visitor):
    with require_no_failure(visitor):
        assert "not found" in site.laptop.type(f"sloth app deploy {IMAGE}:2.o", code=15)
        assert "the deploy of version 2.o failed" in site.laptop.type("sloth status", code=4)
        write_spec(site, hour=4)
        assert "migration" not in site.laptop.type("sloth up")
    assert "deploy" not in site.laptop.type("sloth status", code=None)


def test_a_pipeline_deploys_without_state_secrets_or_a_commit_and_a_rollback_keeps_every_file(site, visitor):
    files = site.laptop.type(LIST_FILES)
    assert "notes.git" in files
    pipeline = "mkdir -p ci && cp sloth.yaml sloth.lock motd ci && cd ci && XDG_DATA_HOME=$PWD/data XDG_CACHE_HOME=$PWD/cache"
    assert "run Job git/git-migration" in site.laptop.type(f"{pipeline} sloth app deploy {IMAGE}:2 --dry-run")
    assert site.laptop.count_bytes_of(f"{pipeline} sloth app deploy {IMAGE}:2") < 20_000_000
    assert read_images(site) == {f"{IMAGE}:2@{site.digests['2']}"}
    assert site.laptop.type("sloth app exec -p check -- sh -c 'cat /build; echo $TOKEN $GREETING'").split() == [
        "2",
        "plum-Harbour-71",
        "hello",
    ]
    planned = site.laptop.type("sloth plan")
    assert f"git keeps {IMAGE}:2" in planned and "nothing to change" in planned
    assert site.laptop.type(LIST_FILES) == files
    site.laptop.type("sloth app rollback --yes")
    assert "changed" not in site.laptop.type("sloth up")
    assert read_images(site) == {f"{IMAGE}:1@{site.digests['1']}"}
    assert site.laptop.type(LIST_FILES) == files
    eventually(lambda: visitor.request("/api/v1/repos/admin/notes/raw/README.md"))


def test_only_deploy_takes_the_new_build_of_a_tag(site, visitor):
    with require_no_failure(visitor):
        assert "as before" in site.laptop.type("sloth app deploy")
        digest = site.registry.push(gitea.write_image(site.lab.folder, "1-again"), "gitea", "1")
        site.laptop.type("sloth up")
    assert "running the migration" in site.laptop.type("sloth app deploy")
    assert read_images(site) == {f"{IMAGE}:1@{digest}"}


def test_a_dump_replaces_the_migrated_database(site, visitor):
    site.laptop.type("sloth kube exec -n git statefulset/git-db -- pg_dump -Fc >git.dump")
    query(site, "update repository set description = 'after the dump'")
    site.laptop.type("sloth app psql <git.dump")
    assert query(site, "select name, description from repository") == "notes|"
    eventually(lambda: visitor.request("/api/v1/repos/admin/notes"))
