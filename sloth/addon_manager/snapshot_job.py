"""Takes today's VolumeSnapshot of each PVC, and deletes the expired ones.

The addon `volume-snapshots` runs this file in a plain Python image, so it may import only the standard library.
"""

from __future__ import annotations

import json
import logging
import os
import re
import ssl
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

CLASS = "sloth-daily"
LABEL = "sloth.dev/snapshot-of"  # the UID of the PVC, because a later PVC may have the same name
KEPT_DAYS = 7
NAME_ENDING = r"-[0-9a-f]{8}-\d{4}-\d\d-\d\d"
_ATTEMPTS = 10
_SCRATCH = "sloth.dev/scratch"
_GROUP = "snapshot.storage.k8s.io/v1"
_CONTENTS = f"/apis/{_GROUP}/volumesnapshotcontents"
_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_log = logging.getLogger(__name__)
Object = Mapping[str, Any]
Call = Callable[..., Any]  # `call_api` without its first argument


class RefusedError(Exception):
    """The API server has rejected a request."""


def call_api(account: Path, method: str, path: str, body: object = None) -> Any:
    """Send one request as the pod's ServiceAccount. Raises RefusedError, OSError."""
    headers = {
        "Authorization": f"Bearer {(account / 'token').read_text(encoding='utf-8').strip()}",
        "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
    }
    context = ssl.create_default_context(cafile=account / "ca.crt")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # the CAs of older EKS clusters lack the key identifiers that it requires
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"])
    for _ in range(_ATTEMPTS):
        with closing(HTTPSConnection(host, port, context=context, timeout=60)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        if response.status != 429:  # also the response to the first request for a rarely used kind
            break
        time.sleep(1)
    if response.status >= 300:
        raise RefusedError(f"{method} {path}: {response.status} {text}")
    return json.loads(text)


def run_once(call: Call, driver: str, exclude: Sequence[str], today: str) -> int:
    """Protect all PVCs, and return how many of them failed. `exclude` has regular expressions for `NAMESPACE/NAME`."""
    volumes = call("GET", "/api/v1/persistentvolumes")["items"]
    disks = {volume["metadata"]["name"] for volume in volumes if volume["spec"].get("csi", {}).get("driver") == driver}
    claims = call("GET", "/api/v1/persistentvolumeclaims")["items"]
    snapshots = call("GET", f"/apis/{_GROUP}/volumesnapshots")["items"]
    contents = {item["spec"]["volumeSnapshotRef"].get("uid"): item for item in call("GET", _CONTENTS)["items"]}
    awaited = {_name_source(claim) for claim in claims if not _is_bound(claim)}
    failures = 0
    for claim in claims:
        name = _qualify(claim)
        is_wanted = _is_lasting(claim) and claim["spec"]["volumeName"] in disks
        try:
            for snapshot in _list_blocking(snapshots, claim):
                _delete(call, snapshot, contents.get(snapshot["metadata"]["uid"]))
            if not is_wanted or any(re.match(each, name) for each in exclude):
                continue
            # Pruning comes first, because a quota of snapshots may be used up.
            for snapshot in _list_expired([each for each in snapshots if _is_own(each, claim)]):
                if _qualify(snapshot) not in awaited:
                    _delete(call, snapshot, contents.get(snapshot["metadata"]["uid"]))
            wanted = _build_snapshot(claim, today)
            if all(_qualify(each) != _qualify(wanted) for each in snapshots):
                call("POST", _locate_snapshots(claim), wanted)
                _log.info("created %s", _qualify(wanted))
        except RefusedError as error:  # one namespace must not cost the others their backups
            _log.error("%s: %s", name, error)
            failures += 1
    return failures


def _qualify(item: Object) -> str:
    return f"{item['metadata']['namespace']}/{item['metadata']['name']}"


def _locate_snapshots(neighbour: Object) -> str:
    return f"/apis/{_GROUP}/namespaces/{neighbour['metadata']['namespace']}/volumesnapshots"


def _name_source(claim: Object) -> str:
    return f"{claim['metadata']['namespace']}/{claim['spec'].get('dataSource', {}).get('name')}"


def _is_bound(claim: Object) -> bool:
    return bool(claim.get("status", {}).get("phase") == "Bound")


def _is_lasting(claim: Object) -> bool:
    """Tell whether the PVC has data that outlasts its pod, by the rule of `sloth.backup.coverage.is_temporary`."""
    meta = claim["metadata"]
    has_pod = any(owner["kind"] == "Pod" and owner.get("controller") for owner in meta.get("ownerReferences", ()))
    return _is_bound(claim) and not (has_pod or _SCRATCH in meta.get("labels", {}) or meta.get("deletionTimestamp"))


def _name_snapshot(claim: Object, day: str) -> str:
    return f"{claim['metadata']['name'][:200].rstrip('.')}-{claim['metadata']['uid'][:8]}-{day}"


def _build_snapshot(claim: Object, day: str) -> Object:
    meta = claim["metadata"]
    return {
        "apiVersion": _GROUP,
        "kind": "VolumeSnapshot",
        "metadata": {"name": _name_snapshot(claim, day), "namespace": meta["namespace"], "labels": {LABEL: meta["uid"]}},
        "spec": {"volumeSnapshotClassName": CLASS, "source": {"persistentVolumeClaimName": meta["name"]}},
    }


def _is_own(snapshot: Object, claim: Object) -> bool:
    """Tell whether this job took the snapshot of this very PVC. The label alone is no proof, because copies have it too."""
    meta = snapshot["metadata"]
    wanted = _build_snapshot(claim, meta["name"][-10:])
    is_same = _qualify(snapshot) == _qualify(wanted) and snapshot["spec"] == wanted["spec"]
    return is_same and meta.get("labels", {}).get(LABEL) == claim["metadata"]["uid"] and not meta.get("deletionTimestamp")


def _list_expired(snapshots: Sequence[Object]) -> Iterator[Object]:
    """Yield the snapshots from before the seven newest days that have a ready snapshot."""
    days = sorted({_find_day(each) for each in snapshots if each.get("status", {}).get("readyToUse")}, reverse=True)
    if len(days) >= KEPT_DAYS:
        yield from (each for each in snapshots if _find_day(each) < days[KEPT_DAYS - 1])


def _list_blocking(snapshots: Sequence[Object], claim: Object) -> list[Object]:
    """List the failed snapshots of a PVC that is being deleted. They have no data, and the controller keeps the PVC for them."""
    own = [each for each in snapshots if claim["metadata"].get("deletionTimestamp") and _is_own(each, claim)]
    return [each for each in own if (status := each.get("status", {})).get("error") and not status.get("creationTime")]


def _find_day(snapshot: Object) -> str:
    """Return the day of the snapshot's data. After an outage of the driver, all waiting snapshots have the same data."""
    return str(snapshot.get("status", {}).get("creationTime", "")[:10] or snapshot["metadata"]["name"][-10:])


def _delete(call: Call, snapshot: Object, content: Object | None) -> None:
    """Delete a snapshot at the cloud, which its class would retain. The VolumeSnapshot goes last, so that a next run resumes."""
    if content:
        path, identity = f"{_CONTENTS}/{content['metadata']['name']}", {"uid": content["metadata"]["uid"]}
        call("PATCH", path, {"metadata": identity, "spec": {"deletionPolicy": "Delete"}})
        call("DELETE", path, {"preconditions": identity})
    meta = snapshot["metadata"]
    call("DELETE", f"{_locate_snapshots(snapshot)}/{meta['name']}", {"preconditions": {"uid": meta["uid"]}})
    _log.info("deleted %s", _qualify(snapshot))


def _find_today() -> str:
    return time.strftime("%Y-%m-%d", time.gmtime())


def main(account: Path = _ACCOUNT) -> int:
    """Run with the settings of the pod, and return the exit code."""
    return min(run_once(partial(call_api, account), os.environ["DRIVER"], json.loads(os.environ["EXCLUDE"]), _find_today()), 1)


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    sys.exit(main())
