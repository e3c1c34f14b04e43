"""The real API server, scheduler and controllers, with played kubelets and a played local-path provisioner."""

import base64
import hashlib
import json
import os
import shutil
import threading
import time
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import NamedTuple

from sloth.errors import SlothError
from tests.kube.workloads.cluster import ready_status
from tests.maintenance_windows.stage import CONTROL_PLANE, HOSTNAME, ScheduledKube

BROKEN = "broken"  # the processes of an image with this word in its tag crash
KINDS = ("pods", "pvc", "pv", "deployments", "statefulsets", "jobs", "nodes")
_NOT_RESTORED = ("/registry/events/", "/registry/masterleases/", "/registry/leases/kube-system/apiserver-")
_LONG_AGO = "2020-01-01T00:00:00Z"  # so that minReadySeconds have passed
_UNREACHABLE = "node.kubernetes.io/unreachable"


class Kubelet(NamedTuple):
    """A registered node."""

    is_ready: bool = False
    disk: Path | None = None
    address: str = ""


class Container(NamedTuple):
    """A running pod. As a real mount does, `mounts` keep their directory even if that directory is renamed."""

    pod: dict
    mounts: dict  # the name of a PVC -> a descriptor of its directory


def read_tag(pod):
    return pod["spec"]["containers"][0]["image"].partition("@")[0].rpartition(":")[2]


def is_ready(item):
    return any((each["type"], each["status"]) == ("Ready", "True") for each in item["status"].get("conditions") or ())


def _is_job(pod):
    return pod["spec"]["restartPolicy"] == "Never"


class Kube(ScheduledKube):
    """`objects` follows the API server. Hold `lock` to read it or `containers`."""

    controllers = (
        *ScheduledKube.controllers,
        "persistentvolumeclaim-protection-controller",
        "persistentvolume-protection-controller",
        "resourcequota-controller",
    )

    def __init__(self, folder, volumes):
        # The nodes have no address of this type, so the API server never dials a kubelet.
        super().__init__(folder, ("--kubelet-preferred-address-types=ExternalDNS",))
        self.volumes, self.lock = volumes, threading.RLock()
        self.objects = {kind: {} for kind in KINDS}
        self.kubelets, self.containers = {}, {}
        self.changed_at = time.monotonic()
        self._due, self._ended = threading.Event(), threading.Event()
        self._threads = [threading.Thread(target=self._follow, args=(kind,), daemon=True) for kind in KINDS]
        self._threads.append(threading.Thread(target=self._play, daemon=True))
        about = {"name": "local-path", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        fields = {"provisioner": "rancher.io/local-path", "volumeBindingMode": "WaitForFirstConsumer"}
        self.client.create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": about, **fields})
        for thread in self._threads:
            thread.start()

    def close(self):
        self._ended.set()
        for thread in self._threads:
            thread.join()
        self._stop_containers(list(self.containers))
        self.client.close()
        self.stop()

    def list(self, kind):
        with self.lock:
            return list(self.objects[kind].values())

    def set_kubelets(self, kubelets):
        """Register exactly these nodes."""
        with self.lock:
            if kubelets == self.kubelets:
                return
            self.kubelets = kubelets
            nodes = {node["metadata"]["name"]: node for node in self.client.list("nodes")}
            for name in nodes.keys() - kubelets.keys():
                self.client.delete("nodes", name)
            for name, kubelet in kubelets.items():
                if name not in nodes:
                    pool = name.rpartition("-")[0]
                    labels = {"sloth.dev/pool": pool, **({CONTROL_PLANE: ""} if pool == "cp" else {})}
                    self._add_node(name, is_tainted=pool == "cp", cpu="2", labels=labels)
                if name not in nodes or is_ready(nodes[name]) != kubelet.is_ready:
                    self._report_node(name, kubelet)
            self._stop_containers([uid for uid, each in self.containers.items() if not self._has_kubelet(each.pod)])
            self._note_change()

    def _report_node(self, name, kubelet):
        status = {"conditions": [{"type": "Ready", "status": "True" if kubelet.is_ready else "Unknown"}]}
        status |= {"addresses": [{"type": "InternalIP", "address": kubelet.address}]} if kubelet.address else {}
        node = self.client.patch("nodes", name, {"status": status}, subresource="status")
        taints = [each for each in node["spec"].get("taints", ()) if each["key"] != _UNREACHABLE]
        taints += [] if kubelet.is_ready else [{"key": _UNREACHABLE, "effect": "NoSchedule"}]
        self.client.patch("nodes", name, {"spec": {"taints": taints}})

    def dump(self):
        """Return the content of etcd."""
        found = self._ask_etcd("range", key=_encode("/registry/"), range_end=_encode("/registry0"))["kvs"]
        pairs = ((base64.b64decode(each["key"]).decode(), each["value"]) for each in found)
        return {key: value for key, value in pairs if not key.startswith(_NOT_RESTORED)}

    def load(self, dump):
        """Replace the content of etcd. As in a real restore, the scheduler and the controllers restart."""
        with self.lock:
            stopped, self.processes[2:] = self.processes[2:], []
            for process in stopped:
                process.kill()
                process.wait()
            present = self.dump()
            for key in present.keys() - dump.keys():
                self._ask_etcd("deleterange", key=_encode(key))
            for key, value in dump.items() - present.items():
                self._ask_etcd("put", key=_encode(key), value=value)
            self._stop_containers(list(self.containers))
            self.kubelets = {}
            for process in stopped:
                self._spawn(*process.args)
            self._note_change()

    def _ask_etcd(self, verb, **fields):
        with closing(HTTPConnection("127.0.0.1", self.etcd_port)) as connection:
            connection.request("POST", f"/v3/kv/{verb}", json.dumps(fields))
            response = connection.getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

    def settle(self):
        """Wait until controllers, scheduler and kubelets have nothing left to do."""
        self.wait_until(self.is_settled)

    def is_settled(self):
        with self.lock:
            pods = [pod for pod in self.list("pods") if not pod["metadata"].get("deletionTimestamp")]
            unplaced = [pod for pod in pods if not pod["spec"].get("nodeName")]
            # The scheduler tries a pod again only after a pause.
            if self._due.is_set() or time.monotonic() - self.changed_at < (2.5 if unplaced else 0.3):
                return False
            workloads = [*self.list("deployments"), *self.list("statefulsets")]
            is_counted = all(_is_counted(each, pods) for each in workloads)
            return is_counted and all(pod["status"].get("conditions") for pod in unplaced)

    def list_crowded_out(self):
        """List the pods that only a new node can take."""
        found = []
        for pod in self.list("pods"):
            said = " ".join(each.get("message", "") for each in pod["status"].get("conditions", ()))
            if not pod["spec"].get("nodeName") and "Insufficient cpu" in said and not any(self._find_volumes(pod).values()):
                found.append(pod["metadata"]["name"])
        return found

    def _note_change(self):
        self.changed_at = time.monotonic()
        self._due.set()

    def _follow(self, kind):
        for event in self.client.watch(kind, None if kind in ("pv", "nodes") else "*", stop=self._ended):
            key = (event.object["metadata"].get("namespace"), event.object["metadata"]["name"])
            with self.lock:
                if event.type == "DELETED":
                    self.objects[kind].pop(key, None)
                else:
                    self.objects[kind][key] = event.object
                self._note_change()

    def _play(self):
        while not self._ended.is_set():
            if self._due.wait(0.2):
                time.sleep(0.03)  # events come in bursts
                with self.lock:
                    self._due.clear()
                    if self.kubelets:
                        self._play_once()

    def _play_once(self):
        wanted = {pod["metadata"]["uid"] for pod in self.list("pods") if not pod["metadata"].get("deletionTimestamp")}
        self._stop_containers(self.containers.keys() - wanted)
        for kind, play in (("pvc", self._provision), ("pv", self._reclaim), ("pods", self._play_pod)):
            for item in self.list(kind):
                with suppress(SlothError):  # the object has changed meanwhile, and its event starts another turn
                    play(item)

    def _provision(self, claim):
        meta = claim["metadata"]
        node, name = meta.get("annotations", {}).get("volume.kubernetes.io/selected-node"), f"pvc-{meta['uid']}"
        kubelet = self.kubelets.get(node)
        if claim["spec"].get("volumeName") or not (kubelet and kubelet.is_ready) or (None, name) in self.objects["pv"]:
            return
        folder = f"{name}_{meta['namespace']}_{meta['name']}"
        (kubelet.disk / "volumes" / folder).mkdir(parents=True, exist_ok=True)
        terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]}]
        spec = {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {key: meta[key] for key in ("name", "namespace", "uid")},
            "local": {"path": str(self.volumes / folder)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
            "persistentVolumeReclaimPolicy": "Delete",
            "storageClassName": "local-path",
        }
        about = {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": "rancher.io/local-path"}}
        self.client.create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": about, "spec": spec})

    def _reclaim(self, volume):
        is_released = volume["status"].get("phase") == "Released" and not volume["metadata"].get("deletionTimestamp")
        if is_released and volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete":
            if folder := self.locate(volume):
                shutil.rmtree(folder, ignore_errors=True)
            self.client.delete("pv", volume["metadata"]["name"])

    def locate(self, volume):
        """Return a volume's directory, or None while its node is down."""
        (term,) = volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"]
        kubelet = self.kubelets.get(term["matchExpressions"][0]["values"][0])
        return kubelet.disk / "volumes" / Path(volume["spec"]["local"]["path"]).name if kubelet and kubelet.is_ready else None

    def _find_volumes(self, pod):
        """Map the name of each PVC of a pod to its volume, or to None."""
        names = [
            each["persistentVolumeClaim"]["claimName"]
            for each in pod["spec"].get("volumes", ())
            if "persistentVolumeClaim" in each
        ]
        with self.lock:
            claims = {name: self.objects["pvc"].get((pod["metadata"]["namespace"], name), {"spec": {}}) for name in names}
            return {name: self.objects["pv"].get((None, claim["spec"].get("volumeName"))) for name, claim in claims.items()}

    def _has_kubelet(self, pod):
        return self.kubelets.get(pod["spec"]["nodeName"], Kubelet()).is_ready

    def _play_pod(self, pod):
        meta, node = pod["metadata"], pod["spec"].get("nodeName")
        if not node:
            return
        if node not in self.kubelets or (meta.get("deletionTimestamp") and self._has_kubelet(pod)):
            if meta.get("deletionGracePeriodSeconds") != 0:
                self.client.delete("pods", meta["name"], meta["namespace"], grace=0, uid=meta["uid"])
        elif not self._has_kubelet(pod):
            self._mark_unready(pod)
        elif pod["status"]["phase"] in ("Pending", "Running"):
            self._start(pod)

    def evict_from_dead_nodes(self):
        """Play the node controller, five minutes after a node has stopped responding."""
        for pod in self.list("pods"):
            if pod["spec"].get("nodeName") and not self._has_kubelet(pod):
                self.client.delete("pods", pod["metadata"]["name"], pod["metadata"]["namespace"])

    def _mark_unready(self, pod):
        if is_ready(pod):
            self._write_status(pod, {"conditions": [{"type": "Ready", "status": "False"}]})

    def _start(self, pod):
        uid, status = pod["metadata"]["uid"], ready_status(pod)
        if uid not in self.containers:
            folders = {name: volume and self.locate(volume) for name, volume in self._find_volumes(pod).items()}
            if not all(folder and folder.is_dir() for folder in folders.values()):
                self._mark_unready(pod)
                return
        if _is_job(pod):
            self._write_status(pod, _describe_end(pod, status))
        elif BROKEN in read_tag(pod):
            if pod["status"]["phase"] == "Pending":
                self._write_status(pod, _describe_crash(status))
        else:
            if uid not in self.containers:
                self.containers[uid] = Container(pod, {name: os.open(path, os.O_RDONLY) for name, path in folders.items()})
            if not is_ready(pod):
                status["conditions"] = [each | {"lastTransitionTime": _LONG_AGO} for each in status["conditions"]]
                self._write_status(pod, status)

    def _stop_containers(self, uids):
        for uid in uids:
            for descriptor in self.containers.pop(uid).mounts.values():
                os.close(descriptor)


def _encode(key):
    return base64.b64encode(key.encode()).decode()


def _is_counted(workload, pods):
    """Return whether a workload's controller has seen its pods, and has created those that it can."""
    meta, status, wanted = workload["metadata"], workload["status"], workload["spec"]["replicas"]
    labels = workload["spec"]["selector"]["matchLabels"].items()
    own = [
        pod for pod in pods if pod["metadata"]["namespace"] == meta["namespace"] and labels <= pod["metadata"]["labels"].items()
    ]
    ready = sum(map(is_ready, own))
    if status.get("observedGeneration") != meta["generation"] or status.get("readyReplicas", 0) != ready:
        return False
    is_complete = status.get("updatedReplicas", 0) == status.get("availableReplicas", 0) == ready == wanted
    return is_complete or ready < len(own) or (workload["kind"] == "StatefulSet" and status.get("replicas", 0) > len(own))


def _describe_end(pod, status):
    """Return the status of a Job's pod that has succeeded. Each image has the digest that a registry would give it."""
    image = pod["spec"]["containers"][0]["image"].partition("@")[0]
    image_id = f"{image.rpartition(':')[0]}@sha256:{hashlib.sha256(image.encode()).hexdigest()}"
    ended = {"ready": False, "started": False, "imageID": image_id, "state": {"terminated": {"exitCode": 0}}}
    return {"phase": "Succeeded", "containerStatuses": [each | ended for each in status["containerStatuses"]]}


def _describe_crash(status):
    crashed = {"ready": False, "started": False, "restartCount": 2, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    crashed["lastState"] = {"terminated": {"exitCode": 1, "reason": "Error"}}
    containers = [each | crashed for each in status["containerStatuses"]]
    return status | {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": containers}
