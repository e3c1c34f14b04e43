"""Enlarges boot disks through Compute Engine's API, as Pulumi would replace the instance (terraform-provider-google#12124)."""

from __future__ import annotations

import json
import time
from http import HTTPStatus
from typing import Any

from pulumi_gcp import organizations

from sloth.api import CloudReader, LiveResource

_API = "https://compute.googleapis.com/compute/v1"
_PAUSE = 2  # seconds
_POLLS = 60


def grow_boot_disk(instance: LiveResource, size: int, reader: CloudReader) -> None:
    """Enlarge the boot disk of a running instance, and wait until done. Google refuses to shrink a disk. Raises LookupError."""
    api = reader.endpoint(_API, "GOOGLE_COMPUTE_CUSTOM_ENDPOINT")
    token = reader.ask(lambda: organizations.get_client_config().access_token)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    link = instance.properties["bootDisk"]["source"]
    disk = f"{api}/{link[link.find('projects/') :]}"

    def send(method: str, url: str, body: bytes | None = None) -> Any:
        answer = reader.send(method, url, headers, body)
        try:
            operation = json.loads(answer.body)
        except ValueError:
            raise LookupError(f"{method} {url}: Error {answer.status}: the response is not JSON") from None
        if answer.status != HTTPStatus.OK or "error" in operation:  # a failed operation comes with status 200
            raise LookupError(f"{method} {url}: {json.dumps(operation.get('error', answer.status))}")
        return operation

    operation = send("POST", f"{disk}/resize", json.dumps({"sizeGb": str(size)}).encode())
    for _ in range(_POLLS):
        if operation["status"] == "DONE":
            return
        time.sleep(_PAUSE)
        operation = send("GET", f"{disk.rpartition('/disks/')[0]}/operations/{operation['name']}")
    raise LookupError(f"operation {operation['name']} timed out after {_POLLS * _PAUSE} s")
