apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local-path
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
    defaultVolumeType: local  # Velero skips volumes of the type hostPath
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer  # the volume is created on the node that the pod is scheduled to
reclaimPolicy: Delete
