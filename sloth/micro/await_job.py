"""`python -m sloth.micro.await_job NAME` delays a pod's start until the Job NAME in the pod's namespace is complete.

Plain manifests use this module to wait for their migration, because `kubectl apply` creates all objects at once.
"""

from __future__ import annotations

import sys
import time

from sloth.errors import SlothError
from sloth.kube import Client
from sloth.kube.object_readiness import index_conditions
from sloth.kube.wire import Object


def read_job_outcome(job: Object) -> str:
    """Return `Complete`, `Failed`, or "" while its pods may still run."""
    found = index_conditions(job)
    return next((kind for kind in ("Complete", "Failed") if found.get(kind, {}).get("status") == "True"), "")


def await_job(client: Client, name: str) -> bool:
    """Wait for the Job to end, and return whether it succeeded.

    A missing or unreadable Job is awaited too, because the Job or the Role may be created later.
    """
    said = ""
    while True:
        try:
            if end := read_job_outcome(client.get("jobs", name)):
                return end == "Complete"
            reason = "it has not ended"
        except SlothError as error:
            reason = error.summary
        if reason != said:
            sys.stderr.write(f"waiting for the Job {name}: {reason}\n")
            said = reason
        time.sleep(1)


if __name__ == "__main__":
    with Client.in_cluster() as own:
        sys.exit(0 if await_job(own, sys.argv[1]) else f"the Job {sys.argv[1]} failed")
