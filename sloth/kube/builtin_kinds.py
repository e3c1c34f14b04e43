"""Lists the kinds that every server since Kubernetes 1.25 serves, so that a request for pods needs no discovery first.

From the API reference of Kubernetes 1.36 (kubernetes.io/docs/reference/kubernetes-api); a test compares it with a real server.
"""

from __future__ import annotations

from sloth.kube.resource import Resource

# API group, whether in namespaces, and the kinds: plural, kind, short names.
_KINDS = (
    ("", True, """
        configmaps ConfigMap cm
        endpoints Endpoints ep
        events Event ev
        limitranges LimitRange limits
        persistentvolumeclaims PersistentVolumeClaim pvc
        pods Pod po
        podtemplates PodTemplate
        replicationcontrollers ReplicationController rc
        resourcequotas ResourceQuota quota
        secrets Secret
        serviceaccounts ServiceAccount sa
        services Service svc"""),
    ("", False, """
        namespaces Namespace ns
        nodes Node no
        persistentvolumes PersistentVolume pv"""),
    ("apps", True, """
        controllerrevisions ControllerRevision
        daemonsets DaemonSet ds
        deployments Deployment deploy
        replicasets ReplicaSet rs
        statefulsets StatefulSet sts"""),
    ("batch", True, """
        cronjobs CronJob cj
        jobs Job"""),
    ("rbac.authorization.k8s.io", True, """
        rolebindings RoleBinding
        roles Role"""),
    ("rbac.authorization.k8s.io", False, """
        clusterrolebindings ClusterRoleBinding
        clusterroles ClusterRole"""),
    ("networking.k8s.io", True, """
        ingresses Ingress ing
        networkpolicies NetworkPolicy netpol"""),
    ("policy", True, "poddisruptionbudgets PodDisruptionBudget pdb"),
    ("storage.k8s.io", False, "storageclasses StorageClass sc"),
    ("coordination.k8s.io", True, "leases Lease"),
    ("discovery.k8s.io", True, "endpointslices EndpointSlice"),
    ("apiextensions.k8s.io", False, "customresourcedefinitions CustomResourceDefinition crd crds"),
)  # fmt: skip
_ALL = "pods replicationcontrollers services daemonsets deployments replicasets statefulsets cronjobs jobs"
_CATEGORIES = {**dict.fromkeys(_ALL.split(), ("all",)), "customresourcedefinitions": ("api-extensions",)}

BUILTIN: tuple[Resource, ...] = tuple(
    Resource(group, "v1", plural, kind, namespaced, kind.lower(), tuple(short), _CATEGORIES.get(plural, ()))
    for group, namespaced, text in _KINDS
    for plural, kind, *short in map(str.split, text.strip().splitlines())
)
BY_NAME = {name: each for each in BUILTIN for name in (each.plural, each.singular, *each.short)}
"""By the names that kubectl accepts, in lower case."""
