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
    ttl: ${values.keep}
    includedNamespaces: ["*"]
