"""A CSI driver for one node: the small plugin in `driver`, with Kubernetes' own provisioner and registrar."""

import hashlib
from pathlib import Path

from sloth.artifacts.write_oci_archive import write_image
from tests.e2e.long.addons.programs import go
from tests.tools import cache

SOURCE = Path(__file__).parent
DISKS = "/var/lib/test-disks"
MANIFESTS = """
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disks.sloth.test}
spec: {attachRequired: false, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks}
provisioner: disks.sloth.test
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: disks, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: disks}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: disks, namespace: kube-system}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: disks, namespace: kube-system}
spec:
  selector: {matchLabels: {app: disks}}
  template:
    metadata: {labels: {app: disks}}
    spec:
      serviceAccountName: disks
      hostPID: true
      containers:
        - name: driver
          image: sloth.test/csi:1
          securityContext: {privileged: true}
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: provisioner
          image: sloth.test/csi:1
          command: [/csi-provisioner, --csi-address=/csi/csi.sock]
          volumeMounts: [{name: socket, mountPath: /csi}]
        - name: registrar
          image: sloth.test/csi:1
          command: [/csi-node-driver-registrar, --csi-address=/csi/csi.sock]
          args: [--kubelet-registration-path=/var/lib/kubelet/plugins/disks/csi.sock]
          volumeMounts: [{name: socket, mountPath: /csi}, {name: registration, mountPath: /registration}]
      volumes:
        - {name: socket, hostPath: {path: /var/lib/kubelet/plugins/disks, type: DirectoryOrCreate}}
        - {name: registration, hostPath: {path: /var/lib/kubelet/plugins_registry}}
"""


def build_image():
    """Return the archive of `sloth.test/csi:1`."""

    def build(folder):
        go(SOURCE, "build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-o", f"{folder}/", "./driver", "tool")
        programs = {path.name: path for path in folder.iterdir()}
        write_image(folder / "image.tar", "sloth.test/csi:1", programs, entrypoint=["/driver"])

    recipe = (SOURCE / "go.mod").read_bytes() + (SOURCE / "driver/main.go").read_bytes()
    return cache(f"csi-{hashlib.sha256(recipe).hexdigest()[:12]}", build) / "image.tar"
