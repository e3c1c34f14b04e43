apiVersion: v1
kind: Namespace
metadata:
  name: azure-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:azure-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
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
  name: sloth:azure-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:azure-csi:controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: azure-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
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
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: azure-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: node
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:azure-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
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
  name: sloth:azure-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:azure-csi:node
subjects:
- kind: ServiceAccount
  name: node
  namespace: azure-csi
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: disk.csi.azure.com
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
spec:
  attachRequired: true
  podInfoOnMount: false
  fsGroupPolicy: File
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: azure-standard-ssd
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
provisioner: disk.csi.azure.com
parameters:
  skuName: StandardSSD_LRS
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
- matchLabelExpressions:
  - key: topology.disk.csi.azure.com/zone
    values:
    - westeurope
- matchLabelExpressions:
  - key: topology.disk.csi.azure.com/zone
    values:
    - ''
---
apiVersion: v1
kind: Secret
metadata:
  name: credentials
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
stringData:
  AZURE_CLIENT_SECRET: ''
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: config
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
data:
  azure.json: |
    {
      "cloud": "AzurePublicCloud",
      "tenantId": "",
      "subscriptionId": "",
      "aadClientId": "",
      "resourceGroup": "demo-group",
      "location": "westeurope",
      "vmType": "standard",
      "useInstanceMetadata": true
    }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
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
        sloth.dev/config: 112de84ca83c9edd
    spec:
      nodeSelector:
        sloth.dev/provider: azure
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
        image: mcr.microsoft.com/oss/v2/kubernetes-csi/azuredisk-csi:v1.34.5
        args:
        - --endpoint=unix:///csi/csi.sock
        - --allow-empty-cloud-config=false
        - --check-disk-count-for-batching=false
        env:
        - name: AZURE_CREDENTIAL_FILE
          value: /etc/cloud/azure.json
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
        - name: config
          mountPath: /etc/cloud
          readOnly: true
      - name: provisioner
        image: registry.k8s.io/sig-storage/csi-provisioner:v6.2.0
        args:
        - --csi-address=/csi/csi.sock
        - --leader-election
        - --leader-election-namespace=azure-csi
        - --timeout=20m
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
        - --leader-election-namespace=azure-csi
        - --timeout=20m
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
        - --leader-election-namespace=azure-csi
        - --timeout=20m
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
      - name: config
        configMap:
          name: config
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node
  namespace: azure-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: azure-csi
spec:
  selector:
    matchLabels:
      app: node
  template:
    metadata:
      labels:
        app: node
      annotations:
        sloth.dev/config: 7f29ba6badefc327
    spec:
      nodeSelector:
        sloth.dev/provider: azure
      serviceAccountName: node
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      hostNetwork: true
      securityContext:
        runAsUser: 0
      containers:
      - name: driver
        image: mcr.microsoft.com/oss/v2/kubernetes-csi/azuredisk-csi:v1.34.5
        args:
        - --endpoint=unix:///csi/csi.sock
        - --nodeid=demo-$(NODE)
        - --remove-not-ready-taint=false
        env:
        - name: AZURE_CREDENTIAL_FILE
          value: /etc/cloud/azure.json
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
        - name: sys-bus-scsi-devices
          mountPath: /sys/bus/scsi/devices
        - name: sys-class
          mountPath: /sys/class
        - name: config
          mountPath: /etc/cloud
          readOnly: true
      - name: registrar
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.16.0
        args:
        - --csi-address=/csi/csi.sock
        - --kubelet-registration-path=/var/lib/kubelet/plugins/disk.csi.azure.com/csi.sock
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
          path: /var/lib/kubelet/plugins/disk.csi.azure.com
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
      - name: sys-bus-scsi-devices
        hostPath:
          path: /sys/bus/scsi/devices
          type: Directory
      - name: sys-class
        hostPath:
          path: /sys/class
          type: Directory
      - name: config
        configMap:
          name: config
