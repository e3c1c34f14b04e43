apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: pd.csi.storage.gke.io}
spec: {attachRequired: true, podInfoOnMount: false, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: gcp-balanced
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
provisioner: pd.csi.storage.gke.io
parameters: {type: pd-balanced}
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:  # keeps the scheduler from choosing a node at another cloud
  - matchLabelExpressions:
      - key: topology.gke.io/zone
        values: ${cluster.cloud.locations}
