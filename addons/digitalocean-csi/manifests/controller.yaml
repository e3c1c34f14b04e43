apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: digitalocean-csi}
stringData:
  DO_ACCESS_TOKEN: ${values.token}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller, namespace: digitalocean-csi}
spec:
  replicas: 1
  selector:
    matchLabels: {app: controller}
  template:
    metadata:
      labels: {app: controller}
    spec:
      nodeSelector: {sloth.dev/provider: digitalocean}
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      hostNetwork: true  # for the metadata service
      containers:
        - name: driver
          image: ${images.digitalocean-csi}
          args:
            - --endpoint=unix:///csi/csi.sock
            - --token=$(DO_ACCESS_TOKEN)  # the driver has no other way
            - --default-volumes-page-size=200  # fewer requests count against the token's rate limit
          envFrom: [{secretRef: {name: credentials}}]
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: provisioner
          image: ${images.sig-storage-provisioner}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace=digitalocean-csi
            - --timeout=250s
            - --default-fstype=ext4
            - --extra-create-metadata
            - --strict-topology
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: attacher
          image: ${images.sig-storage-attacher}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace=digitalocean-csi
            - --timeout=250s
            - --default-fstype=ext4
            - --reconcile-sync=30m  # each time, it lists all volumes of the region
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          image: ${images.sig-storage-resizer}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --leader-election-namespace=digitalocean-csi
            - --timeout=250s
            - --handle-volume-inuse-error=false
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
      volumes:
        - {name: socket, emptyDir: {}}
