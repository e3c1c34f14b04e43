apiVersion: v1
kind: ServiceAccount
metadata: {name: certificates, namespace: envoy-gateway-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: certificates, namespace: envoy-gateway-system}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: certificates, namespace: envoy-gateway-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: certificates}
subjects: [{kind: ServiceAccount, name: certificates, namespace: envoy-gateway-system}]
