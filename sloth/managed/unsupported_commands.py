"""Lists the operations that work only on nodes that sloth manages, and their alternatives on a managed cluster.

A command that declares none of these operations is also refused, as soon as the command accesses `RunContext.machines`.
"""

from __future__ import annotations

from sloth import registry
from sloth.errors import UsageError
from sloth.model.command_preconditions import Refusal
from sloth.model.lost_node_hints import REPLACING_DELETES
from sloth.model.spec import ClusterSpec

_POWER = "the cloud runs the control plane without a pause"
NO_MACHINES = ("the cloud runs its nodes and its control plane", "sloth status")
NO_SHELL = ("its nodes have no SSH login", "fill in `sloth kube debug node/NAME -it --image busybox`")
NO_BACKUP = ("the cloud keeps etcd; the addon velero backs up objects and volumes", "sloth addons show velero")
NO_SINGLE_NODES = (f"the cloud creates and deletes single nodes; {REPLACING_DELETES}", "fill in `sloth up --replace POOL`")
NO_INVITATION = ("only the cloud's own machines can join it", "raise the `count` of a pool in the spec, then `sloth up`")
NO_REMOVAL = ("the cloud chooses the nodes that go", "lower the pool's `count` in the spec, then `sloth up`")
NO_UPDATE = ("the cloud gives its nodes new images by itself", "choose the time with spec.maintenance, then `sloth up`")
NO_NODE_UPDATE = ("the cloud updates whole pools at its own pace: choose them with --pool", "sloth nodes update --dry-run")
NO_ABORT = ("the cloud finishes an update that it has begun", "sloth status")
NO_TARGET = ("the cloud changes whole pools", "sloth up")
NO_REMOVE_FIRST = ("its pools are always swapped side by side", "lower the old pool's `count`, then `sloth up`")
NO_BATCH = ("the cloud decides how many nodes it upgrades at once", "sloth upgrade apply")
NO_CERTIFICATES = ("the cloud renews its certificates", "sloth kubeconfig --merge")
NO_RECOVERY = ("the cloud repairs its control plane, and the nodes of pools with node repair", "sloth health")
NO_IMAGES = ("its nodes pull images themselves", "push the image to a registry that the nodes reach")
NO_AUTOSCALER = ("the cloud scales pools", "set `autoscale` in a pool of the spec, then `sloth up`")
NO_NODE_LOGS = ("the cloud has the logs of its nodes", "sloth health --output json")
NO_HOSTS = ("it has no hosts to list", "sloth export crossplane")
NO_VOLUMES = ("its volumes are disks of the cloud", "sloth kube get persistentvolumes")
NO_STOP = (_POWER, "lower the `count` of the pools in the spec, then `sloth up`")
NO_START = (_POWER, "raise the `count` of the pools in the spec, then `sloth up`")
NO_LOGINS = ("people log in to it with the cloud's own identities", "sloth kubeconfig")
NO_MESH = ("its nodes are in the cloud's network", "sloth health")
NO_AUDIT_LOG = ("the cloud has the API server's audit log", "open the cluster's logs in the cloud's console")


def refuse_managed(spec: ClusterSpec, refusal: Refusal) -> None:
    """Raise UsageError if the cluster is managed."""
    if service := registry.managed(spec.kubernetes.distribution):
        why, hint = refusal
        raise UsageError("usage/managed", f"this does not apply to {spec.name}, a cluster of {service.title}: {why}", hint=hint)
