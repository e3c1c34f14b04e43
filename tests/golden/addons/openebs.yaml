apiVersion: v1
kind: Namespace
metadata:
  name: openebs
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: openebs-provisioner
  namespace: openebs
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: openebs-provisioner
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  - namespaces
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - update
  - patch
- apiGroups:
  - ''
  resources:
  - persistentvolumes
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - events
  verbs:
  - create
  - update
  - patch
- apiGroups:
  - storage.k8s.io
  resources:
  - storageclasses
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: openebs-provisioner
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: openebs-provisioner
subjects:
- kind: ServiceAccount
  name: openebs-provisioner
  namespace: openebs
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: openebs-provisioner
  namespace: openebs
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
rules:
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - watch
  - create
  - delete
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: openebs-provisioner
  namespace: openebs
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: openebs-provisioner
subjects:
- kind: ServiceAccount
  name: openebs-provisioner
  namespace: openebs
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: openebs-provisioner
  namespace: openebs
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: openebs-provisioner
  template:
    metadata:
      labels:
        app.kubernetes.io/name: openebs-provisioner
    spec:
      serviceAccountName: openebs-provisioner
      containers:
      - name: provisioner
        image: docker.io/openebs/provisioner-localpv:4.4.0
        env:
        - name: OPENEBS_NAMESPACE
          value: openebs
        - name: OPENEBS_SERVICE_ACCOUNT
          value: openebs-provisioner
        - name: OPENEBS_IO_BASE_PATH
          value: /var/openebs/local
        - name: OPENEBS_IO_HELPER_IMAGE
          value: docker.io/openebs/linux-utils:4.3.0
        - name: OPENEBS_IO_ENABLE_ANALYTICS
          value: 'false'
        - name: LEADER_ELECTION_ENABLED
          value: 'false'
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: openebs-hostpath
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
    openebs.io/cas-type: local
    cas.openebs.io/config: '[{name: StorageType, value: hostpath}]'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: openebs
provisioner: openebs.io/local
volumeBindingMode: WaitForFirstConsumer
