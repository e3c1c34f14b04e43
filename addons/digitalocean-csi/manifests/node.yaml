# Formats and mounts volumes. It has no credentials of the cloud.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node, namespace: digitalocean-csi}
spec:
  selector:
    matchLabels: {app: node}
  template:
    metadata:
      labels: {app: node}
    spec:
      nodeSelector: {sloth.dev/provider: digitalocean}
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      hostNetwork: true  # for the metadata service
      securityContext: {runAsUser: 0}
      initContainers:  # this rule mounts every new volume for a moment, so that the driver finds it busy
        - name: no-automount
          image: ${images.digitalocean-csi}
          command: [rm, -f, /rules/99-digitalocean-automount.rules]
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: udev, mountPath: /rules}
      containers:
        - name: driver
          image: ${images.digitalocean-csi}
          args:
            - --endpoint=unix:///csi/csi.sock
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
        - name: registrar
          image: ${images.sig-storage-node-driver-registrar}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/dobs.csi.digitalocean.com/csi.sock
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: /var/lib/kubelet/plugins/dobs.csi.digitalocean.com, type: DirectoryOrCreate}}
        - {name: registration, hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}}
        - {name: kubelet, hostPath: {path: /var/lib/kubelet, type: Directory}}
        - {name: dev, hostPath: {path: /dev, type: Directory}}
        - {name: udev, hostPath: {path: /etc/udev/rules.d, type: Directory}}
