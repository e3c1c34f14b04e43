"""The rules of the Role that the Kubernetes registry needs in each of its namespaces. Plain data, for manifests and charts."""

ROLE_RULES = [
    {"apiGroups": [""], "resources": ["services"], "verbs": ["list", "watch"]},
    {"apiGroups": ["discovery.k8s.io"], "resources": ["endpointslices"], "verbs": ["list", "watch"]},
]
