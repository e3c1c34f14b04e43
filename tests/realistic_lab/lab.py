"""Empty hosts, a mirror, a bucket and an operator, for tests, benchmarks and trials by hand."""

from __future__ import annotations

import os
import secrets
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

import yaml

from tests import tools
from tests.e2e.cluster import Bed
from tests.e2e.test_existing_hosts import Hosts, container_at
from tests.mirrored import mirror
from tests.realistic_lab.bucket import Bucket
from tests.realistic_lab.laptop import HOME, Laptop
from tests.realistic_lab.network import Network, describe_cluster, run

MB = 1_000_000
VOLUME_BYTES = 2500 * MB
_KEY_VARIABLES = {
    "accessKey": "BACKUP_ACCESS_KEY",
    "secretKey": "BACKUP_SECRET_KEY",
    "nodeAccessKey": "NODE_ACCESS_KEY",
    "nodeSecretKey": "NODE_SECRET_KEY",
}

_WAIT_FOR_BACKUP = 'while [ "$(systemctl is-active sloth-backup.service)" = activating ]; do sleep 1; done'
_READ_BACKUP_NAME = """! systemctl is-failed -q sloth-backup.service && cut -d' ' -f2 /var/lib/sloth/backup/sent ||
{ journalctl -n 50 -u sloth-backup; false; }"""
_MISS_A_DAY = """last_start() { systemctl show -p InactiveExitTimestampMonotonic sloth-backup.service; }
before=$(last_start)
systemctl is-active -q sloth-backup.timer
systemctl stop sloth-backup.timer
touch -d yesterday /var/lib/systemd/timers/stamp-sloth-backup.timer
systemctl start sloth-backup.timer
while [ "$(last_start)" = "$before" ]; do sleep 0.2; done"""


class Lab:
    """Only `laptop` is behind the slow line. The methods here reach the hosts past it."""

    def __init__(self, folder: Path, hosts: Sequence[str], stack: ExitStack, artifacts: Path) -> None:
        self.folder = folder
        self.name = f"t{secrets.token_hex(3)}"
        self.members: Sequence[str] = ()  # the hosts in the spec; the first is the control plane
        self.hosts = Hosts(Bed(folder, self.name))
        stack.callback(self.hosts.delete)  # with the network
        network = Network(self.name, stack)
        self.hosts.make(hosts)
        self._find_containers()
        self.hosts.mirror = artifacts
        self.hosts.serve()
        self.bucket = Bucket(network, folder / "ceph", self.name)
        owner, node = self.bucket.owner_key, self.bucket.node_key
        env = dict(zip(_KEY_VARIABLES.values(), (owner.access, owner.secret, node.access, node.secret), strict=True))
        self.laptop = Laptop(network, folder / "laptop", self.hosts.cgroup, env | {"AWS_EC2_METADATA_DISABLED": "true"})
        self.laptop.write("id", (folder / "id").read_text())
        # Drills and earlier releases need a copy of Kubernetes on the computer, which takes minutes on the line.
        self.write_spec(hosts[:1], {})
        with self.laptop.line.lift_download_limit():
            self.laptop.type("sloth mirror create && rm -f sloth.lock")

    def describe_host(self, host: str) -> dict[str, str]:
        """Return the host's entry for a pool, without a name."""
        return {"address": self.hosts.addresses[host], "hostKey": self.hosts.keys[host]}

    def write_spec(self, hosts: Sequence[str], volumes: Mapping[str, object], **fields: object) -> None:
        """Write the operator's sloth.yaml. Nodes are named by position, so that new hosts take the place of lost ones."""
        self.members = hosts
        control, *workers = ({"name": f"h{number}", **self.describe_host(host)} for number, host in enumerate(hosts, 1))
        pools = [{"name": "control", "role": "control-plane", "provider": "ssh", "hosts": [control]}]
        if workers:
            pools.append({"name": "work", "role": "worker", "provider": "ssh", "hosts": workers})
        keys = {field: {"env": variable} for field, variable in _KEY_VARIABLES.items()}
        spec = {
            "providers": {"ssh": {"user": "root", "key": {"file": f"{HOME}/id"}}},
            "artifacts": {"source": "mirror", "mirror": self.hosts.url},
            # Hardly ever due: tests start the timer's service themselves, and so know which copy is the last.
            "backup": {"to": self.bucket.place, **keys, "schedule": "0 0 29 2 *", "volumes": volumes},
            "pools": pools,
            **fields,
        }
        self.laptop.write("sloth.yaml", yaml.safe_dump(describe_cluster(self.name, spec), sort_keys=False))

    def inside(self, host: str, script: str, stdin: str | bytes = b"") -> str:
        """Run a script as root on a host."""
        return run("docker", "exec", "-i", self.containers[host], "bash", "-eo", "pipefail", "-c", script, stdin=stdin)

    def kubectl(self, *words: str, stdin: str = "") -> str:
        """Run the control-plane host's own kubectl."""
        container = self.containers[self.members[0]]
        return run("docker", "exec", "-i", container, "kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", *words, stdin=stdin)

    def import_image(self, archive: Path) -> None:
        """Give the nodes an image, in place of a registry."""
        for host in self.members:
            self.inside(host, "ctr -n k8s.io images import -", archive.read_bytes())

    def offer_image(self, archive: Path, hosts: Sequence[str]) -> None:
        """Stand in for a registry: each host imports the image as soon as sloth has started containerd there."""
        for host in hosts:
            file = self.inside(host, "mktemp -p /srv")
            run("docker", "cp", "--follow-link", archive, f"{self.containers[host]}:{file}")
            self.inside(host, f"systemd-run sh -c 'until ctr -n k8s.io images import {file}; do sleep 3; done'")

    def run_scheduled_backup(self) -> None:
        """Start what the timer starts, and wait for its end."""
        self.inside(self.members[0], "systemctl start sloth-backup.service || { journalctl -n 50 -u sloth-backup; false; }")

    def wait_for_first_backup(self) -> str:
        """Wait for the backup that `up` has started, and return its name."""
        return self.inside(self.members[0], f"{_WAIT_FOR_BACKUP}\n{_READ_BACKUP_NAME}")

    def fire_backup_timer(self) -> str:
        """Make the timer catch up on a missed day. Wait for that backup, and return its name."""
        return self.inside(self.members[0], "\n".join((_WAIT_FOR_BACKUP, _MISS_A_DAY, _WAIT_FOR_BACKUP, _READ_BACKUP_NAME)))

    def destroy_hosts(self, *hosts: str) -> None:
        """Delete hosts with their disks."""
        run("docker", "rm", "--force", "--volumes", *(self.containers[host] for host in hosts))

    def reinstall_hosts(self) -> None:
        """Put empty hosts at the same addresses. They have new host keys, and admit the new key in the file `id`."""
        addresses = self.hosts.addresses
        self.destroy_hosts(*addresses)
        self.hosts.make(list(addresses))
        assert self.hosts.addresses == addresses
        self._find_containers()

    def _find_containers(self) -> None:
        self.containers = {name: container_at(self.hosts, name) for name in self.hosts.addresses}


@contextmanager
def realistic_lab(hosts: Sequence[str], artifacts: Path | None = None) -> Iterator[Lab]:
    """Create a lab with hosts of these names, and delete it afterwards. `artifacts` replaces this machine's mirror."""
    if os.geteuid():
        tools.missing("only root can limit the operator's line")
    tools.system("tc", "iproute2")
    # Not below /tmp, which may be in memory.
    with tempfile.TemporaryDirectory(prefix="sloth-lab-", dir="/var/tmp") as folder, ExitStack() as stack:
        yield Lab(Path(folder), hosts, stack, artifacts or mirror())
