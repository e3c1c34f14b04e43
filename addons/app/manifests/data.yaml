apiVersion: v1
kind: Secret
metadata:
  name: ${values.name}-env
  namespace: ${values.namespace}
  labels: ${values.labels}
stringData: ${values.secrets}
---
apiVersion: v1
kind: Secret  # a configuration file often has passwords
metadata:
  name: ${values.name}-files
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    sloth.dev/if: ${values.hasFiles}
data: ${values.contents}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: ${values.name}-data
  namespace: ${values.namespace}
  labels:
    app.kubernetes.io/part-of: ${values.name}
    sloth.dev/backup: files
  annotations:
    sloth.dev/if: ${values.hasVolume}
    sloth.dev/folders: {sloth.dev/if: "${values.layout}", value: "${values.layout}"}
    sloth.dev/image-folders: {sloth.dev/if: "${values.declared}", value: "${values.declared}"}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {sloth.dev/if: "${values.class}", value: "${values.class}"}
  resources: {requests: {storage: "${values.size}"}}
