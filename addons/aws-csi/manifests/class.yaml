apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: ebs.csi.aws.com}
spec: {attachRequired: true, podInfoOnMount: false, fsGroupPolicy: File}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: aws-gp3
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
provisioner: ebs.csi.aws.com
parameters: {type: gp3, encrypted: "true"}
allowVolumeExpansion: true
reclaimPolicy: Delete
volumeBindingMode: WaitForFirstConsumer
allowedTopologies:  # keeps the scheduler from choosing a node at another cloud
  - matchLabelExpressions:
      - key: topology.kubernetes.io/zone
        values: ${cluster.cloud.locations}
