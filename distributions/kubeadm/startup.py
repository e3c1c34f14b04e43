"""Defines settings that let a control plane start and restart sooner than with kubeadm's defaults.

These settings are not part of `settings.hash_pod_flags`, so they never cause a restart. A running component gets the settings
when its manifest is next written.
"""

from __future__ import annotations

import json
from shlex import quote

from sloth.api import SHELL_FACTOR, Cluster, Do, Node, Put, Step, has_reserve

from .layout import PATCHES
from .leaving import ETCD
from .static_pods import PODS

# Without it, a stopping API server refuses new connections but waits for its watches, until it is killed 30 s later.
API_FLAGS = {"shutdown-watch-termination-grace-period": "3s"}
# The first leader election fails, because the RBAC roles do not exist yet. By default the retry takes up to 4.4 s.
LEADER_FLAGS = {"leader-elect-retry-period": "1s"}
# The controller manager creates an account and a token for each of its 40 controllers: five seconds at the default rate of 20.
_CONTROLLER_FLAGS = {**LEADER_FLAGS, "kube-api-qps": "100", "kube-api-burst": "200"}
# kubeadm probes after 10 s and then every 10 s, for 250 s in all (cmd/kubeadm/app/util/staticpod, StartupProbe).
_PROBE = {"initialDelaySeconds": 0, "periodSeconds": 1, "failureThreshold": 250}
# A CoreDNS that is told to stop refuses the probe at once, and answers queries for 5 s more (`lameduck`).
# It must be unready by then: kube-proxy keeps the UDP flows to a pod that still counts as serving.
# One that is only slow becomes unready after 30 s, as with kubeadm's own probe.
_DNS_PROBE = {"periodSeconds": 1, "failureThreshold": 2, "timeoutSeconds": 15}
# kubeadm only prefers separate nodes, and a rollout or a busy node can outweigh that.
_DNS_SPREAD = {
    "maxSkew": 1,
    "topologyKey": "kubernetes.io/hostname",
    "whenUnsatisfiable": "DoNotSchedule",
    "nodeTaintsPolicy": "Honor",  # nodes that are down or cordoned do not count
    "labelSelector": {"matchLabels": {"k8s-app": "kube-dns"}},
    "matchLabelKeys": ["pod-template-hash"],
}
DNS_POD = {
    "spec": {"containers": [{"name": "coredns", "readinessProbe": _DNS_PROBE}], "topologySpreadConstraints": [_DNS_SPREAD]}
}
_LONG_LEASE = ["--leader-elect-lease-duration=75s", "--leader-elect-renew-deadline=60s", "--leader-elect-retry-period=5s"]
# Quota and period of cgroup v2, or of v1; without a limit the quota is `max` or -1.
_BELOW_ONE_CPU = (
    "(cd /sys/fs/cgroup; set -- $(cat cpu.max cpu/cpu.cfs_quota_us cpu/cpu.cfs_period_us); "
    "[ $1 -gt 0 ] && [ $1 -lt $2 ]) 2>/dev/null"
)
_LEARNERS = 2  # with four at once on two cores, their API servers give up waiting


def quick(cluster: Cluster) -> bool:
    return all(node.machine.profile.quick_start for node in cluster.control_plane)


def controller_flags(cluster: Cluster) -> dict[str, str]:
    """Return the controller manager's flags for a fast start, because joining nodes wait for the controller manager.

    A shorter retry period also renews its lease more often.
    """
    return _CONTROLLER_FLAGS | ({"leader-elect-retry-period": "300ms"} if quick(cluster) else {})


def render_long_lease_patches(cluster: Cluster) -> str:
    """Return shell code that gives the scheduler and controller manager a minute to renew their leases on a slow machine.

    The code writes patches before `kubeadm init`. Both components exit when a renewal takes ten seconds, and their restart
    overloads the machine again. A machine counts as slow if a timeout factor is set or the CPU limit is below one processor.

    The patches apply only to a single control-plane node, where no failover waits for a lease.
    """
    if len(cluster.control_plane) > 1:
        return ""
    writes = []
    for pod, part in (("kube-controller-manager", "controllerManager"), ("kube-scheduler", "scheduler")):
        if not any(flag.startswith("leader-elect") for flag in cluster.spec.kubernetes.args.get(part, {})):
            patch = json.dumps({"spec": {"containers": [{"name": pod, "args": _LONG_LEASE}]}})
            writes.append(f"echo {quote(patch)} >{PATCHES}/{pod}4+strategic.json; ")
    return f"if [ {SHELL_FACTOR} != 1 ] || {_BELOW_ONE_CPU}; then {''.join(writes)}fi; " if writes else ""


def choose_key_algorithm(cluster: Cluster) -> dict[str, str]:
    """Return the key algorithm field of ClusterConfiguration.

    RSA keys take two seconds per node, but a user's cipher suites may need RSA.
    """
    suites = any(flag.endswith("cipher-suites") for flags in cluster.spec.kubernetes.args.values() for flag in flags)
    return {"encryptionAlgorithm": "ECDSA-P256"} if quick(cluster) and not suites else {}


def etcd_flags(cluster: Cluster) -> dict[str, str]:
    return {"max-learners": str(_LEARNERS)} if quick(cluster) else {}


def add_etcd_learners(first: Node, cluster: Cluster) -> list[Step]:
    """Add the other members of a new cluster as etcd learners now.

    After each promotion, etcd would reject the next member for five seconds.
    """
    others = [node for node in cluster.control_plane if node.name != first.name]
    bare = all(cluster.fact(node.name).get("kube.state") == "none" for node in cluster.nodes)
    allowed = len(others) <= _LEARNERS and "max-learners" not in cluster.spec.kubernetes.args.get("etcd", {})
    if not (quick(cluster) and bare and allowed):
        return []
    add = f"etcdctl member add --learner {ETCD.flags(first.mesh_address)}"
    return [
        Do(title=f"add {node.name} to etcd", run=f"{add} --peer-urls={ETCD.peer(node.mesh_address)} {node.name}", hint="sloth up")
        for node in others
    ]


def write_startup_patches(node: Node, cluster: Cluster) -> list[Step]:
    """Patches for kubeadm's manifests."""
    own = {pod: {"name": pod, "startupProbe": _PROBE, **_build_gomaxprocs_env(pod, node, cluster)} for pod in PODS}
    if has_reserve(node, cluster):  # kubeadm requests none, so the scheduler would give the same memory to other pods
        own["kube-apiserver"]["resources"] = {"requests": {"memory": "256Mi"}}
    specs = {
        # One pod at first: two would both land on the first node. Settling adds the others once there are other nodes.
        "corednsdeployment": {"replicas": 1, "template": DNS_POD},
        **{f"{pod}3+strategic": {"containers": [container]} for pod, container in own.items()},
    }
    return [Put(path=f"{PATCHES}/{name}.json", content=json.dumps({"spec": spec})) for name, spec in specs.items()]


def _build_gomaxprocs_env(pod: str, node: Node, cluster: Cluster) -> dict[str, object]:
    """Limit the pod to the node's share of the processors. A single API server is not limited, as everything waits for it."""
    share = node.machine.profile.cpu_share
    if not share or (pod == "kube-apiserver" and len(cluster.control_plane) == 1):
        return {}
    return {"env": [{"name": "GOMAXPROCS", "value": str(share)}]}
