"""Creates an application's bucket and key in the addon `garage`. Nothing here deletes a bucket, an object or a key."""

from __future__ import annotations

import json
import secrets
import time
from base64 import b64decode
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import name_of
from sloth.addon_manager.render_manifest_templates import KEEP
from sloth.applications.application import Application
from sloth.applications.build_network_policies import build_namespace_peer, denies_egress
from sloth.applications.find_workloads_and_pods import get_container, list_application_objects
from sloth.applications.render import PART_OF, build_pod_selector
from sloth.applications.s3_bucket_settings import BUCKET_NAME, GARAGE, get_bucket_settings, get_key_secret_name, uses_garage
from sloth.errors import ConnectError, KubernetesError
from sloth.kube.object_readiness import health
from sloth.kube.threads import sleep
from sloth.model.addon_plan import AddonLoss, ObjectChange
from sloth.model.progress_event_types import Activity
from sloth.model.spec import AddonSpec

if TYPE_CHECKING:
    from sloth.kube import Client

_LABEL = "sloth.dev/bucket"
_PORT = 3900
_PODS = {"app": GARAGE}
_HINT = f"sloth kube get pods --namespace {GARAGE} -o wide"


class GarageBucket:
    """The bucket of an entry with `bucket: garage`. The methods raise KubernetesError and ApiError."""

    def __init__(self, entry: AddonSpec, client: Client) -> None:
        self._entry, self._client = entry, client
        self._name, self._secret = get_bucket_settings(entry)["name"], get_key_secret_name(entry)

    def describe(self) -> list[ObjectChange]:
        """List the changes that `provide` would make. While Garage is down, an existing Secret is assumed to be valid."""
        stored, namespace = self._read_secret(), self._entry.namespace
        bucket = ObjectChange(action="create", kind="Bucket", namespace=GARAGE, name=self._name)
        if not stored:
            return [bucket, ObjectChange(action="create", kind="Secret", namespace=namespace, name=self._secret)]
        try:
            changes = [] if self._has_access(stored["accessKey"]) else [bucket]
        except KubernetesError:
            changes = []
        if self._find_endpoint() not in ("", stored["endpoint"]):
            changes.append(ObjectChange(action="change", kind="Secret", namespace=namespace, name=self._secret))
        return changes

    def provide(self, say: Say) -> None:
        """Create the missing bucket, key and Secret. The Secret comes last, so that an interrupted run starts again."""
        if not self.describe():
            return
        app, stored = Application.from_entry(self._entry), self._read_secret()
        key = stored or {"accessKey": f"GK{secrets.token_hex(12)}", "secretKey": secrets.token_hex(32)}
        say(Activity(f"{app.name}: waiting for {GARAGE} to create the bucket {self._name}"))
        end = time.monotonic() + app.step_seconds
        while not self._list_ready_pods() and time.monotonic() < end:
            sleep(1.0)
        self._grant(key["accessKey"], key["secretKey"])
        endpoint = self._find_endpoint()
        if stored and endpoint == stored["endpoint"]:
            return
        labels = {PART_OF: app.name, _LABEL: app.name}
        metadata = {"name": self._secret, "namespace": app.namespace, "labels": labels, "annotations": {KEEP: "true"}}
        data = {**key, "endpoint": endpoint, "bucket": self._name}
        self._client.apply({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": data}, force=True)
        for deployment in list_application_objects(app, self._client, "deployments"):
            if _read_bucket_name(deployment) == self._name:  # its pods have the former key or endpoint
                self._client.rollout.restart("deployments", name_of(deployment), app.namespace)

    def _read_secret(self) -> dict[str, str]:
        namespace = self._entry.namespace
        (secret,) = self._client.look_up([(self._client.resource("secrets"), namespace, self._secret)])
        if not secret:
            return {}
        if (secret["metadata"].get("labels") or {}).get(_LABEL) != self._entry.name:
            raise KubernetesError(
                "addons/installed-by-others",
                f"the bucket of {self._entry.name} needs the Secret {namespace}/{self._secret}, which exists already",
                detail=f"It lacks the label {_LABEL}={self._entry.name}. Give that Secret another name.",
                hint=f"sloth kube describe secret {self._secret} -n {namespace}",
            )
        data = secret.get("data") or {}
        stored = {key: b64decode(data.get(key, "")).decode() for key in ("accessKey", "secretKey", "endpoint", "bucket")}
        return stored if stored["bucket"] == self._name else {}  # a copy from another namespace has the original's key

    def _find_endpoint(self) -> str:
        """Return the URL with the Service's IP address, with which AWS's SDKs use path-style requests by themselves."""
        (service,) = self._client.look_up([(self._client.resource("services"), GARAGE, "s3")])
        return f"http://{service['spec']['clusterIP']}:{_PORT}" if service else ""

    def _has_access(self, key_id: str) -> bool:
        bucket = self._call_admin_api("GetBucketInfo", {"globalAlias": self._name}, absent="NoSuchBucket")
        return any(key["accessKeyId"] == key_id for key in bucket.get("keys", ()))

    def _grant(self, key_id: str, secret_key: str) -> None:
        bucket = self._call_admin_api("GetBucketInfo", {"globalAlias": self._name}, absent="NoSuchBucket")
        bucket = bucket or self._call_admin_api("CreateBucket", {"globalAlias": self._name})
        if not self._call_admin_api("GetKeyInfo", {"id": key_id, "showSecretKey": False}, absent="NoSuchAccessKey"):
            self._call_admin_api("ImportKey", {"accessKeyId": key_id, "secretAccessKey": secret_key, "name": self._name})
        permissions = {"read": True, "write": True, "owner": False}  # an owner could delete the bucket
        self._call_admin_api("AllowBucketKey", {"bucketId": bucket["id"], "accessKeyId": key_id, "permissions": permissions})

    def _list_ready_pods(self) -> list[str]:
        pods = self._client.list("pods", GARAGE, labels=f"app={GARAGE}")
        return [name_of(pod) for pod in pods if health(pod).word == "Current"]

    def _call_admin_api(self, operation: str, request: Object, *, absent: str = "") -> dict[str, Any]:
        """Send a request of the admin API through the first pod that responds. Return {} for the error `absent`."""
        from sloth.kube import ApiError

        problem = "No pod is ready. Garage needs three nodes that can run its pods, and a StorageClass."
        for pod in self._list_ready_pods():
            try:
                command = ["/garage", "json-api", operation, "-"]
                done = self._client.exec(pod, command, GARAGE, container=GARAGE, stdin=json.dumps(request).encode())
            except (ApiError, ConnectError, KubernetesError) as error:
                problem = error.summary
                continue
            if done.code == 0:
                return dict(json.loads(done.stdout))
            problem = done.stderr.decode(errors="replace")
            if absent and absent in problem:
                return {}
        summary = f"{GARAGE} could not provide the bucket {self._name}"
        raise KubernetesError("addons/no-bucket", summary, detail=f"{operation}: {problem}", hint=_HINT)


def render_egress_policy(entry: AddonSpec, client: Client) -> list[Object]:
    """Return the NetworkPolicy that lets a tenant's pods reach Garage.

    Other namespaces get none, because there the policy would block all other connections.
    """
    if not uses_garage(entry):
        return []
    (denial,) = client.look_up([(client.resource("networkpolicies"), entry.namespace, "default-deny")])
    if not (denial and denies_egress(denial)):
        return []
    rule = {"to": [build_namespace_peer(GARAGE, _PODS)], "ports": [{"port": _PORT, "protocol": "TCP"}]}
    spec = {"podSelector": {"matchLabels": build_pod_selector(entry.name)}, "policyTypes": ["Egress"], "egress": [rule]}
    metadata = {"name": get_key_secret_name(entry), "namespace": entry.namespace, "labels": {PART_OF: entry.name}}
    return [{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": metadata, "spec": spec}]


def list_bucket_notes(entry: AddonSpec, live_web: Object | None) -> Iterator[AddonLoss]:
    """Yield notes on how a new or changed bucket affects the stored objects."""
    before, after = _read_bucket_name(live_web) if live_web else "", get_bucket_settings(entry).get("name", "")
    if before == after:
        return
    if before and after:
        text = f"{entry.name} changes to the bucket {after}: its objects stay in {before}"
        yield AddonLoss(kind="Bucket", name=before, text=text)
    if after and not uses_garage(entry):
        text = f"sloth's backups do not include the objects in your bucket {after}"
        yield AddonLoss(kind="Bucket", name=after, text=text)


def _read_bucket_name(deployment: Object) -> str:
    return next((each.get("value", "") for each in get_container(deployment).get("env", ()) if each["name"] == BUCKET_NAME), "")
