"""Phases on a drill cluster: record the pods of the backup, then start the workloads and wait for their results."""

from __future__ import annotations

import time
from collections.abc import Collection, Generator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from shlex import quote
from typing import Any

from sloth.contracts.distribution import Distribution
from sloth.errors import KubernetesError, StepError
from sloth.kube import Client
from sloth.kube.pod_security_violations import get_pod_template
from sloth.kube.workloads.find_pod_workload import WORKLOADS
from sloth.kube.workloads.object_health import evaluate_container, list_container_statuses
from sloth.kube.workloads.object_relations import controller
from sloth.kube.workloads.typed_view_base import Map, images, number, part, parts, text
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.node_step_types import Ask, Do, Retry, Step, run_step, script_from_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun
from sloth.operations.backup.drill.find_local_workload_images import ImageSources, NoImage, normalize_image_name
from sloth.operations.backup.drill.result import Check
from sloth.operations.backup.drill.workload_checks import (
    Judgement,
    Key,
    Workload,
    check_workload,
    count_desired_replicas,
    group_pods_by_workload,
    list_held_jobs,
)
from sloth.phases.find_control_plane_node import build_api_request, get_kubectl_command
from sloth.phases.hosts.copy_images_to_new_nodes import build_image_import_steps
from sloth.runtime.images.load_list_remove_phases import get_ctr_command

_PAUSE = 3.0  # seconds between two looks
_RECREATING_OWNERS = ("ReplicaSet", "StatefulSet", "DaemonSet", "Job", "Node")
_OWNER = ".metadata.ownerReferences[?(@.controller==true)]"
_POD_LINES = f'{{range .items[*]}}{{.metadata.namespace}} {{.metadata.name}} {{{_OWNER}.kind}} {{{_OWNER}.name}}{{"\\n"}}{{end}}'


@dataclass(frozen=True)
class FindUnmanagedPods:
    """Find the pods that no built-in controller recreates.

    Kubernetes deletes these pods a minute after their nodes are deleted.
    """

    distribution: Distribution
    owners: set[Key] = field(default_factory=set)
    title: str = "Pods of the backup"

    def run(self, cluster: Cluster) -> PhaseRun:
        command = f"{get_kubectl_command(self.distribution)} get pods -A --field-selector status.phase=Running"
        retry = Retry(attempts=10, delay=3.0, reason="the API server has just started")
        ask = Ask(title="list pods", run=f"{command} -o jsonpath={quote(_POD_LINES)}", retry=retry)
        [node] = cluster.nodes
        answers = yield Each(title=self.title, scripts={node.name: run_step(ask)})
        for line in answers[node.name].out.splitlines():
            namespace, name, *owner = line.split()
            kind, name = owner or ("Pod", name)
            if kind not in _RECREATING_OWNERS:
                self.owners.add(Key(kind, namespace, name))
        return cluster


@dataclass
class StartWorkloads:
    """Give the node the workloads' images, and wait until no result changes any more, or for `timeout` seconds."""

    distribution: Distribution
    node: str
    sources: ImageSources
    earlier: Collection[Key]
    restored: Collection[str]  # claims
    host_claims: Collection[str]  # see `explain_escape_risk`
    timeout: float
    checks: list[Check] = field(default_factory=list)
    present: set[str] = field(default_factory=set)  # images on the node
    lacking: dict[str, str] = field(default_factory=dict)  # image, as pods name it -> why the node has none
    held_jobs: list[Check] = field(default_factory=list)
    title: str = "Start workloads"
    _seen_at: float = field(default=0, init=False)  # the API server's time at the last look

    def run(self, cluster: Cluster) -> PhaseRun:
        ask = Ask(title="list images", run=f"{get_ctr_command(self.distribution)} images ls -q")
        self.present = set((yield Each(title="list images", scripts={self.node: run_step(ask)}))[self.node].out.split())
        deadline = time.monotonic() + self.timeout
        since: dict[tuple[str, str, str, float], float] = {}
        pause = 0.0
        while True:
            workloads = yield build_api_request("inspect workloads", None, cluster, partial(self._look, pause), changes=False)
            began = time.monotonic()
            yield from self._supply_images(workloads, cluster.architecture(self.node))
            deadline += time.monotonic() - began  # a download is not the workloads' delay
            yield build_api_request(
                "fit workloads to one node", None, cluster, partial(_adapt_workloads, workloads, self.present)
            )
            judged = [check_workload(each, self.lacking, self.restored, self._seen_at) for each in workloads]
            self.checks = [each.check for each in judged]
            now = time.monotonic()
            since = {_build_result_key(each): since.get(_build_result_key(each), now) for each in judged}
            if now >= deadline or all(now - since[_build_result_key(each)] >= each.patience for each in judged):
                return cluster
            pause = _PAUSE

    def _look(self, pause: float, client: Client, _say: object) -> list[Workload]:
        time.sleep(pause)
        items = [item for plural in WORKLOADS.values() for item in client.list(plural, "*")]
        self._seen_at = client.transport.read_clock()
        jobs = (item for plural in ("jobs.batch", "cronjobs.batch") for item in client.list(plural, "*"))
        self.held_jobs = list_held_jobs(jobs, self.host_claims)
        pods = []
        for pod in client.list("pods", "*"):
            if text(part(pod, "spec"), "nodeName") in ("", self.node):
                pods.append(pod)
            else:  # the backup's own, which still say that they are ready
                _delete_pod(client, pod)
        return group_pods_by_workload(items, pods, self.earlier, self.host_claims)

    def _supply_images(self, workloads: Sequence[Workload], architecture: str) -> Generator[PhaseRequest, Any, None]:
        for image in dict.fromkeys(image for each in workloads if not each.held for image in each.images):
            name = normalize_image_name(image)
            if name in self.present or image in self.lacking:
                continue
            problem = yield from self._load_image(name, architecture)
            if problem:
                self.lacking[image] = problem
            else:
                self.present.add(name)

    def _load_image(self, name: str, architecture: str) -> Generator[PhaseRequest, Any, str]:
        """Return why the image could not be loaded, or ""."""
        ctr = get_ctr_command(self.distribution)
        try:
            with self.sources.open(name, architecture) as files:
                steps: list[Step] = [
                    step for file in files for step in build_image_import_steps(ctr, file.path, file.sha256, [name])
                ]
                if files[-1].name != name:
                    steps.append(Do(title=f"name {name}", run=f"{ctr} images tag --force {quote(files[-1].name)} {quote(name)}"))
                answers = yield Each(title=f"load {name}", scripts={self.node: script_from_steps(steps)}, gather=True)
        except NoImage as error:
            return str(error)
        answer = answers[self.node]
        if isinstance(answer, StepError):
            return f"could not be loaded: {answer.detail.strip()[-300:] or answer.summary}"
        if isinstance(answer, Exception):
            raise answer
        return ""


def _build_result_key(judgement: Judgement) -> tuple[str, str, str, float]:
    """Identify a result without its detail, whose numbers may change all the time."""
    return judgement.check.kind, judgement.check.name, judgement.check.state, judgement.patience


def _adapt_workloads(workloads: Sequence[Workload], present: Collection[str], client: Client, _say: object) -> bool:
    """Patch Deployments to run one pod, and pods to use the images on the node. Return whether anything changed."""
    changed = False
    for workload in workloads:
        patch = _choose_patch(workload, present) if workload.item else {}
        if patch:
            # A webhook that cannot start in the copy may refuse it. The workload's result then says what is wrong.
            with suppress(KubernetesError):
                client.patch(WORKLOADS[workload.key.kind], workload.key.name, patch, workload.key.namespace, how="strategic")
                changed = True
        for pod in workload.pods:
            if _is_stuck_on_image_pull(pod, workload, present):
                _delete_pod(client, pod)
                changed = True
    return changed


def _choose_patch(workload: Workload, present: Collection[str]) -> dict[str, Any]:
    spec: dict[str, Any] = {}
    replicas = 1 if workload.key.kind == "Deployment" else count_desired_replicas(workload.item)
    if replicas != number(part(workload.item, "spec"), "replicas", 1):
        spec["replicas"] = replicas
    pod = {}
    for group in ("initContainers", "containers"):
        pulling = _list_always_pulling(get_pod_template(workload.item), group)
        local = [each["name"] for each in pulling if normalize_image_name(text(each, "image")) in present]
        if local:
            pod[group] = [{"name": name, "imagePullPolicy": "IfNotPresent"} for name in local]
    if pod:
        spec["template"] = {"spec": pod}
    return {"spec": spec} if spec else {}


def _list_always_pulling(pod: Map, group: str) -> list[Map]:
    return [each for each in parts(part(pod, "spec"), group) if each.get("imagePullPolicy") == "Always"]


def _has_always_pull_policy(pod: Map) -> bool:
    return bool(_list_always_pulling(pod, "initContainers") or _list_always_pulling(pod, "containers"))


def _is_stuck_on_image_pull(pod: Map, workload: Workload, present: Collection[str]) -> bool:
    """Return whether a pod failed to pull, and a new pod would not fail. The kubelet waits up to five minutes to retry."""
    has_failed = any(evaluate_container(each).code == "image-pull" for each in list_container_statuses(pod))
    has_images = all(normalize_image_name(image) in present for image in images(part(pod, "spec")))
    successor = get_pod_template(workload.item) if workload.item else pod
    return has_failed and has_images and not _has_always_pull_policy(successor) and controller(dict(pod)) is not None


def _delete_pod(client: Client, pod: Map) -> None:
    meta = pod["metadata"]
    with suppress(KubernetesError):  # it is gone already, or a webhook refuses
        client.delete("pods", meta["name"], meta["namespace"], uid=meta["uid"], grace=0)
