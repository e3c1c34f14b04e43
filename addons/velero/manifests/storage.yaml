apiVersion: velero.io/v1
kind: BackupStorageLocation
metadata:
  name: default
  namespace: velero
  annotations:
    sloth.dev/if: ${values.bucket}
spec:
  provider: aws
  default: true
  objectStorage: {bucket: "${values.bucket}"}
  config:
    region: ${values.region}
    s3ForcePathStyle: "true"
    s3Url: ${values.url}
    checksumAlgorithm: ${values.checksum}
---
apiVersion: velero.io/v1
kind: Schedule
metadata:
  name: all
  namespace: velero
  annotations:
    sloth.dev/if: ${values.schedule}
spec:
  schedule: "${values.schedule}"
  template:
    metadata:  # else backups get the labels of this object, and would count as parts of the addon
      labels: {app.kubernetes.io/managed-by: velero}
    ttl: ${values.keep}
    includedNamespaces: ["*"]
