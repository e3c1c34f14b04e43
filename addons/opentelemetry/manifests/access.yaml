apiVersion: v1
kind: Namespace
metadata: {name: opentelemetry, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: opentelemetry-collector, namespace: opentelemetry}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: opentelemetry-collector}
rules:
  - {apiGroups: [""], resources: [pods, namespaces, nodes], verbs: [get, list, watch]}
  - {apiGroups: [apps], resources: [replicasets], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: opentelemetry-collector}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: opentelemetry-collector}
subjects: [{kind: ServiceAccount, name: opentelemetry-collector, namespace: opentelemetry}]
