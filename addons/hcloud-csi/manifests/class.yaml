apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: csi.hetzner.cloud}
spec: {attachRequired: true, podInfoOnMount: true, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: hcloud-volumes
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
provisioner: csi.hetzner.cloud
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:  # keeps the scheduler from choosing a node at another cloud
  - matchLabelExpressions:
      - key: csi.hetzner.cloud/location
        values: ${cluster.cloud.locations}
