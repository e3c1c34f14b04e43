"""A container with systemd that runs the real backup scripts. Its pods are processes in cgroups with the kubelet's names."""

from __future__ import annotations

import json
import shlex
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from sloth.backup.names import MARK
from sloth.backup.remove_systemd_timer import OWN
from sloth.backup.scripts import render_template, send_to_folder
from tests.lab.mesh_lab import Lab, docker, eventually
from tests.unit.backup.material import keys

HOME = "/srv/pause"
# Prints the longest time for which it did not run, in seconds, whenever that time grows.
_HEARTBEAT = """
import time
longest, last = 0.0, time.monotonic()
while True:
    time.sleep(0.005)
    gap, last = time.monotonic() - last, time.monotonic()
    if gap > longest:
        longest = gap
        print(longest, flush=True)
"""


class PausingNode:
    """A worker that is also its own control-plane node. Volumes are the directories `HOME/volumes/NAME`."""

    def __init__(self, container: str) -> None:
        self.container = container
        self.pods: list[dict[str, Any]] = []
        self.cgroups: list[str] = []
        self.backups = 0
        self.reset()

    def run(self, command: str, *, check: bool = True) -> str:
        return docker("exec", self.container, "sh", "-ec", command, check=check, timeout=600)

    def write(self, path: str, text: str) -> None:
        docker("exec", "-i", self.container, "sh", "-c", f"cat >{path}", stdin=text.encode())

    def reset(self) -> None:
        """End all pods, delete all data, and install the scripts again."""
        self.end_pods()
        self.run(f"rm -rf {HOME} {OWN} /var/lib/sloth/backup; mkdir -p {HOME}/volumes {HOME}/place {OWN}; : >{HOME}/place/{MARK}")
        values = {"KUBECTL": f"sh {OWN}/kubectl", "PORT": "0", "ADDRESS": "127.0.0.1", "ABSENT": "absent"}
        files = {
            "pack": render_template("pack_volume.sh"),
            "pause": render_template("pause_pods.sh"),
            "serve": render_template("serve_volume.sh", NODE="worker").replace("reserve=20 ", "reserve=0 "),
            "volumes": render_template("copy_volumes.sh", **values),
            "kubectl": f"cat {HOME}/pods.json",
            "volumes.json": "{}",
            "nodes": "worker self\n",
            "send": send_to_folder(f"{HOME}/place"),
            "certificate.pem": keys().certificate,
        }
        script = "".join(f"printf %s {shlex.quote(text)} >{OWN}/{name}\n" for name, text in files.items())
        docker("exec", "-i", self.container, "sh", "-e", stdin=script.encode())

    def edit(self, program: str, old: str, new: str) -> None:
        text = self.run(f"cat {OWN}/{program}")
        assert old in text
        self.write(f"{OWN}/{program}", text.replace(old, new) + "\n")

    def use_cgroup_version(self, version: int) -> bool:
        """Let the scripts find only that freezer, by changing the container's mounts. Returns False if the kernel lacks it."""
        if version == 2:
            self.run("! mountpoint -q /sys/fs/cgroup/freezer || umount /sys/fs/cgroup/freezer")
        return self._find_root(version) != ""

    def start_pod(self, command: str, *volumes: str) -> str:
        """Run a shell command in the directory of the volumes. Returns the pod's cgroup."""
        uid = str(uuid.uuid4())
        if root := self._find_root(1):
            cgroup = f"{root}/kubepods/burstable/pod{uid}"
        else:
            cgroup = f"{self._find_root(2)}/kubepods.slice/kubepods-pod{uid.replace('-', '_')}.slice"
        self.run(f"mkdir -p {cgroup}/container")
        self.cgroups.append(cgroup)
        start = f"echo $$ >{cgroup}/container/cgroup.procs && cd {HOME}/volumes && {command}"
        docker("exec", "-d", self.container, "sh", "-c", start)
        self.add_pod(uid, "worker", *volumes)
        return cgroup

    def add_pod(self, uid: str, node: str, *volumes: str) -> None:
        spec = {
            "nodeName": node,
            "containers": [{"volumeMounts": [{"name": name} for name in volumes]}],
            "volumes": [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in volumes],
        }
        self.pods.append({"metadata": {"uid": uid}, "spec": spec, "status": {"phase": "Running"}})

    def start_python(self, program: str, *volumes: str) -> str:
        """Start a pod, and wait until its program has created the file `../ready`."""
        self.run(f"rm -f {HOME}/ready; cd {HOME}/volumes; mkdir -p {' '.join(volumes)}")
        cgroup = self.start_pod(f"exec python3 -c {shlex.quote(program)}", *volumes)
        self.wait_for(f"test -e {HOME}/ready")
        return cgroup

    def start_heartbeat(self, *volumes: str) -> None:
        """Start a pod that writes its longest interruption to the last line of `HOME/gaps`."""
        self.start_pod(f"exec python3 -c {shlex.quote(_HEARTBEAT)} >{HOME}/gaps", *volumes)
        self.wait_for(f"test -s {HOME}/gaps")

    def wait_for(self, condition: str) -> None:
        eventually(lambda: self.run(f"{condition} && echo yes", check=False) == "yes", timeout=300)

    def is_frozen(self, cgroup: str) -> bool:
        return self.run(f"cat {cgroup}/freezer.state 2>/dev/null || cat {cgroup}/cgroup.freeze") not in ("THAWED", "0")

    def end_pods(self) -> None:
        for cgroup in self.cgroups:
            processes = f"{cgroup}/container/cgroup.procs"
            self.run(f"while grep -q . {processes}; do xargs -r kill -KILL <{processes} || true; sleep 0.05; done")
        self.pods, self.cgroups = [], []

    def prepare_backup(self, *volumes: str, timeout_factor: int = 10) -> str:
        """Return the command that backs up these volumes. Earlier volumes have a larger capacity."""
        self.backups += 1
        listed = [
            {"id": f"shop/{name}", "volume": name, "claim": f"shop/{name}", "node": "worker", "path": f"{HOME}/volumes/{name}"}
            | {"mounted": False, "capacity": f"{len(volumes) - index}Gi"}
            for index, name in enumerate(volumes)
        ]
        self.write(f"{OWN}/select.jq", json.dumps({"absent": [], "groups": [{"volumes": listed[::-1]}]}))
        self.write(f"{HOME}/pods.json", json.dumps({"items": self.pods}))
        settings = f"SLOTH_TIMEOUT_FACTOR={timeout_factor} BASES={HOME}/bases CONTEXT=test"
        copy = f"{settings} sh {OWN}/volumes copy backup{self.backups} {HOME}/work"
        return f"rm -rf {HOME}/work; mkdir {HOME}/work; {copy}; ! test -e {HOME}/work/bases || mv {HOME}/work/bases {HOME}"

    def back_up(self, *volumes: str, timeout_factor: int = 10) -> dict[str, Any]:
        """Return the manifest's fields for the volumes. Like a service, the scripts ignore SIGPIPE."""
        return json.loads(self.run(f"trap '' PIPE; {self.prepare_backup(*volumes, timeout_factor=timeout_factor)}"))

    def fetch(self, path: str, target: Path) -> None:
        with target.open("wb") as file:
            subprocess.run(["docker", "exec", self.container, "cat", path], stdout=file, check=True)

    def _find_root(self, version: int) -> str:
        return self.run(f"findmnt -n -o TARGET -t {'cgroup -O freezer' if version == 1 else 'cgroup2'}", check=False)


@contextmanager
def open_pausing_node() -> Iterator[PausingNode]:
    lab = Lab()
    try:
        [node] = lab.cluster(1).nodes
        yield PausingNode(lab.container(node.name))
    finally:
        lab.close()
