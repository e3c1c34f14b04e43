"""Manages the pod that runs the conformance suite.

The pod holds the whole state of a run, so any later command can follow or stop the run.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib.resources import files

from sloth.errors import ConnectError, KubernetesError, UsageError
from sloth.kube import ApiError, Client
from sloth.kube.threads import sleep
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import PULL_FAILURES
from sloth.model.timeout_factor import stretched
from sloth.operations.conformance.settings import NEEDS_REGISTRY, OFFICIAL, Settings

NAMESPACE = "sloth-conformance"
POD = "suite"
_SETTINGS = "sloth.dev/conformance"
_RESULTS = "/tmp/results"  # noqa: S108  in the pod
_POLL_INTERVAL = 2.0  # seconds
_TIMEOUT = 600.0  # seconds for the pod to start, and for an API or a node that does not answer
_STOP = "sloth conformance --stop"


@dataclass(frozen=True)
class State:
    """The progress of a run. `exit` is None while tests are running."""

    total: int = 0
    ended: int = 0
    failed: int = 0
    exit: int | None = None


def find_run(client: Client) -> Settings | None:
    """The settings of the run in this cluster, if there is one. Raises SlothError."""
    [namespace] = client.look_up([(client.resource("namespaces"), "", NAMESPACE)])
    if namespace is None:
        return None
    noted = namespace["metadata"].get("annotations", {}).get(_SETTINGS)
    if not noted:
        summary = f"namespace {NAMESPACE} exists, and sloth did not create it"
        raise UsageError("conformance/in-use", summary, hint=f"sloth kube get all --namespace {NAMESPACE}")
    return Settings(**json.loads(noted))


def has_pod(client: Client) -> bool:
    [pod] = client.look_up([(client.resource("pods"), NAMESPACE, POD)])
    return pod is not None and not pod["metadata"].get("deletionTimestamp")


def create_run_namespace(client: Client, settings: Settings) -> None:
    """Create the run's namespace and permissions. A second run in the same cluster fails here. Raises ApiError."""
    labels = {"app.kubernetes.io/managed-by": "sloth", "pod-security.kubernetes.io/enforce": "restricted"}
    meta = {"name": NAMESPACE, "labels": labels, "annotations": {_SETTINGS: json.dumps(asdict(settings))}}
    uid = client.create({"metadata": meta}, kind="namespaces")["metadata"]["uid"]
    client.create({"metadata": {"name": POD}}, NAMESPACE, kind="serviceaccounts")
    owner = {"apiVersion": "v1", "kind": "Namespace", "name": NAMESPACE, "uid": uid}  # the rights end with it
    binding = {
        "metadata": {"generateName": f"{NAMESPACE}-", "ownerReferences": [owner]},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"kind": "ServiceAccount", "name": POD, "namespace": NAMESPACE}],
    }
    client.create(binding, kind="clusterrolebindings")


def start_suite_pod(client: Client, settings: Settings, version: str, taints: Sequence[str]) -> None:
    """Create the pod and wait until it runs. Raises KubernetesError `conformance/no-image`, and others."""
    image = f"{settings.prefix}/conformance:{version}"
    client.create(_build_pod(settings, image, taints), NAMESPACE, kind="pods")
    for _ in range(int(stretched(_TIMEOUT) / _POLL_INTERVAL)):
        status = client.get("pods", POD, NAMESPACE)["status"]
        if status.get("phase") != "Pending":
            return
        waiting = (status.get("containerStatuses") or [{}])[0].get("state", {}).get("waiting", {})
        if waiting.get("reason") in PULL_FAILURES:
            raise KubernetesError(
                "conformance/no-image",
                f"the nodes cannot pull {image}",
                detail=waiting.get("message", ""),
                hint="fill in `sloth conformance --from-source --registry HOST/PATH`",
            )
        sleep(_POLL_INTERVAL)
    raise _pod_lost_error("does not start", json.dumps(status.get("conditions", [])))


def _build_pod(settings: Settings, image: str, taints: Sequence[str]) -> Object:
    env = {
        "FOCUS": settings.focus,
        "SKIP": "|".join(filter(None, (settings.skip, NEEDS_REGISTRY if settings.is_loaded else ""))),
        "PROCESSES": str(settings.processes),
        "REGISTRY": "" if settings.prefix == OFFICIAL else settings.prefix,
        "TAINTS": ",".join(taints),
        "SCRIPT": files(__package__).joinpath("run.sh").read_text(encoding="utf-8"),
    }
    container = {
        "name": POD,
        "image": image,
        "command": ["sh", "-c", 'eval "$SCRIPT"'],
        # The kubelet would expand `$(NAME)`, and makes `$` of `$$`.
        "env": [{"name": name, "value": value.replace("$", "$$")} for name, value in env.items()],
        "volumeMounts": [{"name": "results", "mountPath": _RESULTS}],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    spec = {
        "containers": [container],
        "volumes": [{"name": "results", "emptyDir": {}}],
        "serviceAccountName": POD,
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 1,
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": [{"operator": "Exists"}],  # tests taint nodes
        "securityContext": {"runAsNonRoot": True, "runAsUser": 65534, "seccompProfile": {"type": "RuntimeDefault"}},
    }
    return {"metadata": {"name": POD, "annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}}, "spec": spec}


def follow_progress(client: Client) -> Iterator[State]:
    """Yield the run's state until the suite has ended. Raises SlothError."""
    unreachable_for = 0.0
    while True:
        try:
            state = _read_progress(client)
        except (ConnectError, ApiError):
            unreachable_for += _POLL_INTERVAL
            if unreachable_for > stretched(_TIMEOUT):
                raise
        else:
            unreachable_for = 0.0
            yield state
            if state.exit is not None:
                return
        sleep(_POLL_INTERVAL)


def _read_progress(client: Client) -> State:
    [pod] = client.look_up([(client.resource("pods"), NAMESPACE, POD)])
    if pod is None or pod["status"].get("phase") in ("Succeeded", "Failed"):
        raise _pod_lost_error("has ended", pod["status"].get("message", "") if pod else "it was deleted")
    text = "\n".join(line.text for line in client.logs(POD, NAMESPACE, tail=5))
    for total, ended, failed, code in reversed(re.findall(r"^state (\d+) +(\d+) (\d+) (\d+|-)$", text, re.MULTILINE)):
        return State(int(total), min(int(ended), int(total)), int(failed), None if code == "-" else int(code))
    return State()


def _pod_lost_error(what: str, detail: str) -> KubernetesError:
    return KubernetesError("conformance/pod-lost", f"the pod of the conformance tests {what}", detail=detail, hint=_STOP)


def interrupt_tests(client: Client) -> None:
    """Signal the tests to stop. The tests then delete their namespaces and taints.

    All processes get the signal, because the ginkgo test runner does not forward signals.
    """
    client.exec(POD, ["sh", "-c", f"[ -e {_RESULTS}/exit ] || kill -TERM -1"], NAMESPACE)


def read_result(client: Client, name: str) -> bytes:
    """Read one of the suite's result files, or return b"" if the suite did not write the file. Raises SlothError."""
    done = client.exec(POD, ["cat", f"{_RESULTS}/{name}"], NAMESPACE)
    return b"" if done.code else done.stdout


def delete_run_namespace(client: Client) -> None:
    """Delete the namespace and the pod's permissions, and wait until they are gone. Raises SlothError."""
    for binding in client.list("clusterrolebindings"):
        if any(owner["name"] == NAMESPACE for owner in binding["metadata"].get("ownerReferences", ())):
            with suppress(ApiError):  # the garbage collector follows
                client.delete("clusterrolebindings", binding["metadata"]["name"])
    client.delete("namespaces", NAMESPACE)
    client.wait("namespaces", NAMESPACE, until="delete", seconds=stretched(_TIMEOUT))
