"""Gitea on three control-plane hosts, with a replicated database and a bucket, and a visitor who writes every second."""

from __future__ import annotations

import base64
import http.client
import json
import os
import secrets
import shutil
import socket
import ssl
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from pathlib import Path

import yaml

from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from tests.e2e.cluster import eventually
from tests.e2e.long.addons.servers import self_signed
from tests.e2e.postgres_image import write_official_archive
from tests.home.mirror import fill_mirror
from tests.lab.apt_archive import Archive
from tests.mirrored import mirror
from tests.realistic_lab import gitea
from tests.realistic_lab.lab import Lab, realistic_lab
from tests.realistic_lab.network import run

HOSTS = ("h1", "h2", "h3")
SPARES = ("s1", "s2", "s3")
DOMAIN = "git.example.test"
_LOGIN = "visitor:a-long-password"
_PACKAGE = "/api/packages/visitor/generic/uploads/1"
_LABELS = "/api/v1/orgs/rows/labels"
_READ_BOOT = "cut -d' ' -f22 /proc/1/stat"
_CONNECT_SECONDS = 1  # before the visitor tries the domain's next address


@dataclass
class Writes:
    """The names that the site has acknowledged, each with the Unix time of the response."""

    rows: dict[str, float] = field(default_factory=dict)
    uploads: dict[str, float] = field(default_factory=dict)

    def measure_outage(self, since: float) -> float:
        """Return the longest time without an acknowledged row or without an acknowledged upload."""
        times = ([since, *(at for at in each.copy().values() if at > since), time.time()] for each in (self.rows, self.uploads))
        return max(later - earlier for each in times for earlier, later in pairwise(each))


class ThreeServers:
    """The domain has a record for each of `hosts`."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.laptop = lab, lab.laptop
        self.hosts: Sequence[str] = HOSTS
        self.writes = Writes()
        self._certificate, self._key = self_signed(lab.folder, f"DNS:{DOMAIN}", days=90)
        self._tls = ssl.create_default_context(cafile=self._certificate)
        for archive in (write_official_archive(lab.folder), gitea.write_image(lab.folder, "1")):
            lab.offer_image(archive, list(lab.containers))

    def describe_entry(self, replicas: int) -> dict:
        variables = {f"DB_{key.upper()}": {"database": key} for key in ("host", "user", "password")}
        values = {
            "image": "sloth.test/gitea:1",
            "port": 3000,
            "health": "/api/v1/version",
            "domain": DOMAIN,
            "tlsSecret": "own",
            "database": {"replicas": replicas},
            "bucket": "garage",
            "volume": "none",
            "migrate": "gitea migrate",
            "env": {**variables, "BUCKET": {"bucket": "name"}},
        }
        return {"name": "git", "use": "app", "values": values}

    def write_spec(self, replicas: int = 3, **fields: object) -> None:
        self.lab.write_spec(self.hosts, {}, addons=[self.describe_entry(replicas)], **fields)
        document = yaml.safe_load((self.laptop.home / "sloth.yaml").read_text())
        control, workers = document["spec"]["pools"]
        document["spec"]["pools"] = [{**control, "hosts": control["hosts"] + workers["hosts"]}]
        self.laptop.write("sloth.yaml", yaml.safe_dump(document, sort_keys=False))

    def publish(self, replicas: int = 3) -> None:
        """Create the cluster and the site, with the visitor's account."""
        self.write_spec(replicas)
        self.laptop.type("sloth up --yes")
        self.kubectl("create", "secret", "tls", "own", *self._copy_certificate())
        name, password = _LOGIN.split(":")
        account = f"--username {name} --password {password} --email {name}@example.test --must-change-password=false --admin"
        self.laptop.type(f"sloth app exec git -- gitea admin user create {account}")
        eventually(lambda: self.request("POST", "/api/v1/orgs", {"username": "rows"}), 120)

    def _copy_certificate(self) -> list[str]:
        for file in (self._certificate, self._key):
            self.lab.inside(self.hosts[0], f"cat >/root/{file.name}", file.read_text())
        return [f"--cert=/root/{self._certificate.name}", f"--key=/root/{self._key.name}"]

    def kubectl(self, *words: str, host: str = "") -> str:
        container = self.lab.containers[host or self.hosts[0]]
        return run("docker", "exec", container, "kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "-n", "git", *words)

    def find_primary(self, host: str = "") -> str:
        """Return the host of the database's primary."""
        node = self.kubectl("get", "pods", "-l", "cnpg.io/instanceRole=primary", "-o", "jsonpath={..nodeName}", host=host)
        return self.hosts[int(node[-1]) - 1]

    def await_all_pods(self) -> None:
        def check() -> None:
            pods = json.loads(self.kubectl("get", "pods", "-A", "-o", "json"))["items"]
            pods = [pod for pod in pods if pod["status"]["phase"] not in ("Succeeded", "Failed")]
            ready = [
                pod
                for pod in pods
                if ("Ready", "True") in ((c["type"], c["status"]) for c in pod["status"].get("conditions", ()))
            ]
            assert ready == pods, [pod["metadata"]["name"] for pod in pods if pod not in ready]
            assert sum(pod["metadata"]["labels"].get("cnpg.io/podRole") == "instance" for pod in pods) == 3

        eventually(check, 900, every=5)

    def measure_power_cut(self, host: str) -> float:
        """Kill the host, and start it when the site works without it. Return the longest outage until all pods are back."""
        start = time.time()
        run("docker", "kill", self.lab.containers[host])
        time.sleep(10)
        self.await_writes()
        run("docker", "start", self.lab.containers[host])
        time.sleep(30)  # until its pods no longer show their status from before
        self.await_all_pods()
        self.await_writes()
        return self.writes.measure_outage(start)

    def measure_window(self) -> float:
        """Open a maintenance window with an update that reboots all hosts in turn. Return the longest outage."""
        for host in self.hosts:
            Archive(partial(self.lab.inside, host)).outdate("lab-ssl", postinst="touch /run/reboot-required")
            run("docker", "update", "--restart=always", self.lab.containers[host])  # else a reboot switches it off
        boots = {host: self.lab.inside(host, _READ_BOOT) for host in self.hosts}
        self.laptop.download_wheels(["state"], self.lab.inside(self.hosts[0], "python3 -V").split()[1])
        self.write_spec(maintenance={"window": time.strftime("%-M %-H * * *", time.gmtime()), "updates": ["os"]})
        with self.laptop.line.lift_download_limit():
            self.laptop.type("PIP_NO_INDEX=1 PIP_FIND_LINKS=/lab/wheels sloth up --yes")
        start = time.time()
        eventually(partial(self._hurry_maintenance, boots), 1800, every=10)
        for host in self.hosts:
            run("docker", "update", "--restart=no", self.lab.containers[host])
        self.await_all_pods()
        self.await_writes()
        return self.writes.measure_outage(start)

    def _hurry_maintenance(self, boots: Mapping[str, str]) -> None:
        """Make the next maintenance run due, and fail until all hosts have rebooted and accept pods."""
        assert all(self.lab.inside(host, "systemctl show --value -p MainPID sloth-maintain") == "0" for host in self.hosts)
        waiting = [host for host, boot in boots.items() if self.lab.inside(host, _READ_BOOT) == boot]
        waiting += self.kubectl("get", "nodes", "-o", "name", "--field-selector", "spec.unschedulable=true").split()
        for host in self.hosts if waiting else ():
            self.lab.inside(host, f"touch -c -d @0 {MAINTENANCE_STATE_FILE}")
        assert not waiting

    def request(self, method: str, path: str, body: object = None) -> bytes:
        """Send the request once, to the first address that accepts a connection. Anything but success is an AssertionError."""
        headers = {"Authorization": f"Basic {base64.b64encode(_LOGIN.encode()).decode()}"}
        if isinstance(body, dict):
            headers["Content-Type"], body = "application/json", json.dumps(body)
        with closing(http.client.HTTPConnection(DOMAIN)) as connection:
            try:
                connection.sock = self._tls.wrap_socket(self._connect(), server_hostname=DOMAIN)
                connection.request(method, path, body, headers)
                response = connection.getresponse()
                content = response.read()
            except (OSError, http.client.HTTPException) as error:
                raise AssertionError(f"{path}: {error!r}") from error
        assert response.status in (200, 201), f"{path}: {response.status} {content[:200]!r}"
        return content

    def _connect(self) -> socket.socket:
        for host in secrets.SystemRandom().sample(list(self.hosts), len(self.hosts)):
            try:
                connected = socket.create_connection((self.lab.hosts.addresses[host], 443), timeout=_CONNECT_SECONDS)
            except OSError:
                continue
            connected.settimeout(10)
            return connected
        raise ConnectionError("no address accepts a connection")

    def _write_row(self, name: str) -> None:
        self.request("POST", _LABELS, {"name": name, "color": "#000000"})
        self.writes.rows[name] = time.time()

    def _upload(self, name: str) -> None:
        self.request("PUT", f"{_PACKAGE}/{name}", name * 1000)
        self.writes.uploads[name] = time.time()

    @contextmanager
    def visit(self) -> Iterator[None]:
        """Write a row and an upload every second throughout the block."""
        stop = threading.Event()
        threads = [threading.Thread(target=_repeat, args=(write, stop)) for write in (self._write_row, self._upload)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    def await_writes(self) -> None:
        """Wait until rows and uploads have been acknowledged without a pause for ten seconds."""

        def check() -> None:
            assert self.writes.measure_outage(time.time() - 10) < 5

        eventually(check, 600, every=1)

    def forget_writes(self, since: float) -> None:
        """Forget the writes that a restore has undone."""
        for written in (self.writes.rows, self.writes.uploads):
            for name in [name for name, at in written.copy().items() if at > since]:
                del written[name]

    def read_rows(self) -> set[str]:
        return set(self.laptop.type("sloth app psql git -- -Atc 'select name from label'", quiet=True).split())

    def list_lost(self) -> list[str]:
        """List the acknowledged rows and uploads that the site does not have."""
        rows, uploads = list(self.writes.rows), list(self.writes.uploads)
        lost = sorted(set(rows) - self.read_rows())
        return lost + [name for name in uploads if self._download(name) != name * 1000]

    def _download(self, name: str) -> str:
        """Gitea counts a download in the database, whose commits can stall during a base backup on a busy machine."""
        bodies: list[bytes] = []
        eventually(lambda: bodies.append(self.request("GET", f"{_PACKAGE}/{name}")), 120)
        return bodies[0].decode()


def _repeat(write: Callable[[str], None], stop: threading.Event) -> None:
    while not stop.wait(1):
        try:
            write(secrets.token_hex(8))
        except AssertionError as failure:
            print(f"{time.strftime('%T')} {str(failure)[:200]}", flush=True)


@contextmanager
def three_servers(kind: type[ThreeServers] = ThreeServers, spares: Sequence[str] = SPARES) -> Iterator[ThreeServers]:
    """Create the lab with three empty hosts and the `spares`, and delete it afterwards."""
    with tempfile.TemporaryDirectory(prefix="site-", dir=cache_dir()) as folder:
        artifacts = shutil.copytree(mirror(), Path(folder) / "mirror", copy_function=os.link)
        fill_mirror(artifacts, [], ("traefik", "cloudnative-pg", "garage"))
        with realistic_lab([*HOSTS, *spares], artifacts) as lab:
            yield kind(lab)
