"""Finds the version that a site serves, and the new pods of a workload that fail while its old pods keep running."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime

from sloth.addon_manager.definition import parse_image_version
from sloth.applications.deploy_lock_and_history_store import Journal
from sloth.applications.find_workloads_and_pods import get_container
from sloth.health.applications.site_and_deploy_checks import ROLLOUT_FAILING, build_workload_finding
from sloth.kube.object_readiness import health, index_conditions
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import ENDED, count_pods, read_state
from sloth.kube.workloads.object_relations import selects
from sloth.kube.workloads.typed_view_base import part
from sloth.kube.workloads.unhealthy_state_to_finding import is_problem
from sloth.model.finding import Finding, Part
from sloth.model.severity import Severity


def select_live_pods(workload: Object, pods: Sequence[Object]) -> list[Object]:
    """Return the pods of a workload that have neither ended nor been deleted. `pods` are all pods in its namespace."""
    own = [pod for pod in pods if selects(workload["spec"]["selector"], dict(part(pod["metadata"], "labels")))]
    return [pod for pod in own if "deletionTimestamp" not in pod["metadata"] and part(pod, "status").get("phase") not in ENDED]


def is_switching_version(site: Object, journal: Journal) -> bool:
    """Return whether the site's Deployment may name an image that does not serve."""
    return bool(journal.unfinished) or health(site).word != "Current" or not count_pods(site)[1]


def find_serving_image(site: Object, journal: Journal, pods: Sequence[Object]) -> str:
    """Return the image that the site serves. `pods` are needed only while the site is switching versions."""
    wanted: str = get_container(site)["image"]
    if not is_switching_version(site, journal):
        return wanted
    images = _list_ready_images(select_live_pods(site, pods))
    is_rolled_out = index_conditions(site).get("Progressing", {}).get("reason") == "NewReplicaSetAvailable"
    has_served = is_rolled_out and count_pods(site)[1] and not journal.unfinished
    last_good = journal.deploys[-1].get("image", wanted) if journal.deploys and not has_served else wanted
    return next((image for image in images if not _is_same_image(image, wanted)), wanted if images else last_good)


def check_rollout(name: str, about: Part, deployment: Object, pods: Sequence[Object], now: datetime) -> Iterator[Finding]:
    """Yield a finding if the Deployment cannot replace its pods. `pods` are its live pods."""
    image = get_container(deployment)["image"]
    if deployment["spec"].get("paused") and any(not _is_same_image(_get_image(pod), image) for pod in pods):
        summary = f"the rollout of version {parse_image_version(image)} of Deployment {about.name} is paused"
        yield build_workload_finding(Severity.WARNING, name, about, summary, "has a paused rollout", code=ROLLOUT_FAILING)
    states = [(pod, read_state(pod, now)) for pod in pods if _is_same_image(_get_image(pod), image)]
    failures = [state for pod, state in states if is_problem(pod, state, now)]
    if (own := read_state(deployment)).code in ("rollout-failed", "pods-refused"):
        failures.append(own)
    if not failures:
        return
    why, (ready, wanted) = failures[0].summary or failures[0].words, count_pods(deployment)
    if older := [each for each in _list_ready_images(pods) if not _is_same_image(each, image)]:
        version, former = parse_image_version(image), parse_image_version(older[0])
        rest = "its former build" if version == former else f"version {former}"
        summary = f"version {version} of Deployment {about.name} fails ({why}), so {rest} still runs"
        yield build_workload_finding(Severity.WARNING, name, about, summary, f"fails in version {version}", code=ROLLOUT_FAILING)
    elif ready >= wanted and failures[0].code != "crash":  # the rules for restarts and for ready pods report the rest
        summary = f"the new pods of Deployment {about.name} do not start ({why})"
        yield build_workload_finding(Severity.WARNING, name, about, summary, "cannot start new pods", code=ROLLOUT_FAILING)


def _is_same_image(image: str, other: str) -> bool:
    """Return whether two references name the same image. An admission webhook may change the registry, or add a digest."""
    (name, _, digest), (other_name, _, other_digest) = (each.rpartition("/")[2].partition("@") for each in (image, other))
    return digest == other_digest if digest and other_digest else name == other_name


def _list_ready_images(pods: Sequence[Object]) -> list[str]:
    return [_get_image(pod) for pod in pods if index_conditions(pod).get("Ready", {}).get("status") == "True"]


def _get_image(pod: Object) -> str:
    return str(get_container({"spec": {"template": pod}})["image"])
