apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: gcp-ccm}
stringData:
  key.json: ${values.credentials}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: config, namespace: gcp-ccm}
data:
  # With a project, a zone, a network and `token-url = nil`, it does not ask the metadata service.
  gcp.conf: |
    [global]
    project-id = ${values.project}
    local-zone = ${cluster.cloud.location}
    multizone = true
    network-name = ${cluster.name}-network
    subnetwork-name = ${cluster.name}-subnet
    node-instance-prefix = ${cluster.name}-
    node-tags = ${cluster.name}-targets
    token-url = nil
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller, namespace: gcp-ccm}
spec:
  replicas: 1
  selector:
    matchLabels: {app: controller}
  template:
    metadata:
      labels: {app: controller}
    spec:
      nodeSelector: {sloth.dev/provider: gcp}
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: controller
          image: ${images.gcp-ccm}
          command: [/cloud-controller-manager]
          args:
            - --cloud-provider=gce
            - --controllers=service-lb-controller
            - --cluster-name=${cluster.name}
            - --leader-elect-resource-namespace=gcp-ccm
            - --leader-elect-resource-name=gcp-ccm
            - --secure-port=0
            - --webhook-secure-port=0
            - --cloud-config=/etc/cloud/gcp.conf
          env:
            - {name: GOOGLE_APPLICATION_CREDENTIALS, value: /etc/credentials/key.json}
          resources: {requests: {cpu: 10m, memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: config, mountPath: /etc/cloud, readOnly: true}
            - {name: credentials, mountPath: /etc/credentials, readOnly: true}
      volumes:
        - {name: config, configMap: {name: config}}
        - {name: credentials, secret: {secretName: credentials}}
