# Formats and mounts volumes. It has no credentials of the cloud.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node, namespace: azure-csi}
spec:
  selector:
    matchLabels: {app: node}
  template:
    metadata:
      labels: {app: node}
    spec:
      nodeSelector: {sloth.dev/provider: azure}
      serviceAccountName: node
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      hostNetwork: true  # for the metadata service
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          image: ${images.azure-csi}
          args:
            - --endpoint=unix:///csi/csi.sock
            - --nodeid=${cluster.name}-$(NODE)  # the machine's name
            - --remove-not-ready-taint=false
          env:
            - {name: AZURE_CREDENTIAL_FILE, value: "/etc/cloud/azure.json"}
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: kubelet, mountPath: /var/lib/kubelet, mountPropagation: Bidirectional}
            - {name: dev, mountPath: /dev}
            - {name: sys-bus-scsi-devices, mountPath: /sys/bus/scsi/devices}
            - {name: sys-class, mountPath: /sys/class}
            - {name: config, mountPath: /etc/cloud, readOnly: true}
        - name: registrar
          image: ${images.sig-storage-node-driver-registrar}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path=/var/lib/kubelet/plugins/disk.csi.azure.com/csi.sock
          resources: {requests: {cpu: 10m, memory: 16Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      volumes:
        - {name: socket, hostPath: {path: /var/lib/kubelet/plugins/disk.csi.azure.com, type: DirectoryOrCreate}}
        - {name: registration, hostPath: {path: /var/lib/kubelet/plugins_registry, type: Directory}}
        - {name: kubelet, hostPath: {path: /var/lib/kubelet, type: Directory}}
        - {name: dev, hostPath: {path: /dev, type: Directory}}
        - {name: sys-bus-scsi-devices, hostPath: {path: /sys/bus/scsi/devices, type: Directory}}
        - {name: sys-class, hostPath: {path: /sys/class, type: Directory}}
        - {name: config, configMap: {name: config}}
