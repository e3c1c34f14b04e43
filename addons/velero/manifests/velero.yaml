apiVersion: v1
kind: Namespace
metadata:
  name: velero
  labels:
    pod-security.kubernetes.io/enforce: privileged  # the node agent reads the volumes of all pods
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: velero
  namespace: velero
---
# It reads and restores objects of every kind.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: velero
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: velero, namespace: velero}]
---
apiVersion: v1
kind: Secret
metadata:
  name: cloud-credentials
  namespace: velero
  labels: {velero.io/exclude-from-backup: "true"}  # the password follows from this key
stringData:
  cloud: |
    [default]
    aws_access_key_id=${values.accessKey}
    aws_secret_access_key=${values.secretKey}
---
# Without this Secret, Velero uses a password that all installations share. sloth fills in an empty value.
apiVersion: v1
kind: Secret
metadata:
  name: velero-repo-credentials
  namespace: velero
  labels: {velero.io/exclude-from-backup: "true"}  # backups of objects are not encrypted
  annotations: {sloth.dev/keep: "true"}
stringData:
  repository-password: "${values.password}"
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: velero
  namespace: velero
spec:
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: velero}
  template:
    metadata:
      labels: {app.kubernetes.io/name: velero}
      annotations: {backup.velero.io/backup-volumes-excludes: "plugins,scratch"}
    spec:
      serviceAccountName: velero
      securityContext: {seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: velero-plugin-for-aws  # copies itself to /target
          image: ${images.velero-plugin-for-aws}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: plugins, mountPath: /target}
      containers:
        - name: velero
          image: ${images.velero}
          command: [/velero]
          args: [server, --uploader-type=kopia, "--default-volumes-to-fs-backup=${values.volumes}"]
          env:
            - {name: VELERO_SCRATCH_DIR, value: /scratch}
            - {name: LD_LIBRARY_PATH, value: /plugins}
            - {name: AWS_SHARED_CREDENTIALS_FILE, value: /credentials/cloud}
            - {name: HOME, value: /scratch}  # for the settings and the cache of Kopia
            - name: VELERO_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: metrics, containerPort: 8085}
          readinessProbe:
            tcpSocket: {port: metrics}
            periodSeconds: 3
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: plugins, mountPath: /plugins}
            - {name: scratch, mountPath: /scratch}
            - {name: credentials, mountPath: /credentials}
      volumes:
        - {name: plugins, emptyDir: {}}
        - {name: scratch, emptyDir: {}}
        - name: credentials
          secret: {secretName: cloud-credentials}
