apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: digitalocean-ccm}
stringData:
  DO_ACCESS_TOKEN: ${values.token}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller, namespace: digitalocean-ccm}
spec:
  replicas: 1
  selector:
    matchLabels: {app: controller}
  template:
    metadata:
      labels: {app: controller}
    spec:
      nodeSelector: {sloth.dev/provider: digitalocean}
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: controller
          image: ${images.digitalocean-ccm}
          command: [/bin/digitalocean-cloud-controller-manager]
          args:
            - --cloud-provider=digitalocean
            - --controllers=service-lb-controller
            - --cluster-name=${cluster.name}
            - --leader-elect-resource-namespace=digitalocean-ccm
            - --leader-elect-resource-name=digitalocean-ccm
            - --secure-port=0
            - --webhook-secure-port=0
          env:
            - {name: REGION, value: "${cluster.cloud.location}"}
            - {name: DO_CLUSTER_VPC_ID, value: "${cluster.cloud.network}"}
            - {name: DEFAULT_LB_TYPE, value: "REGIONAL"}  # the other type needs nodes with an ExternalIP
          envFrom: [{secretRef: {name: credentials}}]
          resources: {requests: {cpu: 10m, memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
