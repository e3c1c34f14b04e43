"""Plays the controllers and the kubelet for one namespace of an API server that has none."""

from contextlib import suppress

from sloth.addon_manager.render_manifest_templates import LABEL, parse_image_repository
from sloth.kube import ApiError
from tests.kube.addons.jobs import JobRunner, _status


class RolloutRunner(JobRunner):
    """Workloads become ready, unless their image is `stuck`. `ran` also has the images of the Deployments at each Job.

    `registry` has the digest of each tag. The node keeps what it has pulled, and an image without a digest was loaded.
    """

    def __init__(self, client, suffix):
        super().__init__(client, suffix)
        self.registry, self._on_node, self.pulls = {}, {}, []
        self.volumes = {}  # image -> the directories that it declares

    def forget_images(self):
        """Play a node that has pulled nothing yet."""
        self._on_node.clear()

    def _run(self):
        while not self._stop.wait(0.1):
            with suppress(ApiError):
                self._step()

    def _step(self):
        for kind in ("deployments", "statefulsets"):
            for item in self._client.list(kind, self._suffix):
                if item["status"].get("observedGeneration") != item["metadata"]["generation"]:
                    self._roll_out(kind, item)
        for job in self._client.list("jobs", self._suffix):
            if job["status"].get("conditions"):
                continue
            if job["metadata"]["name"].endswith("-pull"):
                self._pull(job)
            else:
                deployments = self._client.list("deployments", self._suffix)
                self.ran["served"].append({read_image(item) for item in deployments if item["spec"]["replicas"]})
                self._end(job)

    def _pull(self, job):
        """As the kubelet and containerd report it (containerd, internal/cri/server/container_status.go)."""
        meta, template = job["metadata"], job["spec"]["template"]
        [container] = template["spec"]["containers"]
        image, name = container["image"], f"{meta['name']}-{meta['uid'][:5]}"
        is_pulled = container["imagePullPolicy"] == "Always" or image not in self._on_node
        if meta["name"] == f"{meta['labels'][LABEL]}-pull":
            self.pulls.append(container["imagePullPolicy"])
        if is_pulled:
            self._on_node[image] = self.registry.get(image)
        digest, is_missing = (
            self._on_node[image],
            image.endswith("missing") or (container["imagePullPolicy"] == "Always" and image not in self.registry),
        )
        image_id = f"{parse_image_repository(image)}@{digest}" if digest else f"sha256:{image.encode().hex():0>64}"
        has_shell = "distroless" not in image or "initContainers" in template["spec"]
        ended = {"exitCode": 0} if has_shell else {"exitCode": 128, "reason": "StartError"}
        if not ended["exitCode"] and image in self.volumes:
            ended["message"] = "".join(f"{folder}\n" for folder in self.volumes[image])
        state = {"waiting": {"reason": "ErrImagePull", "message": "not found"}} if is_missing else {"terminated": ended}
        status = {"name": "pull", "image": image, "imageID": "" if is_missing else image_id, "ready": False, "restartCount": 0}
        self._client.apply({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "default"}}, self._suffix)
        pod = {"apiVersion": "v1", "kind": "Pod", **template, "metadata": {**template["metadata"], "name": name}}
        about = {"kind": "Pod", "name": name, "namespace": self._suffix}
        about["uid"] = self._client.apply(pod, self._suffix)["metadata"]["uid"]
        if is_pulled and digest:
            event = {"involvedObject": about, "reason": "Pulled", "message": f'Successfully pulled image "{image}" in 1s'}
            self._client.apply({"apiVersion": "v1", "kind": "Event", "metadata": {"name": name}, **event}, self._suffix)
        seen = {"containerStatuses": [status | {"state": state}]}
        if "meshed" in image:  # a service mesh has injected its proxy, which never ends
            proxy = status | {"name": "istio-proxy", "imageID": "sha256:0", "state": {"running": {}}}
            seen = {"phase": "Running", "containerStatuses": [proxy, *seen["containerStatuses"]]}
        self._client.patch("pods", name, {"status": seen}, self._suffix, subresource="status")
        if not is_missing and "meshed" not in image:
            self._client.patch(
                "jobs", meta["name"], {"status": _status(not ended["exitCode"])}, self._suffix, subresource="status"
            )

    def _roll_out(self, kind, item):
        count, is_stuck = item["spec"]["replicas"], read_image(item).startswith("stuck")
        # A stuck rollout stays Available through its old pods (kubernetes, pkg/controller/deployment/sync.go).
        status = dict.fromkeys(("updatedReplicas", "readyReplicas", "availableReplicas", "currentReplicas"), count)
        status |= {"replicas": count + is_stuck, "observedGeneration": item["metadata"]["generation"]}
        if kind == "deployments":
            del status["currentReplicas"]
            progress = "ReplicaSetUpdated" if is_stuck else "NewReplicaSetAvailable"
            status["conditions"] = [
                {"type": "Available", "status": "True"},
                {"type": "Progressing", "status": "True", "reason": progress},
                *([{"type": "ReplicaFailure", "status": "True", "message": "as the test wants"}] if is_stuck else []),
            ]
        self._client.patch(kind, item["metadata"]["name"], {"status": status}, self._suffix, subresource="status")


def read_image(workload):
    return workload["spec"]["template"]["spec"]["containers"][0]["image"]
