"""The cheapest workload with a volume: a pod that only holds a claim, whose folder is filled from the host."""

from __future__ import annotations

import json
from dataclasses import dataclass

from tests.realistic_lab.lab import Lab

CLAIM = "default/files"


@dataclass(frozen=True)
class Files:
    """For a cluster with at most one worker, so that the claim is on the last host."""

    lab: Lab

    def deploy(self) -> None:
        """Create the claim and its Deployment."""
        image = self.lab.inside(self.lab.members[-1], "ctr -n k8s.io images ls -q | grep /pause:").split()[0]
        pod = {
            "containers": [{"name": "files", "image": image, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}],
        }
        labels = {"app": "files"}
        deployment = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
        for version, kind, spec in (("v1", "PersistentVolumeClaim", claim), ("apps/v1", "Deployment", deployment)):
            item = {"apiVersion": version, "kind": kind, "metadata": {"name": "files"}, "spec": spec}
            self.lab.kubectl("create", "-f", "-", stdin=json.dumps(item))
        self.wait_for_pod()

    def wait_for_pod(self) -> None:
        """Wait until the Deployment has a ready pod."""
        self.lab.kubectl("wait", "deployment/files", "--for=jsonpath={.status.readyReplicas}=1", "--timeout=600s")

    def find_folder(self) -> str:
        """Return the claim's folder on its host."""
        volume = self.lab.kubectl("get", "pvc", "files", "-o", "jsonpath={.spec.volumeName}")
        return self.lab.kubectl("get", "pv", volume, "-o", "jsonpath={.spec.hostPath.path}{.spec.local.path}")

    def run(self, script: str) -> str:
        """Run a script in the claim's folder."""
        return self.lab.inside(self.lab.members[-1], f"cd '{self.find_folder()}'\n{script}")

    def fill(self, size: int) -> str:
        """Replace the files by so many random bytes, which do not compress. Return their description."""
        self.run(f"rm -f part-*; head -c {size} /dev/urandom | split -b 50MB - part-; chown 999:998 part-*")
        return self.describe()

    def describe(self) -> str:
        """Return the files' names, owners, modes and checksums."""
        return self.run("stat -c '%n %u:%g %a' . *; cksum *")
