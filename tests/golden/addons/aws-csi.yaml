apiVersion: v1
kind: Namespace
metadata:
  name: aws-csi
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: controller
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:aws-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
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
  name: sloth:aws-csi:controller
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:aws-csi:controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: aws-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: controller
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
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
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: controller
subjects:
- kind: ServiceAccount
  name: controller
  namespace: aws-csi
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: node
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sloth:aws-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - storage.k8s.io
  resources:
  - csinodes
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sloth:aws-csi:node
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sloth:aws-csi:node
subjects:
- kind: ServiceAccount
  name: node
  namespace: aws-csi
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: ebs.csi.aws.com
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
spec:
  attachRequired: true
  podInfoOnMount: false
  fsGroupPolicy: File
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: aws-gp3
  annotations:
    storageclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
provisioner: ebs.csi.aws.com
parameters:
  type: gp3
  encrypted: 'true'
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:
- matchLabelExpressions:
  - key: topology.kubernetes.io/zone
    values:
    - eu-central-1a
---
apiVersion: v1
kind: Secret
metadata:
  name: credentials
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
stringData:
  AWS_ACCESS_KEY_ID: ''
  AWS_SECRET_ACCESS_KEY: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: controller
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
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
        sloth.dev/config: b1d85c3dac5bcc0f
    spec:
      nodeSelector:
        sloth.dev/provider: aws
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
        image: public.ecr.aws/ebs-csi-driver/aws-ebs-csi-driver:v1.63.1
        args:
        - controller
        - --endpoint=unix:///csi/csi.sock
        - --k8s-tag-cluster-id=demo
        env:
        - name: AWS_REGION
          value: eu-central-1
        - name: AWS_EC2_METADATA_DISABLED
          value: 'true'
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
        - --leader-election-namespace=aws-csi
        - --timeout=6m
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
        - --leader-election-namespace=aws-csi
        - --timeout=6m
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
        - --leader-election-namespace=aws-csi
        - --timeout=6m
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
  namespace: aws-csi
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: aws-csi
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
        sloth.dev/provider: aws
      serviceAccountName: node
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      hostNetwork: true
      securityContext:
        runAsUser: 0
      containers:
      - name: driver
        image: public.ecr.aws/ebs-csi-driver/aws-ebs-csi-driver:v1.63.1
        args:
        - node
        - --endpoint=unix:///csi/csi.sock
        - --metadata-sources=imds
        - --csi-mount-point-prefix=/var/lib/kubelet/plugins/kubernetes.io/csi/ebs.csi.aws.com/
        env:
        - name: CSI_NODE_NAME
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
      - name: registrar
        image: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.16.0
        args:
        - --csi-address=/csi/csi.sock
        - --kubelet-registration-path=/var/lib/kubelet/plugins/ebs.csi.aws.com/csi.sock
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
          path: /var/lib/kubelet/plugins/ebs.csi.aws.com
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
