apiVersion: v1
kind: Namespace
metadata:
  name: gcp-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:gcp-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  - pods
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - persistentvolumes
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - ''
  resources:
  - persistentvolumeclaims/status
  verbs:
  - patch
- apiGroups:
  - storage.k8s.io
  resources:
  - csinodes
  - storageclasses
  - volumeattributesclasses
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - storage.k8s.io
  resources:
  - volumeattachments
  verbs:
  - get
  - list
  - watch
  - patch
- apiGroups:
  - storage.k8s.io
  resources:
  - volumeattachments/status
  verbs:
  - patch
- apiGroups:
  - ''
  resources:
  - events
  verbs:
  - create
  - patch
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sloth:gcp-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:gcp-csi:controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: gcp-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
  - create
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: controller
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: gcp-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: node
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:gcp-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sloth:gcp-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:gcp-csi:node
subjects:
- kind: ServiceAccount
  name: node
  namespace: gcp-csi
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: pd.csi.storage.gke.io
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
spec:
  attachRequired: true
  podInfoOnMount: false
  fsGroupPolicy: File
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: gcp-balanced
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
provisioner: pd.csi.storage.gke.io
parameters:
  type: pd-balanced
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
- matchLabelExpressions:
  - key: topology.gke.io/zone
    values:
    - europe-west3-a
---
apiVersion: v1
kind: Secret
metadata:
  name: credentials
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
stringData:
  key.json: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
spec:
  replicas: 1
  selector:
    matchLabels:
      app: controller
  template:
    metadata:
      labels:
        app: controller
      annotations:
        sloth.dev/config: c28538f4c62a0870
    spec:
      nodeSelector:
        sloth.dev/provider: gcp
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        operator: Exists
        effect: NoSchedule
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      hostNetwork: true
      containers:
      - name: driver
        image: registry.k8s.io/cloud-provider-gcp/gcp-compute-persistent-disk-csi-driver:v1.26.0
        command:
        - /gce-pd-csi-driver
        args:
        - --endpoint=unix:///csi/csi.sock
        - --run-node-service=false
        env:
        - name: GOOGLE_APPLICATION_CREDENTIALS
          value: /etc/credentials/key.json
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: socket
          mountPath: /csi
        - name: credentials
          mountPath: /etc/credentials
          readOnly: true
      - name: provisioner
        image: registry.k8s.io/sig-storage/csi-provisioner:v6.2.0
        args:
        - --csi-address=/csi/csi.sock
        - --leader-election
        - --leader-election-namespace=gcp-csi
        - --timeout=250s
        - --default-fstype=ext4
        - --extra-create-metadata
        - --strict-topology
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: socket
          mountPath: /csi
      - name: attacher
        image: registry.k8s.io/sig-storage/csi-attacher:v4.11.0
        args:
        - --csi-address=/csi/csi.sock
        - --leader-election
        - --leader-election-namespace=gcp-csi
        - --timeout=250s
        - --default-fstype=ext4
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: socket
          mountPath: /csi
      - name: resizer
        image: registry.k8s.io/sig-storage/csi-resizer:v2.1.0
        args:
        - --csi-address=/csi/csi.sock
        - --leader-election
        - --leader-election-namespace=gcp-csi
        - --timeout=250s
        - --handle-volume-inuse-error=false
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: socket
          mountPath: /csi
      volumes:
      - name: socket
        emptyDir: {}
      - name: credentials
        secret:
          secretName: credentials
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
  namespace: gcp-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: gcp-csi
spec:
  selector:
    matchLabels:
      app: node
  template:
    metadata:
      labels:
        app: node
    spec:
      nodeSelector:
        sloth.dev/provider: gcp
      serviceAccountName: node
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      hostNetwork: true
      securityContext:
        runAsUser: 0
      containers:
      - name: driver
        image: registry.k8s.io/cloud-provider-gcp/gcp-compute-persistent-disk-csi-driver:v1.26.0
        command:
        - /gce-pd-csi-driver
        args:
        - --endpoint=unix:///csi/csi.sock
        - --run-controller-service=false
        - --node-name=$(NODE)
        env:
        - name: NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          privileged: true
        volumeMounts:
        - name: socket
          mountPath: /csi
        - name: kubelet
          mountPath: /var/lib/kubelet
          mountPropagation: Bidirectional
        - name: dev
          mountPath: /dev
        - name: etc-udev
          mountPath: /etc/udev
        - name: lib-udev
          mountPath: /lib/udev
        - name: run-udev
          mountPath: /run/udev
        - name: sys
          mountPath: /sys
      - name: registrar
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.16.0
        args:
        - --csi-address=/csi/csi.sock
        - --kubelet-registration-path=/var/lib/kubelet/plugins/pd.csi.storage.gke.io/csi.sock
        resources:
          requests:
            cpu: 10m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: socket
          mountPath: /csi
        - name: registration
          mountPath: /registration
      volumes:
      - name: socket
        hostPath:
          path: /var/lib/kubelet/plugins/pd.csi.storage.gke.io
          type: DirectoryOrCreate
      - name: registration
        hostPath:
          path: /var/lib/kubelet/plugins_registry
          type: Directory
      - name: kubelet
        hostPath:
          path: /var/lib/kubelet
          type: Directory
      - name: dev
        hostPath:
          path: /dev
          type: Directory
      - name: etc-udev
        hostPath:
          path: /etc/udev
          type: Directory
      - name: lib-udev
        hostPath:
          path: /lib/udev
          type: Directory
      - name: run-udev
        hostPath:
          path: /run/udev
          type: Directory
      - name: sys
        hostPath:
          path: /sys
          type: Directory
