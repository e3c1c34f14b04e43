apiVersion: v1
kind: Namespace
metadata:
  name: digitalocean-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:digitalocean-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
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
  name: sloth:digitalocean-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:digitalocean-csi:controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: digitalocean-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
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
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: digitalocean-csi
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: dobs.csi.digitalocean.com
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
spec:
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: File
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: do-block-storage
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
provisioner: dobs.csi.digitalocean.com
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
- matchLabelExpressions:
  - key: region
    values:
    - fra1
---
apiVersion: v1
kind: Secret
metadata:
  name: credentials
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
stringData:
  DO_ACCESS_TOKEN: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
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
        sloth.dev/config: 20fb56eda9e6268d
    spec:
      nodeSelector:
        sloth.dev/provider: digitalocean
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
        image: docker.io/digitalocean/do-csi-plugin:v4.19.0
        args:
        - --endpoint=unix:///csi/csi.sock
        - --token=$(DO_ACCESS_TOKEN)
        - --default-volumes-page-size=200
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
        - --leader-election-namespace=digitalocean-csi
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
        - --leader-election-namespace=digitalocean-csi
        - --timeout=250s
        - --default-fstype=ext4
        - --reconcile-sync=30m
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
        - --leader-election-namespace=digitalocean-csi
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
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
  namespace: digitalocean-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: digitalocean-csi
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
        sloth.dev/provider: digitalocean
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      hostNetwork: true
      securityContext:
        runAsUser: 0
      initContainers:
      - name: no-automount
        image: docker.io/digitalocean/do-csi-plugin:v4.19.0
        command:
        - rm
        - -f
        - /rules/99-digitalocean-automount.rules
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
        - name: udev
          mountPath: /rules
      containers:
      - name: driver
        image: docker.io/digitalocean/do-csi-plugin:v4.19.0
        args:
        - --endpoint=unix:///csi/csi.sock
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
        - --kubelet-registration-path=/var/lib/kubelet/plugins/dobs.csi.digitalocean.com/csi.sock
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
          path: /var/lib/kubelet/plugins/dobs.csi.digitalocean.com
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
      - name: udev
        hostPath:
          path: /etc/udev/rules.d
          type: Directory
