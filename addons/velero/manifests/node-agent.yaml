# Reads the files of volumes on each node.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node-agent
  namespace: velero
  annotations:
    sloth.dev/if: ${values.volumes}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: node-agent}
  template:
    metadata:
      labels: {app.kubernetes.io/name: node-agent, name: node-agent, role: node-agent}  # Velero finds it by these
      annotations: {backup.velero.io/backup-volumes-excludes: "scratch,host-pods"}
    spec:
      serviceAccountName: velero
      tolerations: [{operator: Exists}]  # a volume on a node without it fails the backup
      securityContext: {runAsUser: 0, seccompProfile: {type: RuntimeDefault}}  # volumes belong to all kinds of users
      containers:
        - name: node-agent
          image: ${images.velero}
          command: [/velero]
          args: [node-agent, server]
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: VELERO_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: VELERO_SCRATCH_DIR, value: /scratch}
            - {name: AWS_SHARED_CREDENTIALS_FILE, value: /credentials/cloud}
            - {name: HOME, value: /scratch}  # for the settings and the cache of Kopia
          resources:
            requests: {cpu: 20m, memory: 64Mi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false}
          volumeMounts:
            - {name: host-pods, mountPath: /host_pods, mountPropagation: HostToContainer}
            - {name: scratch, mountPath: /scratch}
            - {name: credentials, mountPath: /credentials}
      volumes:
        - name: host-pods  # Velero looks for this name
          hostPath: {path: /var/lib/kubelet/pods}
        - {name: scratch, emptyDir: {}}
        - name: credentials
          secret: {secretName: cloud-credentials}
