"""Toy machines with the real API server, scheduler and controllers. Kubelets and local-path are played."""

import re
import subprocess
import threading
import time
from contextlib import suppress
from types import SimpleNamespace

from sloth.errors import SlothError
from sloth.kube import Client, threads
from tests.degraded_cluster import toy
from tests.degraded_cluster.api import Api
from tests.degraded_cluster.world import DegradedCluster
from tests.kube.real import OFFLINE_FLAGS, binary
from tests.kube.workloads.cluster import CONTROLLERS, ControlledKube, ready_status
from tests.maintenance_windows.faults import SHAPES, Upkeep
from tests.unit.commands.toy_nodes import KUBECTL
from tests.unit.commands.toy_update import override

HOSTNAME, CONTROL_PLANE = "kubernetes.io/hostname", "node-role.kubernetes.io/control-plane"
SITE = ("shop/web", "shop/db")


class ScheduledKube(ControlledKube):
    """The real API server, scheduler and controllers. A subclass plays the kubelets."""

    controllers = (*CONTROLLERS, "persistentvolume-binder-controller")

    def __init__(self, folder, flags=()):
        super().__init__(folder, flags=(*OFFLINE_FLAGS, *flags))
        self.config = self.kubeconfig()
        flags = (f"--kubeconfig={self.config}", "--leader-elect=false", "--secure-port=0")
        self._spawn(binary("kube-scheduler", folder), *flags)
        self.client = Client(self.connection, rate=1e6, on_warning=None)

    def _add_node(self, name, *, is_tainted, cpu="4", labels=None):
        room = {"cpu": cpu, "memory": "8Gi", "pods": "110"}
        status = {"conditions": [{"type": "Ready", "status": "True"}], "capacity": room, "allocatable": room}
        self._create("v1", "Node", name, "", {HOSTNAME: name, **(labels or {})}, status=status)
        taints = [{"key": CONTROL_PLANE, "effect": "NoSchedule"}] if is_tainted else None
        self.client.patch("nodes", name, {"spec": {"taints": taints}})

    def _create(self, version, kind, name, namespace, labels=None, **rest):
        about = {"name": name, "labels": labels or {}, **({"namespace": namespace} if namespace else {})}
        return self.client.create({"apiVersion": version, "kind": kind, "metadata": about, **rest})

    def shut_down(self, node):
        """End the node's pods without regard to budgets, as the kubelet does at a reboot."""
        for pod in self.client.list("pods", "*", fields=f"spec.nodeName={node}"):
            with suppress(SlothError):
                self.client.delete("pods", pod["metadata"]["name"], pod["metadata"]["namespace"], grace=0)

    def wait_until(self, condition):
        for _ in range(3000):
            if condition():
                return
            time.sleep(0.03)
        raise AssertionError(f"timed out: {self.shell(f'{KUBECTL} get pods -A -o wide').stdout}")

    def shell(self, text):
        text = text.replace(KUBECTL, f"{self.tool} --kubeconfig {self.config} --cache-dir {self.folder / 'cache'}")
        return subprocess.run(["sh", "-c", text], capture_output=True, text=True, check=False)

    def _write_status(self, pod, status):
        self.client.patch("pods", pod["metadata"]["name"], {"status": status}, pod["metadata"]["namespace"], subresource="status")


class Stage(ScheduledKube):
    """One cluster with the site `shop`. Pods of the `late` apps, and those on `off` nodes, do not start."""

    def __init__(self, folder, shape):
        super().__init__(folder)
        self.late, self.off, self.evicted = set(), set(), []
        control, workers = SHAPES[shape]
        self.nodes = [f"cp-{n + 1}" for n in range(control)] + [f"work-{n + 1}" for n in range(workers)]
        self.home = self.nodes[control if workers else 0]  # of the volumes
        self._ended = threading.Event()
        self._player = threading.Thread(target=self._play, daemon=True)
        self._player.start()
        for name in self.nodes:
            self._add_node(name, is_tainted=bool(workers) and name.startswith("cp"))
        self._add_site()
        self.settle()

    def close(self):
        self._ended.set()
        self._player.join()
        self.client.close()
        self.stop()

    def add_workload(self, kind, name, replicas, namespace="shop", labels=None, **pod):
        labels = labels or {"app": name}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": name, "image": name}], **pod}}
        spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
        self._create("apps/v1", kind, name, namespace, spec=spec)

    def add_budget(self, name, **limit):
        self._create("policy/v1", "PodDisruptionBudget", name, "shop", spec={"selector": {"matchLabels": {"app": name}}, **limit})

    def _add_site(self):
        self._create("v1", "Namespace", "shop", "")
        for kind, name in (("Deployment", "web"), ("StatefulSet", "db")):
            self.add_workload(kind, name, 1, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": self._bind(name)}}])
        self.add_workload("Deployment", "worker", 2)
        self.add_budget("worker", maxUnavailable=1)  # as the addon `app` has for two replicas
        # As in kubeadm's cmd/kubeadm/app/phases/addons/dns/manifests.go.
        dns = {"k8s-app": "kube-dns"}
        term = {"weight": 100, "podAffinityTerm": {"labelSelector": {"matchLabels": dns}, "topologyKey": HOSTNAME}}
        apart = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [term]}}
        tolerations = [{"key": CONTROL_PLANE, "effect": "NoSchedule"}]
        self.add_workload("Deployment", "coredns", 2, "kube-system", dns, affinity=apart, tolerations=tolerations)

    def _bind(self, name):
        size, about = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
        terms = [{"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [self.home]}]}]
        place = {"hostPath": {"path": f"/opt/{name}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
        self._create("v1", "PersistentVolume", name, "", spec={**about, **place, "capacity": size})
        claim = {**about, "volumeName": name, "resources": {"requests": size}}
        self._create("v1", "PersistentVolumeClaim", name, "shop", spec=claim)
        return name

    def start_job(self, name, node):
        """Start a Job that runs until `finish_job`, and is not repeated, as those of the addon `app`."""
        pod = {"containers": [{"name": "c", "image": "job"}], "restartPolicy": "Never", "nodeSelector": {HOSTNAME: node}}
        template = {"metadata": {"labels": {"app": "job"}}, "spec": pod}
        self._create("batch/v1", "Job", name, "shop", spec={"backoffLimit": 0, "template": template})
        self.wait_until(lambda: self.list_ready("job"))

    def finish_job(self):
        for pod in self.list_ready("job"):
            self._write_status(pod, {"phase": "Succeeded", "conditions": []})

    def list_ready(self, app, key="app"):
        pods = self.client.list("pods", "*", labels=f"{key}={app}")
        return [pod for pod in pods if pod["status"]["phase"] == "Running" and not pod["metadata"].get("deletionTimestamp")]

    def list_down(self):
        """Return the parts of the site that have no pod, once all that can start has."""
        self.settle()
        return [part for part in SITE if not self.list_ready(part.partition("/")[2])]

    def settle(self):
        """Wait until controllers, scheduler and kubelets have nothing left to do."""
        self.wait_until(self._is_settled)

    def _is_settled(self):
        pods = [pod for pod in self.client.list("pods", "*") if pod["metadata"]["labels"].get("app") != "job"]
        if any(pod["metadata"].get("deletionTimestamp") or (_is_pending(pod) and not self._is_held(pod)) for pod in pods):
            return False
        workloads = [*self.client.list("deployments", "*"), *self.client.list("statefulsets", "*")]
        counted = sum(each["status"].get("readyReplicas", 0) for each in workloads)
        return len(pods) == sum(each["spec"]["replicas"] for each in workloads) == counted + sum(map(_is_pending, pods))

    def _is_held(self, pod):
        if node := pod["spec"].get("nodeName"):
            return node in self.off or pod["metadata"]["labels"].get("app") in self.late
        cordoned = [each["metadata"]["name"] for each in self.client.list("nodes") if each["spec"].get("unschedulable")]
        return self.home in cordoned and bool(pod["status"].get("conditions"))

    def _play(self):
        while not self._ended.wait(0.05):
            with suppress(SlothError):  # a pod has changed meanwhile
                for pod in self.client.list("pods", "*"):
                    meta = pod["metadata"]
                    if meta.get("deletionTimestamp"):
                        self.evicted += [meta["labels"].get("app")] if meta["deletionGracePeriodSeconds"] else []
                        self.client.delete("pods", meta["name"], meta["namespace"], grace=0)
                    elif _is_pending(pod) and pod["spec"].get("nodeName") and not self._is_held(pod):
                        self._write_status(pod, ready_status(pod))


def _is_pending(pod):
    return pod["status"]["phase"] == "Pending"


class StagedApi(Api):
    @property
    def fake(self):
        return SimpleNamespace(connection=self._world.stage.connection)


class StagedCluster(DegradedCluster):
    """The toys' cordons reach the real nodes. Set `stage` in a subclass."""

    stage = None

    def install(self, monkeypatch):
        self.api, self._cordons = StagedApi(self), dict.fromkeys(self.stage.nodes)
        super().install(monkeypatch)
        self.on_sleep = lambda _seconds: None
        monkeypatch.setattr(threads, "time", SimpleNamespace(sleep=self._sleep))
        return self

    def _sleep(self, seconds):
        if seconds < 1:  # a client's rate limit
            return
        self.on_sleep(seconds)
        self.stage.settle()

    def tick(self, what):
        super().tick(what)
        for name, known in self._cordons.items():
            if known != (cordoned := self.shared["nodes"].get(name, {}).get("unschedulable", False)):
                self._cordons[name] = cordoned
                self.stage.client.patch("nodes", name, {"spec": {"unschedulable": cordoned or None}})


class StagedUpkeep(Upkeep):
    """The hosts' commands about workloads run with the real kubectl."""

    def __init__(self, world, webhook):
        super().__init__(world, webhook)
        self.stage = world.stage

    def equip(self, host):
        super().equip(host)
        override(host, r"echo '= nodes'.*", self._read_overview)
        override(host, rf"rows=\$\({toy.KUBE} get deployments,statefulsets,daemonsets .*", self._run)
        override(host, r'(\[ -z "[^"]*|.* delete pod .*) k8s-app=kube-dns .*', self._run)

    def boot(self, host):
        super().boot(host)
        self.stage.off = set(self.world.off)
        self.stage.shut_down(host.name)

    def _run(self, _host, match):
        self.world.tick("before kubectl")
        self.stage.settle()
        return self.stage.shell(match[0]).returncode

    def _read_overview(self, host, match):
        self.world.tick("before kubectl")
        self.stage.settle()
        real = self.stage.shell("\n".join(re.findall(r"echo '= (?:budgets|workloads)'\n.*", match[0]))).stdout
        return toy._overview(host, match).replace("= budgets\n= workloads\n", real)
