"""Migrates a database between a single server and replicas that CloudNativePG manages.

addons/postgres/scripts/replicated.sh moves the data.
"""

from __future__ import annotations

import base64
import secrets
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_manifest_templates import DATABASE, KEEP, MAJOR
from sloth.applications.await_and_diagnose_rollout import STUCK_SECONDS, diagnose_pod, read_log
from sloth.applications.build_network_policies import denies_egress
from sloth.applications.postgres import (
    CLUSTERS,
    CONTAINER,
    OWNER,
    REPLICATED_OWNER,
    build_database_url,
    is_primary,
    is_replicated,
    render_database,
)
from sloth.applications.restart_database_clients import restart_clients
from sloth.errors import ConnectError, KubernetesError
from sloth.kube import ApiError
from sloth.kube.object_readiness import index_conditions
from sloth.kube.retry import count_outage_seconds
from sloth.kube.threads import sleep
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.progress_event_types import Activity
from sloth.model.replicated_volumes import COPY_OF, INSTANCE_OF
from sloth.model.timeout_factor import stretched
from sloth.model.withhold_program_output import quote_output

if TYPE_CHECKING:
    from sloth.kube import Client
    from sloth.kube.streams.process import Done

ARCHIVING = "archiving"  # the state of the StatefulSet's pod when the operator has the data
_RETURNED = "returned"  # its state when it has copied the data back
_SUPERSEDED = "sloth.dev/superseded"  # annotation of a Cluster whose data is complete in the StatefulSet's volume
_STALE_CLIENTS = "sloth.dev/restart-clients"  # annotation of the Secret, until its users have restarted with the new role
_CATALOGS = "imagecatalogs.postgresql.cnpg.io"
_STATE_SECONDS = 15.0
_RETURN_SECONDS = 120.0  # for which replicas may still come back after a restore of the cluster
_PROGRAM = ("sh", "/etc/sloth/replicated")


@dataclass(frozen=True)
class Replicas:
    """The servers of one database. `seconds` limits each wait. All methods raise SlothError."""

    client: Client
    namespace: str
    name: str
    say: Say
    seconds: float

    def deploy(self, server: Object, apply: Callable[[], object], await_server: Callable[[], None]) -> None:
        """Deploy the database, and move its data if the database gains or loses replicas.

        `apply` writes the StatefulSet `server` and the database's other objects.

        The role in the Secret changes first when replicas are added, and last when replicas are removed. The role thus shows
        whether a CloudNativePG Cluster may exist, so a database without replicas needs only one request.
        """
        secret = self._look_up("secrets")
        was_replicated = secret is not None and _read_key(secret, "user") == REPLICATED_OWNER
        if is_replicated(server):
            if not was_replicated or self.find_cluster() is None:
                self._require_api_access()
            self._replicate(secret, apply)
            return
        if was_replicated:
            self._move_to_single_server()
        apply()
        await_server()
        if was_replicated:
            self._delete_operator_objects()
        self._restart_clients(self._set_role(secret, OWNER))

    def _require_api_access(self) -> None:
        """Refuse before the database stops, if the servers could not reach the API server, as in a tenant's namespace."""
        policies = self.client.list("networkpolicies", self.namespace)
        allowed = [each["spec"].get("podSelector", {}).get("matchLabels") for each in policies if each["spec"].get("egress")]
        if any(map(denies_egress, policies)) and {COPY_OF: self.name} not in allowed:
            raise KubernetesError(
                "addons/postgres-replicas",
                f"the database {self.namespace}/{self.name} cannot get replicas: its namespace blocks the API server",
                detail=f"Add a NetworkPolicy that selects the label {COPY_OF}={self.name}, and allows egress to the API server.",
                hint="sloth kube get endpointslices kubernetes -n default",
            )

    def _delete_operator_objects(self) -> None:
        if cluster := self.find_cluster():
            self._delete_cluster(cluster)
        for kind, name in ((_CATALOGS, self.name), ("secrets", f"{self.name}-admin")):
            if (item := self._look_up(kind, name)) and (item["metadata"].get("labels") or {}).get(DATABASE) == self.name:
                self.client.delete(kind, name, self.namespace)

    def _replicate(self, secret: Object | None, apply: Callable[[], object]) -> None:
        self._create_admin_password()
        secret = self._set_role(secret, REPLICATED_OWNER)
        cluster, catalog = self.find_cluster(), self._look_up(_CATALOGS)
        state = self.read_state() if cluster else ""
        is_superseded = state != ARCHIVING and (state == _RETURNED or _SUPERSEDED in _read_annotations(cluster))
        apply()
        if is_superseded:
            self._wait_until("its data is not offered to the operator", lambda _: bool(self.read_state()))
            self.rebuild()
        is_moving = (
            is_superseded or cluster is None or state not in ("", ARCHIVING) or _STALE_CLIENTS in _read_annotations(secret)
        )
        if is_moving:
            self.await_hand_over()
        self._restart_clients(secret)
        applied = self._look_up(_CATALOGS)
        if applied and (is_moving or not catalog or catalog["spec"] != applied["spec"]):
            self.await_all_servers(applied["spec"]["images"][0]["image"])
        else:  # a missing replica must not hold up a deploy
            self._wait_until("it has no primary", lambda pods: any(is_primary(pod) and _is_ready(pod) for pod in pods))

    def _move_to_single_server(self) -> None:
        """Copy the primary into the volume of the StatefulSet. The primary accepts no sessions from then on."""
        cluster = self.find_cluster()
        if cluster is None:
            return
        is_empty = not cluster.get("status", {}).get("currentPrimary")
        pod = self._look_up("pods", f"{self.name}-0")
        if pod and is_replicated(pod) and _is_running(pod):
            self.say(f"the database {self.name} is down while its data is copied to a single server")
            done = self._run("take-back", "empty" if is_empty else "")
            if done.code:
                raise self._build_error("its data cannot be copied to a single server", done.stderr.decode(errors="replace"))
        elif not (is_empty or _SUPERSEDED in _read_annotations(cluster)):
            detail = f"The pod {self.name}-0 copies the data, and is not running. Apply the spec with `replicas: 3` first."
            raise self._build_error("its data cannot be copied to a single server", detail)
        self.client.patch(CLUSTERS, self.name, {"metadata": {"annotations": {_SUPERSEDED: "true"}}}, self.namespace)

    def find_cluster(self) -> Object | None:
        """Return the operator's object for this database. Raises KubernetesError if somebody else has created it."""
        cluster = self._look_up(CLUSTERS)
        if cluster and (cluster["metadata"].get("labels") or {}).get(DATABASE) != self.name:
            raise KubernetesError(
                "addons/installed-by-others",
                f"the database {self.name} needs the Cluster {self.namespace}/{self.name}, which exists already",
                detail=f"It lacks the label {DATABASE}={self.name}. Give the database another name.",
                hint=f"sloth kube describe {CLUSTERS} {self.name} -n {self.namespace}",
            )
        return cluster

    def read_state(self) -> str:
        """Return `ARCHIVING`, or the origin of the data that the StatefulSet's pod offers to the operator, or "" for neither."""
        pod = self._look_up("pods", f"{self.name}-0")
        if not (pod and is_replicated(pod) and _is_running(pod)):
            return ""
        with suppress(KubernetesError, ConnectError), mark_as_probes():  # its node may be down
            return self._run("state", client=self.client.with_timeout(stretched(_STATE_SECONDS))).stdout.decode().strip()
        return ""

    def _run(self, *words: str, client: Client | None = None) -> Done:
        return (client or self.client).exec(f"{self.name}-0", [*_PROGRAM, *words], self.namespace, container=CONTAINER)

    def rebuild(self, *, keeps_data: bool = False) -> None:
        """Replace the operator's servers by copies of the data in the StatefulSet's volume, if that volume still has data."""
        cluster = self.find_cluster()
        if cluster is None or self._run("renew").code:
            return
        if keeps_data and (claim := self._look_up("persistentvolumeclaims", cluster.get("status", {}).get("currentPrimary", ""))):
            self._retain_volume(claim["spec"].get("volumeName", ""))
        self._delete_cluster(cluster)
        # With its managed fields, the next deploy sees the object as its own.
        metadata = {key: cluster["metadata"].get(key) for key in ("name", "namespace", "labels", "managedFields")}
        metadata["annotations"] = {key: value for key, value in _read_annotations(cluster).items() if key != _SUPERSEDED}
        self.client.create({key: cluster[key] for key in ("apiVersion", "kind", "spec")} | {"metadata": metadata})

    def finish_restore(self, *, overwrites: bool) -> None:
        """Give the restored data to the replicas. Without `overwrites`, replicas that work keep their own data."""
        has_run = (self.find_cluster() or {}).get("status", {}).get("currentPrimary")
        if not overwrites and has_run and self._has_primary(stretched(_RETURN_SECONDS)):
            self.say(f"the replicas of {self.name} have newer data than the backup, and keep it")
            self._run("renew", "new")
            self.await_hand_over()
            return
        self.rebuild(keeps_data=True)
        if self.find_cluster():  # else the next `up` creates it
            self.await_hand_over()
            restart_clients(self.client, self.namespace, self.name)
            self.await_all_servers()

    def _retain_volume(self, volume: str) -> None:
        if volume:
            self.client.patch("persistentvolumes", volume, {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
            delete = f"""sloth kube patch pv {volume} -p '{{"spec": {{"persistentVolumeReclaimPolicy": "Delete"}}}}'"""
            self.say(f"the former data of {self.name} stays in the volume {volume}. To delete it: {delete}")

    def _delete_cluster(self, cluster: Object) -> None:
        """Delete the Cluster with its servers and their data. A restored PVC may have lost its owner."""
        client, labels = self.client, f"{INSTANCE_OF}={self.name}"
        self.say(Activity(f"{self.name}: deleting the former replicas"))
        client.delete(CLUSTERS, self.name, self.namespace, uid=cluster["metadata"]["uid"])
        for kind in ("jobs", "pods", "persistentvolumeclaims"):
            for item in client.list(kind, self.namespace, labels=labels):
                # The data is given up, and a pod on a dead node would never confirm its end.
                with suppress(ApiError):  # the garbage collector may be faster, and the wait below shows any other failure
                    client.delete(kind, name_of(item), self.namespace, grace=0 if kind == "pods" else None)
        kinds = ("persistentvolumeclaims", "services", "secrets", "poddisruptionbudgets")
        self._wait_until(
            "its former replicas are not deleted",
            lambda pods: not (pods or any(client.list(kind, self.namespace, labels=labels) for kind in kinds)),
        )

    def await_hand_over(self) -> None:
        """Wait until the operator's primary has the data and accepts sessions."""
        self.say(Activity(f"{self.name}: waiting until the operator has copied the data"))
        self._wait_until("the operator has not taken over its data", lambda _: self._is_archiver_ready())

    def _is_archiver_ready(self) -> bool:
        server = self._look_up("statefulsets") or {}
        status = server.get("status", {})
        is_current = status.get("observedGeneration") == server.get("metadata", {}).get("generation", 0)
        return bool(is_current and status.get("updatedReplicas") == status.get("readyReplicas") == 1)

    def await_all_servers(self, image: str = "") -> None:
        """Wait until all servers are ready, with this image if one is given."""
        wanted = (self.find_cluster() or {"spec": {"instances": 0}})["spec"]["instances"]
        self.say(Activity(f"{self.name}: waiting for {wanted} servers"))

        def are_ready(pods: Sequence[Object]) -> bool:
            current = [pod for pod in pods if _is_ready(pod) and image in ("", pod["spec"]["containers"][0]["image"])]
            return len(current) >= wanted and any(map(is_primary, current))

        self._wait_until(f"it has fewer than {wanted} servers", are_ready)

    def _has_primary(self, seconds: float) -> bool:
        """Return whether a primary is ready, or becomes ready in this time."""
        end = time.monotonic() + seconds
        while not any(is_primary(pod) and _is_ready(pod) for pod in self._list_instances()):
            if time.monotonic() > end:
                return False
            sleep(1.0)
        return True

    def _list_instances(self) -> list[Object]:
        return self.client.list("pods", self.namespace, labels=f"{INSTANCE_OF}={self.name},cnpg.io/podRole=instance")

    def _wait_until(self, failure: str, is_done: Callable[[Sequence[Object]], bool]) -> None:
        start = unstuck = time.monotonic() - count_outage_seconds()
        while not is_done(self._list_instances()):
            pods = self.client.list("pods", self.namespace, labels=f"{INSTANCE_OF}={self.name}")
            pods += filter(None, [self._look_up("pods", f"{self.name}-0")])
            pods = [pod for pod in pods if not _is_ready(pod) and pod["status"].get("phase") != "Succeeded"]
            problems = [diagnose_pod(self.name, pod) for pod in pods]
            now = time.monotonic() - count_outage_seconds()
            # The operator restarts a server that has lost its role, so a single crash proves nothing.
            unstuck = unstuck if any(each.stuck or each.crashed for each in problems) else now
            if now - start > self.seconds or now - unstuck > STUCK_SECONDS:
                status = (self.find_cluster() or {}).get("status", {})
                lines = [": ".join(filter(None, (status.get("phase"), status.get("phaseReason"))))]
                for each in problems:
                    lines += [f"{each.pod}: {each.text}", *read_log(self.client, self.namespace, each.pod, each.crashed)[-3:]]
                raise self._build_error(failure, "\n".join(filter(None, lines)))
            sleep(1.0)

    def _create_admin_password(self) -> None:
        """Create the superuser's Secret for the operator and the StatefulSet's pod. Applications do not get this Secret."""
        name = f"{self.name}-admin"
        if self._look_up("secrets", name) is None:
            metadata = {"name": name, "labels": {DATABASE: self.name}, "annotations": {KEEP: "true"}}
            data = {"username": "sloth_admin", "password": secrets.token_hex(24)}
            secret = {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/basic-auth", "stringData": data}
            self.client.create({**secret, "metadata": metadata}, self.namespace)

    def _set_role(self, secret: Object | None, role: str) -> Object | None:
        if secret is None or _read_key(secret, "user") == role:
            return secret
        data = {"user": role, "url": build_database_url(role, _read_key(secret, "password"), self.name)}
        patch = {"metadata": {"annotations": {_STALE_CLIENTS: "true"}}, "stringData": data}
        return self.client.patch("secrets", self.name, patch, self.namespace)

    def _restart_clients(self, secret: Object | None) -> None:
        if _STALE_CLIENTS in _read_annotations(secret):
            restart_clients(self.client, self.namespace, self.name)
            self.client.patch("secrets", self.name, {"metadata": {"annotations": {_STALE_CLIENTS: None}}}, self.namespace)

    def start_single_server(self) -> None:
        """Start a single server on the data in the StatefulSet's volume, and ignore the replicas."""
        claim = self.client.get("persistentvolumeclaims", self.name, self.namespace)
        single = render_database(self.name, self.namespace, {"version": claim["metadata"]["labels"][MAJOR]}, {})
        spec = {item["kind"]: item.get("spec", {}) for item in single}
        (container,) = spec["StatefulSet"]["template"]["spec"]["containers"]
        changes = [
            {"op": "replace", "path": f"/spec/template/spec/containers/0/{key}", "value": container[key]}
            for key in ("command", "env", "readinessProbe")
        ]
        self.client.patch("statefulsets", self.name, changes, self.namespace)
        selector = {"op": "replace", "path": "/spec/selector", "value": spec["Service"]["selector"]}
        self.client.patch("services", self.name, [selector], self.namespace)
        self._restart_clients(self._set_role(self._look_up("secrets"), OWNER))

    def _look_up(self, kind: str, name: str | None = None) -> Object | None:
        wanted = self.name if name is None else name
        return self.client.look_up([(self.client.resource(kind), self.namespace, wanted)])[0] if wanted else None

    def _build_error(self, what: str, evidence: str) -> KubernetesError:
        return KubernetesError(
            "addons/postgres-replicas",
            f"the database {self.namespace}/{self.name} is not ready: {what}",
            detail=quote_output(evidence),
            hint=f"sloth kube describe {CLUSTERS} {self.name} -n {self.namespace}",
        )


def _read_key(secret: Object, key: str) -> str:
    return base64.b64decode((secret.get("data") or {}).get(key, "")).decode(errors="replace")


def _read_annotations(item: Object | None) -> Object:
    return (item["metadata"].get("annotations") or {}) if item else {}


def _is_ready(pod: Object) -> bool:
    return index_conditions(pod).get("Ready", {}).get("status") == "True" and not pod["metadata"].get("deletionTimestamp")


def _is_running(pod: Object) -> bool:
    return any("running" in each.get("state", {}) for each in pod["status"].get("containerStatuses", ()))
