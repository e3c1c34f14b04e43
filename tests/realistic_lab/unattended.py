"""Three control-plane hosts that look after themselves, a webhook on their bridge, and a visitor of their application."""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import yaml

from sloth.model.maintenance_settings import MAINTENANCE_INTERVAL, MAINTENANCE_STATE_FILE
from tests.e2e.cluster import eventually
from tests.e2e.probe_image import build_probe_image
from tests.realistic_lab.lab import Lab, realistic_lab
from tests.realistic_lab.network import run

HOSTS = ("a", "b", "c")
_SUDO_PASSWORD = "only-the-operator-knows"
_FURNISH = """
useradd -m -G sudo admin && echo admin:{password} | chpasswd
mv /root/.ssh /home/admin/ && chown -R admin: /home/admin/.ssh
printf 'PermitRootLogin no\\nAllowUsers admin\\n' >/etc/ssh/sshd_config.d/00-0wner.conf && systemctl reload ssh
cd /etc/systemd/system
for unit in sloth-maintain sloth-maintain-ssh; do
  mkdir $unit.service.d
  printf '[Service]\\nSlice=rounds.slice\\n' >$unit.service.d/lab.conf
  echo Environment=SLOTH_TIMEOUT_FACTOR={factor} >>$unit.service.d/lab.conf
done
"""
_READ_CPU = "cd /sys/fs/cgroup; [ ! -d unified ] || cd unified; sed -n 's/^usage_usec //p' rounds.slice/cpu.stat"
_APPLICATION = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      containers:
        - name: shop
          image: sloth.test/probe:1
          ports: [{containerPort: 8080, hostPort: 8080}]
          readinessProbe: {tcpSocket: {port: 8080}}
"""


class Unattended:
    """Only the nodes' own timers start rounds."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.gateway = urlsplit(lab.hosts.url).hostname or ""
        self.webhook = ""
        self.messages: list[str] = []
        self.heartbeats = 0
        self.visits = 0
        self.failed_visits: list[str] = []
        self.factor = os.environ.get("SLOTH_TIMEOUT_FACTOR", "1")

    def prepare(self) -> None:
        """Close the hosts to root, and give the operator a spec and the wheels that pip chooses for the hosts."""
        lab = self.lab
        for host in HOSTS:
            lab.inside(host, _FURNISH.format(password=_SUDO_PASSWORD, factor=self.factor))
            run("docker", "update", "--restart=always", lab.containers[host])  # else a reboot switches a container off
        lab.inside("c", "usermod --password '*' root && passwd --expire root")  # on the others it is locked
        lab.laptop.download_wheels(["state"], lab.inside("a", "python3 -V").split()[1])
        hosts = [{"name": host, **lab.describe_host(host)} for host in HOSTS]
        lab.write_spec(
            HOSTS,
            {},
            providers={"ssh": {"user": "admin", "key": {"file": "id"}, "sudoPassword": {"env": "SUDO_PASSWORD"}}},
            pools=[{"name": "node", "role": "control-plane", "provider": "ssh", "hosts": hosts}],
            selfHeal=["services"],
            maintenance={"window": "0 0 29 2 *"},
            notify={"url": {"env": "NOTIFY_URL"}, "heartbeat": {"file": "heartbeat"}},
            upgrade={"pause": "1s"},
        )
        lab.laptop.write("heartbeat", f"{self.webhook}/heartbeat\n")

    def create_cluster(self) -> None:
        self.type(f"NOTIFY_URL={self.webhook}/message sloth up --yes")
        self.type("sloth backup schedule --enable-versioning")
        self.lab.run_scheduled_backup()

    def type(self, line: str, code: int | None = 0) -> str:
        """Run a line on the laptop, without the webhook's address."""
        variables = f"SUDO_PASSWORD={_SUDO_PASSWORD} PIP_NO_INDEX=1 PIP_FIND_LINKS=/lab/wheels"
        return self.lab.laptop.type(f"export {variables}; {line}", code)

    @contextmanager
    def edit_spec(self) -> Iterator[dict]:
        document = yaml.safe_load((self.lab.laptop.home / "sloth.yaml").read_text())
        yield document["spec"]
        self.lab.laptop.write("sloth.yaml", yaml.safe_dump(document, sort_keys=False))

    def delete_home(self) -> None:
        """Leave what a colleague has: the repository and an SSH key."""
        self.type("find . -mindepth 1 ! -path ./sloth.yaml ! -path ./sloth.lock ! -path ./id -delete")

    def read_round(self, host: str = "a") -> dict:
        return json.loads(self.lab.inside(host, f"cat {MAINTENANCE_STATE_FILE}"))

    def wait_until(self, condition: Callable[[], object], timeout: float = 1200) -> None:
        """Let each node take its turn, so that there is a round every 100 seconds."""

        def check() -> None:
            is_idle = all(self.lab.inside(host, "systemctl show --value -p MainPID sloth-maintain") == "0" for host in HOSTS)
            assert is_idle
            if not condition():
                for host in HOSTS:
                    self.lab.inside(host, f"touch -c -d @0 {MAINTENANCE_STATE_FILE}")
                raise AssertionError("no round has done it")

        try:
            eventually(check, timeout * int(self.factor), every=10)
        except AssertionError:
            print(*(self.lab.inside(host, "journalctl -u sloth-maintain -n 60") for host in HOSTS), sep="\n")
            raise

    def take_messages(self) -> list[str]:
        """Wait for a message, and return all that are new."""
        self.wait_until(lambda: self.messages)
        taken, self.messages = self.messages, []
        print(*taken, sep="\n", flush=True)
        return taken

    def wait_for_rounds(self, count: int) -> None:
        wanted = self.heartbeats + count
        self.wait_until(lambda: self.heartbeats >= wanted)

    def deploy(self) -> None:
        self.lab.import_image(build_probe_image(self.lab.folder))
        self.lab.kubectl("label", "--overwrite", "namespace", "default", "pod-security.kubernetes.io/enforce=privileged")
        self.lab.kubectl("apply", "-f", "-", stdin=_APPLICATION)
        self.lab.kubectl("rollout", "status", "deployment/shop", "--timeout=600s")

    def visit(self) -> None:
        """Try the hosts in turn, as a browser tries the addresses of a name."""
        self.visits += 1
        failures = []
        for address in self.lab.hosts.addresses.values():
            try:
                with closing(HTTPConnection(address, 8080, timeout=3)) as connection:
                    connection.request("GET", "/")
                    status = connection.getresponse().status
            except (OSError, HTTPException) as error:
                failures.append(f"{address}: {error!r}")
                continue
            if status == 200:
                return
            failures.append(f"{address}: status {status}")
            break
        self.failed_visits.append(f"{time.strftime('%T')}, load {os.getloadavg()[0]:.0f}: {'; '.join(failures)}")
        print("failed visit at", self.failed_visits[-1], flush=True)

    @contextmanager
    def visited(self) -> Iterator[None]:
        """Visit the application twice a second."""
        ended = threading.Event()

        def keep_visiting() -> None:
            while not ended.wait(0.5):
                self.visit()

        visitor = threading.Thread(target=keep_visiting)
        visitor.start()
        try:
            yield
        finally:
            ended.set()
            visitor.join()

    def measure_idle(self, periods: int) -> dict[str, object]:
        """Return the CPU seconds of the timers, rounds, SSH servers and probes on each host, at the real pace."""

        def read_seconds() -> list[float]:
            return [int(self.lab.inside(host, _READ_CPU)) / 1e6 for host in HOSTS]

        before, heartbeats = read_seconds(), self.heartbeats
        time.sleep(periods * 2 * MAINTENANCE_INTERVAL + 20)  # the last round must end too
        cpu = [round(now - then, 2) for now, then in zip(read_seconds(), before, strict=True)]
        return {
            "cpu": cpu,
            "seconds": periods * 2 * MAINTENANCE_INTERVAL,
            "rounds": self.heartbeats - heartbeats,
            "load": os.getloadavg()[1],
        }


@contextmanager
def unattended_hosts() -> Iterator[Unattended]:
    """Create the hosts and the webhook, without a cluster yet, and delete them afterwards."""

    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            made.messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["content"])
            self._accept()

        def do_GET(self) -> None:
            made.heartbeats += 1
            self._accept()

        def _accept(self) -> None:
            self.send_response(204)
            self.end_headers()

    with realistic_lab(HOSTS) as lab:
        made = Unattended(lab)
        with ThreadingHTTPServer((made.gateway, 0), Webhook) as server:
            made.webhook = f"http://{made.gateway}:{server.server_port}"
            threading.Thread(target=server.serve_forever).start()
            try:
                made.prepare()
                with lab.laptop.line.lift_download_limit():  # each new home fetches Kubernetes again
                    yield made
            finally:
                server.shutdown()
