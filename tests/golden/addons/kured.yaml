apiVersion: v1
kind: ServiceAccount
metadata:
  name: kured
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kured
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  verbs:
  - get
  - patch
- apiGroups:
  - ''
  resources:
  - pods
  verbs:
  - get
  - list
  - delete
- apiGroups:
  - ''
  resources:
  - pods/eviction
  verbs:
  - create
- apiGroups:
  - apps
  resources:
  - daemonsets
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kured
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kured
subjects:
- kind: ServiceAccount
  name: kured
  namespace: kube-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kured
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
rules:
- apiGroups:
  - apps
  resources:
  - daemonsets
  resourceNames:
  - kured
  verbs:
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kured
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kured
subjects:
- kind: ServiceAccount
  name: kured
  namespace: kube-system
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kured
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: kured
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kured
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kured
    spec:
      serviceAccountName: kured
      hostPID: true
      nodeSelector: {}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: node-role.kubernetes.io/control-plane
                operator: DoesNotExist
      tolerations:
      - operator: Exists
        effect: NoSchedule
      containers:
      - name: kured
        image: ghcr.io/kubereboot/kured:1.23.0
        command:
        - /usr/bin/kured
        - --reboot-sentinel=/host/run/reboot-required
        - --period=10m
        - --drain-timeout=30m
        - --reboot-days=mon,tue,wed,thu,fri,sat,sun
        - --start-time=02:00
        - --end-time=05:00
        - --time-zone=UTC
        env:
        - name: KURED_NODE_ID
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        resources:
          requests:
            cpu: 5m
            memory: 32Mi
        securityContext:
          privileged: true
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: run
          mountPath: /host/run
          readOnly: true
      volumes:
      - name: run
        hostPath:
          path: /run
          type: Directory
