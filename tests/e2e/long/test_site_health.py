"""One server watches its site: each fault is one message within two maintenance runs, and one more when it is over."""

import base64
import json
import os
import sys
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest
import yaml

from sloth.model.maintenance_settings import MAINTENANCE_INTERVAL, MAINTENANCE_STATE_FILE
from sloth.runtime.maintenance.pack_sloth_code import select_pins
from tests.applications.sites.stage import issue_certificate
from tests.e2e.cluster import eventually
from tests.realistic_lab.miniflux import NEW, PASSWORD, REPOSITORY, write_image
from tests.realistic_lab.network import run
from tests.realistic_lab.site import site_lab

pytestmark = pytest.mark.timeout(3600)  # the first run builds the programs
DOMAIN = "news.example.test"
# Without `health`, its pod stays ready through every fault.
ENTRY = """\
- name: news
  use: app
  values:
    image: {image}
    port: 8080
    domain: {domain}
    envFile: news.env
    database: postgres
    jobs: {{report: {{schedule: "0 0 29 2 *", command: {job}}}}}
"""
ONLY_500 = r"""[ "$1" = respond ] || exec busybox nc -ll -p 8080 -e /usr/bin/miniflux respond
while read -r line && [ ${#line} -gt 1 ]; do :; done
printf 'HTTP/1.0 500 Internal Server Error\r\nContent-Length: 0\r\n\r\n'"""


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["content"])
        self.send_response(204)
        self.end_headers()


class Server:
    """The site's host, whose maintenance runs only when a test starts it."""

    def __init__(self, site, messages):
        self.site, self.lab, self.laptop, self._messages = site, site.lab, site.laptop, messages

    def deploy(self, *args, **fields):
        self.write_spec(*args, **fields)
        return self.type("sloth up --yes")

    def type(self, line):
        return self.laptop.type(f"PIP_NO_INDEX=1 PIP_FIND_LINKS=/lab/wheels {line}")

    def write_spec(self, tag=NEW, job="busybox true", replicas=1, *, has_backup=False, **fields):
        self.site.write_spec(["server"], ENTRY.format(image=f"{REPOSITORY}:{tag}", domain=DOMAIN, job=job))
        document = yaml.safe_load((self.laptop.home / "sloth.yaml").read_text())
        document["spec"]["notify"] = {"url": {"file": "webhook"}}
        document["spec"] |= fields
        document["spec"]["addons"][-1]["values"]["replicas"] = replicas
        if not has_backup:
            del document["spec"]["backup"]
        self.laptop.write("sloth.yaml", yaml.safe_dump(document))

    def kubectl(self, *words):
        return self.lab.kubectl("--namespace=news", *words)

    def request(self, path="/", options="", code=0):
        return self.laptop.type(f"curl -sk -o /dev/null -w '%{{http_code}}' {options} 'https://{DOMAIN}{path}'", code)

    def wait_for_status(self, status):
        def check():
            assert self.request(code=None) == status

        eventually(check, 180, every=2)

    def maintain(self, runs):
        """Return the lines that so many runs send. Each run finds the problems of the last one a period older."""
        for _ in range(runs):
            start = f"touch -c -d @0 {MAINTENANCE_STATE_FILE}; touch /run/due; systemctl start sloth-maintain; rm /run/due"
            print(self.lab.inside("server", f"{start}; journalctl -u sloth-maintain -n 8 -o cat"), flush=True)
            state = json.loads(self.lab.inside("server", f"cat {MAINTENANCE_STATE_FILE}"))
            state["seen"] = {key: since - MAINTENANCE_INTERVAL for key, since in state["seen"].items()}
            state["serial"] += 1
            self.lab.inside("server", f"cat >{MAINTENANCE_STATE_FILE}", json.dumps(state) + "\n")
        lines = [line for message in self._messages for line in message.splitlines()]
        self._messages.clear()
        return lines

    def expect_one_message(self, *words):
        (line,) = self.maintain(2)
        assert all(word in line for word in words), line
        assert not self.maintain(1)
        return line.partition("Next: ")[2]

    def run_job(self, name, condition):
        self.kubectl("create", "job", name, "--from=cronjob/news-report")
        self.kubectl("wait", f"job/{name}", f"--for=condition={condition}", "--timeout=180s")

    def serve_certificate(self, data):
        def check():
            served = self.laptop.type(f"curl -sk -o /dev/null -w '%{{certs}}' https://{DOMAIN} | grep -A1 BEGIN")
            assert base64.b64decode(data["tls.crt"]).decode().splitlines()[1] in served

        self.kubectl("patch", "secret/news-tls", "--patch", json.dumps({"data": data}))
        eventually(check, 60, every=2)


@contextmanager
def serve_site(releases=1):
    with (
        site_lab(["server"], releases) as site,
        ThreadingHTTPServer((urlsplit(site.lab.hosts.url).hostname, 0), Webhook) as webhook,
    ):
        laptop = site.laptop
        site.offer_image(write_image(laptop.programs, NEW))
        site.offer_image(write_image(laptop.programs, "only-500", ONLY_500))
        site.point_name(DOMAIN, "server")
        laptop.write("news.env", f"RUN_MIGRATIONS=1\nCREATE_ADMIN=1\nADMIN_USERNAME=admin\nADMIN_PASSWORD='{PASSWORD}'\n")
        laptop.write("webhook", "http://{}:{}/".format(*webhook.server_address))
        python = site.lab.inside("server", "python3 -V").split()[1]
        pins = [f"{pin.name}=={pin.version}" for pin in select_pins([])]
        options = ["--quiet", "--no-deps", "--only-binary=:all:", f"--python-version={python}"]
        run(sys.executable, "-m", "pip", "download", *options, "--dest", laptop.programs / "wheels", *pins)
        drop_in = "install -Dm644 /dev/stdin /etc/systemd/system/sloth-maintain.service.d/lab.conf"
        factor = f"Environment=SLOTH_TIMEOUT_FACTOR={os.environ.get('SLOTH_TIMEOUT_FACTOR', '1')}"
        site.lab.inside("server", drop_in, f"[Unit]\nConditionPathExists=/run/due\n[Service]\n{factor}\n")
        webhook.messages = []
        threading.Thread(target=webhook.serve_forever).start()
        try:
            yield Server(site, webhook.messages)
        finally:
            webhook.shutdown()


@pytest.fixture(scope="module")
def server():
    with serve_site() as made:
        yield made


def test_up_ends_with_the_address_or_the_record_to_create(server):
    assert f"news: https://{DOMAIN} responds with 200" in server.deploy().splitlines()[-2:]  # before `next:`
    server.site.neighbour.remove_name(DOMAIN)
    assert f"create the record {DOMAIN} A {server.lab.hosts.addresses['server']}" in server.deploy()
    server.site.point_name(DOMAIN, "server")


def test_wrong_passwords_give_no_message(server):
    for _ in range(2):
        assert server.request("/v1/me?[1-30]", "--user admin:wrong") == "401" * 30
        assert not server.maintain(1)
    assert json.loads(server.lab.inside("server", f"cat {MAINTENANCE_STATE_FILE}"))["tallies"]["news"]["requests"] >= 30
    server.laptop.type("sloth status")
    assert "is healthy" in server.laptop.type("sloth ask check deployment news/news")


def test_a_stopped_database(server):
    server.kubectl("scale", "statefulset/news-db", "--replicas=0")
    server.wait_for_status("500")
    command = server.expect_one_message(DOMAIN, "news-db")
    server.laptop.type(command)
    server.wait_for_status("200")
    server.expect_one_message("Well again", "news-db")


def test_an_image_that_responds_only_with_500(server):
    server.write_spec("only-500")
    assert "responds with 500 at its front page" in server.laptop.type("sloth up --yes", code=15)
    server.wait_for_status("200")
    server.deploy(replicas=0)  # without an old version, nothing is rolled back
    server.write_spec("only-500")
    assert "responds with 500" in server.laptop.type("sloth up --yes", code=4)
    command = server.expect_one_message("responds with 500")
    assert "responds with 500" in server.laptop.type(command, code=None)
    assert "responds with 500" in server.laptop.type("sloth status", code=15)
    server.deploy()
    server.expect_one_message("Well again", "responds with 500")


def test_a_job_that_fails(server):
    server.deploy(job="cat /no-report")
    server.run_job("first", "Failed")
    assert "no-report" in server.laptop.type(server.expect_one_message("news-report failed"))
    server.deploy()
    server.run_job("second", "Complete")
    server.expect_one_message("Well again", "news-report failed")


def test_a_certificate_with_five_days_left(server):
    server.site.neighbour.run("systemctl", "stop", "pebble")  # else cert-manager renews it at once
    server.serve_certificate(issue_certificate(DOMAIN, days=5))
    server.laptop.type(server.expect_one_message("expires in 5 days"))
    server.serve_certificate(issue_certificate(DOMAIN, days=89))
    server.expect_one_message("Well again", "expires in 5 days")
