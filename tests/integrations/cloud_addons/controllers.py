"""The real program of a cloud's addon, with the flags, files and rights of its manifests, beside a real API server."""

import json
import re
import subprocess
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from sloth.kube import Client
from tests.e2e.cluster import eventually
from tests.e2e.long.addons.programs import Program
from tests.kube.addons.programs import Programs
from tests.kube.addons.test_clouds import addon_spec, cluster_of, of, rendered, text
from tests.kube.real import RealKube

_program = partial(Program, source="clouds")
PROGRAMS = {
    "aws-ccm": _program("k8s.io/cloud-provider-aws", "cmd/aws-cloud-controller-manager"),
    "aws-csi": _program("github.com/kubernetes-sigs/aws-ebs-csi-driver", "cmd"),
    "azure-ccm": _program("sigs.k8s.io/cloud-provider-azure", "cmd/cloud-controller-manager"),
    "azure-csi": _program("sigs.k8s.io/azuredisk-csi-driver", "pkg/azurediskplugin"),
    "gcp-ccm": _program("sloth.dev/source/clouds", "gcp-ccm"),
    "gcp-csi": _program("sigs.k8s.io/gcp-compute-persistent-disk-csi-driver", "cmd/gce-pd-csi-driver", "main.version"),
    "csi-call": _program("sloth.dev/source/clouds", "csi-call"),
}
EXCLUDED = {"node.kubernetes.io/exclude-from-external-load-balancers": ""}
NODE = "shop-web-1"


class Controllers:
    def __init__(self, addon, folder, stack):
        self.addon, self.folder, self.stack = addon, folder, stack
        self.server = RealKube(folder)
        stack.callback(self.server.stop)
        self.client = stack.enter_context(Client(self.server.connection))
        self.said = (folder / "controller.log").read_text
        self.objects = []

    def start(self, env, network="", *, in_cluster=False):
        """`env` leads it to the fake cloud. `in_cluster`: it has no flag for a kubeconfig."""
        self.objects = rendered(cluster_of(text(addon_spec(self.addon)), network), secrets=True)[self.addon]
        for each in self.objects:
            self.client.apply(each)
        box = of(self.objects, "Deployment")[0]["spec"]["template"]["spec"]["containers"][0]
        secret = of(self.objects, "Secret")[0]["stringData"]
        for files in (secret, *(each["data"] for each in of(self.objects, "ConfigMap"))):
            for name, content in files.items():
                (self.folder / name).write_text(content)
        here = partial(re.sub, "|".join(each["mountPath"] + "/" for each in box["volumeMounts"]), f"{self.folder}/")
        env = {"HOME": str(self.folder), **{each["name"]: here(each["value"]) for each in box.get("env", ())}, **env}
        kubeconfig = Programs.kubeconfig(self, self.client, f"{self.addon}/controller")
        words = [PROGRAMS[self.addon].build(), *map(here, box["args"]), *([] if in_cluster else [f"--kubeconfig={kubeconfig}"])]
        log = self.stack.enter_context((self.folder / "controller.log").open("w"))
        process = subprocess.Popen(words, env=env | (secret if "envFrom" in box else {}), stdout=log, stderr=log)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

    def node(self, name, provider_id, labels):
        """It is not Ready: the node-lifecycle controller deletes such nodes if its cloud does not know them."""
        meta = {"name": name, "labels": labels}
        self.client.create({"apiVersion": "v1", "kind": "Node", "metadata": meta, "spec": {"providerID": provider_id}})

    @contextmanager
    def load_balancer(self):
        """A Service has one while the block lasts; yields its address. Nodes stay as they are."""
        client = self.client
        self.node("far-1", "hcloud://7", EXCLUDED)
        self.node("own-1", "", EXCLUDED)
        nodes = list(client.list("nodes"))
        spec = {"type": "LoadBalancer", "ports": [{"port": 80, "nodePort": 30080}]}
        client.create({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": spec}, "default")
        self._until(lambda: client.get("services", "web", "default")["status"]["loadBalancer"])
        yield client.get("services", "web", "default")["status"]["loadBalancer"]["ingress"][0]
        client.delete("services", "web", "default")
        self._until(lambda: len(client.list("services", "default")) == 1)
        assert client.get("leases", self.addon, self.addon)["spec"]["holderIdentity"]
        assert list(client.list("nodes")) == nodes
        assert re.search("cloud-node-lifecycle.*disabled|disabled.*cloud-node-lifecycle", self.said())
        assert "forbidden" not in self.said()

    @contextmanager
    def volume(self, node_id, zone):
        """A volume of the addon's StorageClass is attached to that machine while the block lasts."""
        (kind,) = of(self.objects, "StorageClass")
        place = [{"segments": {kind["allowedTopologies"][0]["matchLabelExpressions"][0]["key"]: zone}}]
        use = {"mount": {"fsType": "ext4"}, "accessMode": {"mode": "SINGLE_NODE_WRITER"}}
        self._until(Path(self.folder, "csi.sock").exists)
        made = self._call(
            "CreateVolume",
            name="pvc-1",
            capacityRange={"requiredBytes": 10 << 30},
            volumeCapabilities=[use],
            parameters=kind["parameters"],
            accessibilityRequirements={"requisite": place, "preferred": place},
        )["volume"]
        both = {"volumeId": made["volumeId"], "nodeId": node_id}
        self._call("ControllerPublishVolume", **both, volumeCapability=use, volumeContext=made.get("volumeContext", {}))
        yield
        self._call("ControllerUnpublishVolume", **both)
        self._call("DeleteVolume", volumeId=made["volumeId"])

    def _call(self, method, **request):
        words = ["timeout", "60", PROGRAMS["csi-call"].build(), self.folder / "csi.sock", method, json.dumps(request)]
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{method}: {done.stderr}{self.said()[-3000:]}"
        return json.loads(done.stdout)

    def _until(self, condition):
        def check():
            assert condition(), self.said()[-3000:]

        eventually(check, timeout=45)
