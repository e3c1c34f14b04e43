"""Pulls an application's image before a deploy, and inspects the image."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.definition import APP, read_template
from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import fetch_live_objects, name_of
from sloth.addon_manager.render_manifest_templates import LABEL
from sloth.applications.busybox_shell import inject_busybox_shell
from sloth.applications.deploy_errors import Failures
from sloth.applications.find_workloads_and_pods import CONTAINER, get_container, pin_to_volume_node
from sloth.applications.image_pull import Build
from sloth.applications.persist_dockerfile_volumes import LIST_DECLARED, discards_files, parse_volume_paths
from sloth.applications.render import COMPONENT, PART_OF
from sloth.applications.run_migration_job import JobRunner
from sloth.errors import SlothError
from sloth.kube.retry import suspend_outage_retries
from sloth.model.progress_event_types import Activity

if TYPE_CHECKING:
    from sloth.kube import Client

_KEPT_FIELDS = ("imagePullSecrets", "serviceAccountName", "nodeSelector", "tolerations", "securityContext", "runtimeClassName")
_LOWER_BOUNDS = ("min", "maxLimitRequestRatio")  # the fields of a LimitRange that refuse small requests
_LEFTOVER_SECONDS = 600  # after which Kubernetes deletes the Job of an interrupted run


def get_pull_job_name(application: str) -> str:
    return f"{application}-pull"


def pull_image(
    web: Object, client: Client, failures: Failures, say: Say, *, again: bool = False, container: str = CONTAINER
) -> Build:
    """Pull the image of a workload's container onto a node: the node with the workload's volume, if any. Raises SlothError.

    `again`: query the registry even if the node has the tag.
    """
    main = get_container(web, container)
    image = main["image"]
    say(Activity(f"pulling {image}"))
    app, explain = failures.app, partial(failures.explain_pull, get_pull_job_name(name_of(web)))
    runner = JobRunner(client, app.step_seconds, say, explain, title=f"the pull of {image}", stuck="keeps failing")
    build, is_fresh = _run_pull(_render_pull_job(app.name, web, main, client, "IfNotPresent"), runner)
    # The second pull would fail for an image from `sloth images load`, which no registry has.
    is_loaded = "@" not in build.image_id or build.image_id.rpartition("/")[2].startswith("import-")
    if again and "@" not in image and not is_loaded and not is_fresh:
        build, _ = _run_pull(_render_pull_job(app.name, web, main, client, "Always"), runner)
    return build


def add_image_volumes(build: Build, web: Object, busybox: str, failures: Failures, say: Say) -> Build:
    """Return the build with the VOLUMEs of an image that has no shell of its own. Raises SlothError."""
    if build.has_shell or not build.image_id or discards_files(web):
        return build
    return replace(build, folders=inspect_image(web, busybox, failures, say))


def inspect_image(web: Object, busybox: str, failures: Failures, say: Say, *, node: str = "") -> tuple[str, ...] | None:
    """List the VOLUMEs of the site's image, using a mounted BusyBox shell.

    `node` is a node that runs the image, and may be cordoned. Raises SlothError.
    """
    main = get_container(web)
    job = _render_pull_job(failures.app.name, web, main, failures.client, "IfNotPresent")
    pod = job["spec"]["template"]["spec"]
    if node:  # a drain lacks the application's lock, so it must not replace the Job of a deploy
        pod["nodeName"], job["metadata"]["name"] = node, get_pull_job_name(f"{name_of(web)}-live")
    inject_busybox_shell(pod, pod["containers"][0], busybox)
    _, states = _run_job(job, _make_runner(job, f"the inspection of {main['image']}", failures, say))
    return _read_declared_volumes(states)


def _make_runner(job: Object, title: str, failures: Failures, say: Say) -> JobRunner:
    return JobRunner(failures.client, failures.app.step_seconds, say, partial(failures.explain_pull, name_of(job)), title=title)


def _render_pull_job(name: str, web: Object, main: Object, client: Client, policy: str) -> Object:
    pod = web["spec"]["template"]["spec"]
    paths = [mount["mountPath"].replace("$", "$$") for mount in main.get("volumeMounts", ())]
    command = ["sh", "-c", LIST_DECLARED, "sh", *paths]
    container = {"name": "pull", "image": main["image"], "imagePullPolicy": policy, "command": command}
    container["resources"] = dict(main.get("resources", {}))
    if not _has_minimum_requests(web["metadata"]["namespace"], client):
        container["resources"]["requests"] = {"cpu": "1m", "memory": "1Mi"}  # it fits on a full node
    container["securityContext"] = main.get("securityContext", {})
    spec = {key: pod[key] for key in _KEPT_FIELDS if key in pod}
    spec |= {"restartPolicy": "Never", "automountServiceAccountToken": False, "containers": [container]}
    if affinity := pod.get("affinity", {}).get("nodeAffinity"):
        spec["affinity"] = {"nodeAffinity": affinity}
    spec |= pin_to_volume_node(web, client)
    labels = {PART_OF: name, COMPONENT: "pull"}
    meta = {"name": get_pull_job_name(name_of(web)), "namespace": web["metadata"]["namespace"], "labels": {**labels, LABEL: name}}
    job = {
        "backoffLimit": 0,
        "ttlSecondsAfterFinished": _LEFTOVER_SECONDS,
        "template": {"metadata": {"labels": labels}, "spec": spec},
    }
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": meta, "spec": job}


def _has_minimum_requests(namespace: str, client: Client) -> bool:
    """Return whether a LimitRange may refuse a pod that requests almost nothing."""
    with suppress(SlothError), suspend_outage_retries():  # an application's credential cannot read LimitRanges
        limits = [limit for item in client.list("limitranges", namespace) for limit in item["spec"].get("limits") or ()]
        return any(limit["type"] != "PersistentVolumeClaim" and limit.keys() & _LOWER_BOUNDS for limit in limits)
    return False


def get_public_busybox_image() -> str:
    """Return the image for a cluster whose nodes have no BusyBox from sloth."""
    (public,) = read_template(APP).images
    return str(public["ref"]).format(version=public["version"])


def run_in_busybox(image: str, command: Sequence[str], web: Object, failures: Failures, say: Say) -> str:
    """Run a command in a small pod beside the site, and return its termination message. Raises SlothError.

    `image` is the nodes' BusyBox, or "" for the public image.
    """
    app, client = failures.app, failures.client
    main = get_container(web) | {"image": image or get_public_busybox_image()}
    main["securityContext"] = main.get("securityContext", {}) | {"runAsUser": 65534}
    job = _render_pull_job(app.name, web, main, client, "IfNotPresent")
    job["spec"]["template"]["spec"]["containers"][0]["command"] = [word.replace("$", "$$") for word in command]
    _, states = _run_job(job, _make_runner(job, f"the Job with {main['image']}", failures, say))
    return _read_termination_message(states)


def _read_termination_message(states: Sequence[Object]) -> str:
    return "".join(state["state"].get("terminated", {}).get("message", "") for state in states[:1])


def _read_declared_volumes(states: Sequence[Object]) -> tuple[str, ...] | None:
    """Return the VOLUMEs that the script LIST_DECLARED has found, or None if the script could not run."""
    has_run = any(state["state"].get("terminated", {}).get("exitCode") == 0 for state in states[:1])
    return parse_volume_paths(_read_termination_message(states).splitlines()) if has_run else None


def _run_job(job: Object, runner: JobRunner) -> tuple[Sequence[Object], list[Object]]:
    """Return the pods of the Job, and the last status of its own container in each pod that has the image."""
    (earlier,) = fetch_live_objects([job], runner.client)
    if earlier and job["metadata"]["labels"].items() <= earlier["metadata"].get("labels", {}).items():
        runner.delete(earlier)
    created = runner.create(job)
    try:
        runner.await_end(created, container="pull")  # an injected sidecar would keep the Job from ending
        pods = runner.list_pods(created)
        # In an image without a shell the container ends with StartError, but has its imageID.
        states = [state for pod in pods for state in pod["status"].get("containerStatuses", ()) if state["name"] == "pull"]
        states = [state for state in states if state.get("imageID")]
        if pods and not states and all(pod["status"].get("phase") != "Running" for pod in pods):
            raise runner.explain(f"{runner.title} failed", pods)
    finally:
        with suppress(SlothError):
            runner.delete(created)
    return pods, states


def _run_pull(job: Object, runner: JobRunner) -> tuple[Build, bool]:
    """Return the build that the node has, and whether the node has just downloaded that build."""
    pods, states = _run_job(job, runner)
    if not states:
        return Build(), False
    folders, meta = _read_declared_volumes(states), pods[0]["metadata"]
    build = Build(states[0]["imageID"], folders is not None, folders)
    # A missing event only costs the second pull. The message is from kubernetes, pkg/kubelet/images/image_manager.go.
    downloaded = f'Successfully pulled image "{job["spec"]["template"]["spec"]["containers"][0]["image"]}"'
    events = runner.client.events(meta["namespace"], kind="pods", name=meta["name"], uid=meta["uid"])
    return build, any(event.get("message", "").startswith(downloaded) for event in events)
