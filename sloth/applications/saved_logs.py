"""Saves the end of an application's logs, because Kubernetes deletes a log together with its pod."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from sloth.addon_manager.manifest_source_protocols import Object
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.application import Application
from sloth.applications.find_workloads_and_pods import CONTAINER, list_application_objects, list_live_pods
from sloth.applications.image_pull import identify_version
from sloth.errors import ConnectError, KubernetesError
from sloth.kube.threads import together
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

_LINES = 100  # of each pod
_MAX_PODS = 4
_MAX_CHARACTERS = 60_000  # the journal holds two logs, and a ConfigMap at most 1 MiB
_SECONDS = 5.0


def read_last_lines(
    app: Application, client: Client, redact: Callable[[str], str], *, other_than: Sequence[Object] = ()
) -> tuple[str, ...]:
    """Return the last lines of one pod of the site and of each worker. A log that cannot be read is left out.

    Pods that run the version of the objects in `other_than` are ignored. Each line starts with the name of its Deployment.
    """
    known = [identify_version(item) for item in other_than if item["kind"] == "Deployment"]

    def read(item: Object) -> list[str]:
        pods = list_live_pods(item, client, phase="Running")
        for pod in [pod for pod in pods if identify_version({"spec": {"template": pod}}) not in known][:1]:
            with suppress(KubernetesError, ConnectError):
                log = timed.logs(name_of(pod), app.namespace, container=CONTAINER, tail=_LINES)
                text = redact("\n".join(line.text for line in log))[-_MAX_CHARACTERS // _MAX_PODS :]
                return [f"[{name_of(item)}] {line}" for line in text.splitlines()]
        return []

    timed = client.with_timeout(stretched(_SECONDS))
    logs = together([partial(read, item) for item in list_application_objects(app, client, "deployments")[:_MAX_PODS]])
    return tuple(line for log in logs for line in log)
