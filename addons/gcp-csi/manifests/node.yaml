# Formats and mounts volumes. It has no credentials of the cloud.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node, namespace: gcp-csi}
spec:
  selector:
    matchLabels: {app: node}
  template:
    metadata:
      labels: {app: node}
    spec:
      nodeSelector: {sloth.dev/provider: gcp}
      serviceAccountName: node
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      hostNetwork: true  # for the metadata service
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          image: ${images.gcp-csi}
          command: [/gce-pd-csi-driver]  # the entry point would first set up LVM, for a cache that is off
          args:
            - --endpoint=unix:///csi/csi.sock
            - --run-controller-service=false
            - --node-name=$(NODE)
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: etc-udev, mountPath: /etc/udev}
            - {name: lib-udev, mountPath: /lib/udev}
            - {name: run-udev, mountPath: /run/udev}
            - {name: sys, mountPath: /sys}
        - name: registrar
          image: ${images.sig-storage-node-driver-registrar}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/pd.csi.storage.gke.io/csi.sock
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: /var/lib/kubelet/plugins/pd.csi.storage.gke.io, type: DirectoryOrCreate}}
        - {name: registration, hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}}
        - {name: kubelet, hostPath: {path: /var/lib/kubelet, type: Directory}}
        - {name: dev, hostPath: {path: /dev, type: Directory}}
        - {name: etc-udev, hostPath: {path: /etc/udev, type: Directory}}
        - {name: lib-udev, hostPath: {path: /lib/udev, type: Directory}}
        - {name: run-udev, hostPath: {path: /run/udev, type: Directory}}
        - {name: sys, hostPath: {path: /sys, type: Directory}}
