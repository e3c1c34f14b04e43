"""Runs the demo's simulated controllers, first to generate the cluster's history and then in real time."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from sloth.demo import (
    fake_container_logs,
    fake_deployment_controller,
    fake_job_controller,
    fake_kubelet,
    fake_stateful_and_daemon_sets,
    misc_controllers,
    pod_helpers_and_scheduler,
    sample_app_releases,
    shop_manifests,
)
from sloth.demo.kubernetes_object_store import Cluster, Object
from sloth.errors import SlothError
from sloth.testing.fake_kube_patch import Refused

KEPT_CHANGES, KEPT_EVENTS = 1000, 400
_HOUR, _DAY = 3600, 86400
_CONTROLLERS: tuple[tuple[str, Callable[[Cluster, Object], None]], ...] = (
    ("CustomResourceDefinition", misc_controllers.sync_crd),
    ("Cache", misc_controllers.sync_cache),
    ("CronJob", fake_job_controller.sync_cron_job),
    ("Job", fake_job_controller.sync_job),
    ("Deployment", fake_deployment_controller.sync_deployment),
    ("ReplicaSet", fake_deployment_controller.sync_replica_set),
    ("StatefulSet", fake_stateful_and_daemon_sets.sync_stateful_set),
    ("DaemonSet", fake_stateful_and_daemon_sets.sync_daemon_set),
    ("PersistentVolumeClaim", misc_controllers.sync_claim),
    ("Pod", pod_helpers_and_scheduler.schedule_pod),
    ("Pod", fake_kubelet.run_pod),
    ("Service", misc_controllers.sync_service),
    ("PodDisruptionBudget", misc_controllers.sync_disruption_budget),
)
# Little is validated, so a user can store what a controller cannot read. That must not stop the others.
_MALFORMED = (Refused, SlothError, ArithmeticError, AttributeError, LookupError, TypeError, ValueError)


def create_cluster() -> Cluster:
    """Return a cluster that has been in use for three weeks."""
    now = time.time()
    cluster = Cluster(past=now - 21 * _DAY)
    for machine in shop_manifests.MACHINES:
        cluster.add(shop_manifests.build_node(machine, cluster.stamp))
    history = (
        (21 * _DAY, [*shop_manifests.build_platform_objects(), *shop_manifests.build_shop_objects()]),
        (6 * _DAY, [shop_manifests.build_shop_deployment("storefront", "2.4.0", 3, "search as you type")]),
        (3 * _HOUR, [shop_manifests.build_shop_deployment("checkout", "3.1.1", 2, "round taxes for each line")]),
        (_HOUR * 0.7, [shop_manifests.build_shop_deployment("storefront", "2.4.1", 3, "show recommendations")]),
        (_HOUR * 0.3, [shop_manifests.build_shop_deployment("recommender", "0.1.0", 1, "first release")]),
        (200, [shop_manifests.build_mailer_cron_job()]),
        *sample_app_releases.list_releases(now, {resource.kind for resource in cluster.resources}),
    )
    for age, items in sorted(history, key=lambda release: -release[0]):
        advance_clock(cluster, now - age)
        for item in items:
            resource, key = cluster.locate(item)
            cluster.apply(resource, key[2], key[3], item, "sloth", force=True, dry=False)
    for age in range(30, 0, -2):
        advance_clock(cluster, now - age)
        fake_container_logs.write_traffic_logs(cluster)
    cluster.past = None
    return cluster


def advance_clock(cluster: Cluster, until: float) -> None:
    """Advance the stopped clock to `until`, and run the controllers whenever a timer is due."""
    reconcile(cluster)
    while cluster.alarm <= until:
        cluster.past = min(cluster.alarm + 1, until)  # what is due at nearly the same time takes one round
        reconcile(cluster)
    cluster.past = until


def reconcile(cluster: Cluster) -> None:
    """Run all controllers until none changes anything."""
    for _ in range(20):
        version, cluster.alarm = cluster.version, math.inf
        for kind, sync in _CONTROLLERS:
            for item in cluster.find(kind):
                with suppress(*_MALFORMED):
                    sync(cluster, item)
        _collect_garbage(cluster)
        if cluster.version == version:
            break
    else:
        cluster.alarm = min(cluster.alarm, cluster.now + 0.1)
    _prune_history(cluster)


def _collect_garbage(cluster: Cluster) -> None:
    """Delete objects whose owners are all gone (kubernetes.io, "Garbage Collection"), and volumes whose claim is gone."""
    uids = {item["metadata"]["uid"] for item in cluster.objects.values()}
    for item in list(cluster.objects.values()):
        if "ownerReferences" in item["metadata"] or item["kind"] == "PersistentVolume":
            with suppress(*_MALFORMED):
                owners = item["metadata"].get("ownerReferences") or [item["spec"]["claimRef"]]
                if not any(each["uid"] in uids for each in owners):
                    cluster.remove(item)


def _prune_history(cluster: Cluster) -> None:
    """Drop old events, old changes, and the timers and logs of deleted pods, to keep memory bounded."""
    for event in sorted(cluster.find("Event"), key=lambda each: int(each["metadata"]["resourceVersion"]))[:-KEPT_EVENTS]:
        cluster.remove(event)
    if len(cluster.history) > KEPT_CHANGES:
        del cluster.history[:-KEPT_CHANGES]
        cluster.floor = cluster.history[0].version - 1
    uids = {pod["metadata"]["uid"] for pod in cluster.find("Pod")}
    cluster.timers = {key: moment for key, moment in cluster.timers.items() if key.partition("/")[0] in uids}
    cluster.logs = {key: lines for key, lines in cluster.logs.items() if ("", "pods", *key[:2]) in cluster.objects}


def run_controllers(cluster: Cluster, stopping: threading.Event) -> None:
    """Run the controllers until `stopping` is set. While nothing changes, only logs are written, once a second."""
    seen, next_lines = 0, 0.0
    while not stopping.is_set():
        with cluster.lock:
            if cluster.version != seen or cluster.alarm <= cluster.now:
                reconcile(cluster)
                seen = cluster.version
            if next_lines <= cluster.now:
                with suppress(*_MALFORMED):
                    fake_container_logs.write_traffic_logs(cluster)
                next_lines = cluster.now + 1
            cluster.lock.wait(max(0.01, min(cluster.alarm, next_lines) - cluster.now))
