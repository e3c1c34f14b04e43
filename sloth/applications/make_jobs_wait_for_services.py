"""Makes the pods of Jobs wait for their Services, because a NetworkPolicy blocks a new pod for a second or two."""

from __future__ import annotations

import copy
from collections.abc import Sequence

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.model.addon_settings import ServiceWait

CONTAINER = "await-services"
UNPRIVILEGED = {
    "runAsUser": 65534,
    "runAsNonRoot": True,
    "allowPrivilegeEscalation": False,
    "readOnlyRootFilesystem": True,
    "capabilities": {"drop": ["ALL"]},
}
_MAX_SECONDS = 30
# A Service without a ready pod refuses connections just as a policy does, so the script always succeeds in the end. The command
# that follows decides whether it needs that Service. A name that does not resolve belongs to an entry that is not deployed yet.
SCRIPT = """\
trap 'exit 143' TERM
now() { busybox cut -d. -f1 /proc/uptime; }
end=$(($(now) + $1))
shift
for service; do
  until said=$(busybox timeout 5 busybox nc -w 2 "${service%:*}" "${service#*:}" -e busybox true 2>&1); do
    case $said in *"bad address"*) break ;; esac
    if [ "$(now)" -ge "$end" ]; then
      echo "$service was not reachable before the command started"
      exit 0
    fi
    busybox usleep 200000
  done
done
"""


def with_service_wait(objects: Sequence[Object], name: str, wait: ServiceWait | None) -> list[Object]:
    """Return the objects of the application `name`, with the waiting init container in its migration and scheduled jobs."""
    found = copy.deepcopy(list(objects))
    for item in found:
        if item["kind"] == "CronJob":
            add_wait_container(item["spec"]["jobTemplate"]["spec"]["template"]["spec"], wait)
        elif item["kind"] == "Job":  # the site may be stopped for the migration
            add_wait_container(item["spec"]["template"]["spec"], wait, other_than=name)
    return found


def add_wait_container(pod: Object, wait: ServiceWait | None, *, other_than: str = "") -> None:
    """Append the init container to the spec of a pod, unless there is nothing to wait for."""
    services = [each for each in wait.services if each.partition(":")[0] != other_than] if wait else []
    if not (wait and services):
        return
    container = {
        "name": CONTAINER,
        "image": wait.image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sh", "-c", SCRIPT.replace("$", "$$"), CONTAINER, str(_MAX_SECONDS), *services],  # Kubernetes unescapes
        # With the same resources as the command, the pod counts for a quota exactly as it did without the wait.
        "resources": copy.deepcopy(pod["containers"][0].get("resources", {})),
        "securityContext": copy.deepcopy(UNPRIVILEGED),
    }
    pod["initContainers"] = [*pod.get("initContainers", ()), container]
