apiVersion: v1
kind: Namespace
metadata: {name: openebs, labels: {pod-security.kubernetes.io/enforce: privileged}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: openebs-provisioner, namespace: openebs}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: openebs-provisioner}
rules:
  - {apiGroups: [""], resources: [nodes, namespaces], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, update, patch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [create, update, patch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: openebs-provisioner}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: openebs-provisioner}
subjects: [{kind: ServiceAccount, name: openebs-provisioner, namespace: openebs}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: openebs-provisioner, namespace: openebs}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: openebs-provisioner, namespace: openebs}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: openebs-provisioner}
subjects: [{kind: ServiceAccount, name: openebs-provisioner, namespace: openebs}]
