apiVersion: v1
kind: Namespace
metadata:
  name: hcloud-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:hcloud-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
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
  name: sloth:hcloud-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:hcloud-csi:controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: hcloud-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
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
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: hcloud-csi
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.hetzner.cloud
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
spec:
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: File
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: hcloud-volumes
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
provisioner: csi.hetzner.cloud
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
- matchLabelExpressions:
  - key: csi.hetzner.cloud/location
    values:
    - fsn1
---
apiVersion: v1
kind: Secret
metadata:
  name: credentials
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
stringData:
  HCLOUD_TOKEN: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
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
        sloth.dev/config: aabd7917327bde0f
    spec:
      nodeSelector:
        sloth.dev/provider: hcloud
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
      containers:
      - name: driver
        image: docker.io/hetznercloud/hcloud-csi-driver:v2.22.1
        args:
        - -controller
        env:
        - name: CSI_ENDPOINT
          value: unix:///csi/csi.sock
        - name: ENABLE_METRICS
          value: 'false'
        - name: HCLOUD_VOLUME_DEFAULT_LOCATION
          value: fsn1
        envFrom:
        - secretRef:
            name: credentials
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
      - name: provisioner
        image: registry.k8s.io/sig-storage/csi-provisioner:v6.2.0
        args:
        - --csi-address=/csi/csi.sock
        - --leader-election
        - --leader-election-namespace=hcloud-csi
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
        - --leader-election-namespace=hcloud-csi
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
        - --leader-election-namespace=hcloud-csi
        - --timeout=250s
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
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
  namespace: hcloud-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: hcloud-csi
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
        sloth.dev/provider: hcloud
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      hostNetwork: true
      securityContext:
        runAsUser: 0
      containers:
      - name: driver
        image: docker.io/hetznercloud/hcloud-csi-driver:v2.22.1
        args:
        - -node
        env:
        - name: CSI_ENDPOINT
          value: unix:///csi/csi.sock
        - name: ENABLE_METRICS
          value: 'false'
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
      - name: registrar
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.16.0
        args:
        - --csi-address=/csi/csi.sock
        - --kubelet-registration-path=/var/lib/kubelet/plugins/csi.hetzner.cloud/csi.sock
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
          path: /var/lib/kubelet/plugins/csi.hetzner.cloud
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
