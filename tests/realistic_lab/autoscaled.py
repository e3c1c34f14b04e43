"""A cluster at the fake Hetzner with one autoscaled pool, a site with its visitor, and pods that each need a node."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import datetime
from http.client import HTTPConnection, HTTPException
from typing import Any

import yaml

from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from tests.clouds.fakes.hcloud import SERVER
from tests.e2e.cluster import eventually
from tests.realistic_lab.hetzner import HetznerLab
from tests.realistic_lab.network import describe_cluster

CONTROL = ["control-1", "control-2", "control-3"]
SERVICE = "sloth-autoscaler"
_PORT = 30080
# Maintenance asks the cloud too, so it needs the lab's variables and driver, as the autoscaler's service does.
_DRIVE_MAINTENANCE = r"""folder=/run/systemd/system/sloth-maintain.service.d
sed 's/run_module("sloth"/run_module("sloth.cli.node_round"/' /lab/driver.py >/run/lab-round.py
cat >/run/lab-round.sh <<'END'
script=$(sed -n 's|^ExecStart=-/bin/sh ||p' /etc/systemd/system/sloth-maintain.service)
eval "$(sed 's|-m sloth.cli.node_round|/run/lab-round.py CGROUP|' $script)"
END
mkdir -p $folder
sed 's|sh /lab/serve.sh|-/bin/sh /run/lab-round.sh|' /lab/sloth-autoscaler.service.d/lab.conf >$folder/lab.conf
systemctl daemon-reload
"""
_WORKLOADS = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: site}
spec:
  replicas: 2
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: site}}
      containers:
        - name: site
          image: sloth.test/probe:1
          imagePullPolicy: Never
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 3}
          lifecycle: {preStop: {sleep: {seconds: 10}}}
---
apiVersion: v1
kind: Service
metadata: {name: site}
spec:
  type: NodePort
  selector: {app: site}
  ports: [{port: 8080, nodePort: PORT}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: job}
spec:
  replicas: 0
  selector: {matchLabels: {app: job}}
  template:
    metadata: {labels: {app: job}}
    spec:
      containers:
        - {name: job, image: "sloth.test/probe:1", imagePullPolicy: Never, resources: {requests: {cpu: CPU}}}
"""


class Autoscaled:
    """The pool `work` has one or two nodes. `off` is the control-plane node without power, if any."""

    def __init__(self, lab: HetznerLab) -> None:
        self.lab, self.cloud, self.type = lab, lab.cloud, lab.laptop.type
        self.off = ""
        self.visits = 0
        self.failed_visits: list[str] = []

    def write_spec(self) -> None:
        self.type("mkdir -m 700 .ssh && ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
        server = {"provider": "hcloud", "size": "cx33", "location": "fsn1"}
        spec = {
            "artifacts": {"source": "mirror", "mirror": self.lab.mirror},
            "host": {"authorizedKeys": [self.type("cat .ssh/id_ed25519.pub").strip()]},
            "access": {"ssh": ["auto"], "api": ["auto"], "ports": [_PORT]},
            "network": {"kubeProxy": {"nodePortAddresses": ["198.18.0.0/16"]}},
            "pools": [
                {"name": "control", "role": "control-plane", **server, "count": 3},
                {"name": "work", "role": "worker", **server, "autoscale": {"min": 1, "max": 2}},
            ],
        }
        self.lab.laptop.write("sloth.yaml", yaml.safe_dump(describe_cluster(self.lab.name, spec), sort_keys=False))

    def deploy(self) -> None:
        cpu = self.get("node/work-1")["status"]["allocatable"]["cpu"]
        millis = int(cpu[:-1]) if cpu.endswith("m") else 1000 * int(cpu)
        self.kubectl("apply -f -", _WORKLOADS.replace("PORT", str(_PORT)).replace("CPU", f"{millis * 55 // 100}m"))
        self.wait_until(lambda: self.list_hosts("site") == ["work-1"] * 2)

    def delete_home(self) -> None:
        """Leave what a colleague has: the repository and an SSH key."""
        self.type("find . -mindepth 1 ! -path ./sloth.yaml ! -path ./sloth.lock ! -path './.ssh*' -delete")

    def read_json(self, command: str) -> dict[str, Any]:
        """Return the data that a command prints on the laptop."""
        return json.loads(self.type(f"sloth {command} --output json 2>/dev/null", None, quiet=True))["data"]

    def kubectl(self, line: str, stdin: str = "") -> str:
        node = next(name for name in CONTROL if name != self.off)
        return self.lab.inside(node, f"kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=60s {line}", stdin)

    def get(self, line: str) -> dict[str, Any]:
        return json.loads(self.kubectl(f"get {line} -o json"))

    def list_hosts(self, app: str) -> list[str]:
        """List the node of each ready pod."""
        pods = [pod for pod in self.get(f"pods -A -l app={app}")["items"] if "deletionTimestamp" not in pod["metadata"]]
        return sorted(pod["spec"]["nodeName"] for pod in pods if _find_ready(pod))

    def find_active(self) -> str:
        """Return the node whose server cluster-autoscaler calls."""
        (node,) = self.list_hosts("cluster-autoscaler")
        return node

    def is_locked(self) -> bool:
        return bool(self.kubectl("get lease -n kube-system sloth --ignore-not-found -o jsonpath={.spec.holderIdentity}"))

    def run_jobs(self, count: int) -> None:
        self.kubectl(f"scale deployment/job --replicas={count}")

    @contextmanager
    def in_window(self) -> Iterator[None]:
        """Open a maintenance window for OS updates, and remove it from the spec afterwards."""
        text = (self.lab.laptop.home / "sloth.yaml").read_text()
        document = yaml.safe_load(text)
        document["spec"]["maintenance"] = {"window": time.strftime("%-M %-H * * *", time.gmtime()), "updates": ["os"]}
        self.read_all(_DRIVE_MAINTENANCE.replace("CGROUP", str(self.cloud.lab.cgroup)))
        self.lab.laptop.write("sloth.yaml", yaml.safe_dump(document, sort_keys=False))
        self.type("sloth up --yes")
        try:
            yield
        finally:
            print(*self.read_all("journalctl -u sloth-maintain -n 60"), sep="\n")
            self.lab.laptop.write("sloth.yaml", text)
            self.type("sloth up --yes --lock-timeout 10m")

    def hasten_maintenance(self) -> bool:
        """Make the next run due, unless one is under way. Return whether none is."""
        is_idle = set(self.read_all("systemctl show --value -p MainPID sloth-maintain")) == {"0"}
        if is_idle:
            self.read_all(f"touch -c -d @0 {MAINTENANCE_STATE_FILE}")
        return is_idle

    def wait_for_workers(self, *names: str) -> None:
        """Wait until Kubernetes and the cloud have just these, and the run has ended."""
        wanted = [*CONTROL, *names]
        self.wait_until(lambda: sorted(server.name for server in self.cloud.list_own(SERVER)) == wanted)
        self.wait_until(lambda: sorted(node["metadata"]["name"] for node in self.get("nodes")["items"]) == wanted)
        self.wait_until(lambda: not self.is_locked())

    def wait_for_growth(self) -> None:
        """Wait until two jobs run, and move one of the site's pods to the new node."""
        self.wait_for_workers("work-1", "work-2")
        self.wait_until(lambda: self.list_hosts("job") == ["work-1", "work-2"])
        log = self.kubectl("logs -n autoscaler deploy/cluster-autoscaler --timestamps").splitlines()
        for request in [line for line in log if "requesting" in line][-1:]:  # a pod that has restarted since has no such line
            ready = _find_ready(self.get("node/work-2"))["lastTransitionTime"]
            seconds = (datetime.fromisoformat(ready) - datetime.fromisoformat(request.split()[0])).total_seconds()
            print(f"{seconds:.0f} s from the request to Ready", flush=True)
        self.kubectl(f"delete pod {self.get('pods -l app=site')['items'][0]['metadata']['name']} --wait=false")
        self.wait_until(lambda: self.list_hosts("site") == ["work-1", "work-2"])

    def wait_until(self, condition: Callable[[], object], timeout: float = 420) -> None:
        def check() -> None:
            assert condition()

        try:
            eventually(check, timeout * self.lab.factor, every=5)
        except AssertionError:
            print(*self.read_all(f"journalctl -u {SERVICE} -n 60"), sep="\n")
            raise

    def read_all(self, script: str) -> list[str]:
        """Run a script on each running control-plane node."""
        return [self.lab.inside(node, script) for node in CONTROL if node != self.off]

    def print_memory(self) -> None:
        script = f"grep -E 'VmRSS|VmHWM' /proc/$(systemctl show --value -p MainPID {SERVICE})/status | xargs"
        print(f"{self.find_active()} is active", *self.read_all(script), sep="\n", flush=True)

    def visit(self, address: str) -> None:
        """Request the site once, without a second try."""
        self.visits += 1
        try:
            with closing(HTTPConnection(address, _PORT, timeout=5 * self.lab.factor)) as connection:
                connection.request("GET", "/")
                result: object = connection.getresponse().status
        except (OSError, HTTPException) as error:
            result = error
        if result != 200:
            self.failed_visits.append(f"{time.strftime('%T')}: {result!r}")

    @contextmanager
    def visited(self) -> Iterator[None]:
        """Visit the site twice a second, at the worker that is never removed."""
        ended, address = threading.Event(), self.cloud.find_server("work-1")["ipv4Address"]

        def keep_visiting() -> None:
            while not ended.wait(0.5):
                self.visit(address)

        visitor = threading.Thread(target=keep_visiting)
        visitor.start()
        try:
            yield
        finally:
            ended.set()
            visitor.join()


def _find_ready(item: dict[str, Any]) -> dict[str, str]:
    """Return a pod's or node's condition Ready; nothing unless it is true."""
    return next(
        (each for each in item["status"].get("conditions", ()) if (each["type"], each["status"]) == ("Ready", "True")), {}
    )
