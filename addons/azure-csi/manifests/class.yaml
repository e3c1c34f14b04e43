apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disk.csi.azure.com}
spec: {attachRequired: true, podInfoOnMount: false, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: azure-standard-ssd
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
provisioner: disk.csi.azure.com
parameters: {skuName: StandardSSD_LRS}
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:  # keeps the scheduler from choosing a node at another cloud
  - matchLabelExpressions:
      - key: topology.disk.csi.azure.com/zone
        values: ${cluster.cloud.locations}
  - matchLabelExpressions:  # machines without a zone
      - {key: topology.disk.csi.azure.com/zone, values: [""]}
