apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: dobs.csi.digitalocean.com}
spec: {attachRequired: true, podInfoOnMount: true, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: do-block-storage
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
provisioner: dobs.csi.digitalocean.com
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:  # keeps the scheduler from choosing a node at another cloud
  - matchLabelExpressions:
      - key: region
        values: ${cluster.cloud.locations}
