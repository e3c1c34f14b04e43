apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node-agent
  namespace: velero
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: node-agent
  template:
    metadata:
      labels:
        app.kubernetes.io/name: node-agent
        name: node-agent
        role: node-agent
      annotations:
        backup.velero.io/backup-volumes-excludes: scratch,host-pods
        sloth.dev/config: 1112e32b1225ac8f
    spec:
      serviceAccountName: velero
      tolerations:
      - operator: Exists
      securityContext:
        runAsUser: 0
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: node-agent
        image: docker.io/velero/velero:v1.18.3
        command:
        - /velero
        args:
        - node-agent
        - server
        env:
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: VELERO_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: VELERO_SCRATCH_DIR
          value: /scratch
        - name: AWS_SHARED_CREDENTIALS_FILE
          value: /credentials/cloud
        - name: HOME
          value: /scratch
        resources:
          requests:
            cpu: 20m
            memory: 64Mi
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
        volumeMounts:
        - name: host-pods
          mountPath: /host_pods
          mountPropagation: HostToContainer
        - name: scratch
          mountPath: /scratch
        - name: credentials
          mountPath: /credentials
      volumes:
      - name: host-pods
        hostPath:
          path: /var/lib/kubelet/pods
      - name: scratch
        emptyDir: {}
      - name: credentials
        secret:
          secretName: cloud-credentials
---
apiVersion: velero.io/v1
kind: Schedule
metadata:
  name: all
  namespace: velero
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
spec:
  schedule: 0 3 * * *
  template:
    metadata:
      labels:
        app.kubernetes.io/managed-by: velero
    ttl: 720h
    includedNamespaces:
    - '*'
---
apiVersion: v1
kind: Namespace
metadata:
  name: velero
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: velero
  namespace: velero
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: velero
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cluster-admin
subjects:
- kind: ServiceAccount
  name: velero
  namespace: velero
---
apiVersion: v1
kind: Secret
metadata:
  name: cloud-credentials
  namespace: velero
  labels:
    velero.io/exclude-from-backup: 'true'
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
stringData:
  cloud: |
    [default]
    aws_access_key_id=
    aws_secret_access_key=
---
apiVersion: v1
kind: Secret
metadata:
  name: velero-repo-credentials
  namespace: velero
  labels:
    velero.io/exclude-from-backup: 'true'
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
  annotations:
    sloth.dev/keep: 'true'
stringData:
  repository-password: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: velero
  namespace: velero
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: velero
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: velero
  template:
    metadata:
      labels:
        app.kubernetes.io/name: velero
      annotations:
        backup.velero.io/backup-volumes-excludes: plugins,scratch
        sloth.dev/config: 1112e32b1225ac8f
    spec:
      serviceAccountName: velero
      securityContext:
        seccompProfile:
          type: RuntimeDefault
      initContainers:
      - name: velero-plugin-for-aws
        image: docker.io/velero/velero-plugin-for-aws:v1.14.3
        resources:
          requests:
            cpu: 10m
            memory: 16Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: plugins
          mountPath: /target
      containers:
      - name: velero
        image: docker.io/velero/velero:v1.18.3
        command:
        - /velero
        args:
        - server
        - --uploader-type=kopia
        - --default-volumes-to-fs-backup=true
        env:
        - name: VELERO_SCRATCH_DIR
          value: /scratch
        - name: LD_LIBRARY_PATH
          value: /plugins
        - name: AWS_SHARED_CREDENTIALS_FILE
          value: /credentials/cloud
        - name: HOME
          value: /scratch
        - name: VELERO_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: metrics
          containerPort: 8085
        readinessProbe:
          tcpSocket:
            port: metrics
          periodSeconds: 3
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: plugins
          mountPath: /plugins
        - name: scratch
          mountPath: /scratch
        - name: credentials
          mountPath: /credentials
      volumes:
      - name: plugins
        emptyDir: {}
      - name: scratch
        emptyDir: {}
      - name: credentials
        secret:
          secretName: cloud-credentials
---
files:
  https://raw.githubusercontent.com/vmware-tanzu/velero/v1.18.3/config/crd/v1/bases/: at
    first use
  https://raw.githubusercontent.com/vmware-tanzu/velero/v1.18.3/config/crd/v2alpha1/bases/: at
    first use
chart: {}
patches: []
