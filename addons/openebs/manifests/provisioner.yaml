apiVersion: apps/v1
kind: Deployment
metadata: {name: openebs-provisioner, namespace: openebs}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app.kubernetes.io/name: openebs-provisioner}}
  template:
    metadata: {labels: {app.kubernetes.io/name: openebs-provisioner}}
    spec:
      serviceAccountName: openebs-provisioner
      containers:
        - name: provisioner
          image: ${images.openebs-provisioner}
          env:
            - {name: OPENEBS_NAMESPACE, value: openebs}
            - {name: OPENEBS_SERVICE_ACCOUNT, value: openebs-provisioner}
            - {name: OPENEBS_IO_BASE_PATH, value: "${values.path}"}
            - {name: OPENEBS_IO_HELPER_IMAGE, value: "${images.openebs-helper}"}
            - {name: OPENEBS_IO_ENABLE_ANALYTICS, value: "false"}
            - {name: LEADER_ELECTION_ENABLED, value: "false"}
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: openebs-hostpath
  annotations:
    storageclass.kubernetes.io/is-default-class: "${values.default}"
    openebs.io/cas-type: local
    cas.openebs.io/config: "[{name: StorageType, value: hostpath}]"
provisioner: openebs.io/local
volumeBindingMode: WaitForFirstConsumer
