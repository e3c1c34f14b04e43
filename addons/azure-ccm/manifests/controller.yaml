apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: azure-ccm}
stringData:
  AZURE_CLIENT_SECRET: ${values.clientSecret}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: config, namespace: azure-ccm}
data:
  azure.json: |
    {
      "cloud": "AzurePublicCloud",
      "tenantId": "${values.tenantId}",
      "subscriptionId": "${values.subscriptionId}",
      "aadClientId": "${values.clientId}",
      "resourceGroup": "${cluster.name}-group",
      "location": "${cluster.cloud.region}",
      "vmType": "standard",
      "useInstanceMetadata": false,
      "vnetName": "${cluster.name}-network",
      "subnetName": "${cluster.name}-subnet",
      "securityGroupName": "${cluster.name}-services",
      "loadBalancerSku": "standard",
      "disableOutboundSNAT": true
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller, namespace: azure-ccm}
spec:
  replicas: 1
  selector:
    matchLabels: {app: controller}
  template:
    metadata:
      labels: {app: controller}
    spec:
      nodeSelector: {sloth.dev/provider: azure}
      serviceAccountName: controller
      priorityClassName: system-cluster-critical
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: controller
          image: ${images.azure-ccm}
          command: [cloud-controller-manager]
          args:
            - --cloud-provider=azure
            - --controllers=service-lb-controller
            - --cluster-name=${cluster.name}
            - --leader-elect-resource-namespace=azure-ccm
            - --leader-elect-resource-name=azure-ccm
            - --secure-port=0
            - --cloud-config=/etc/cloud/azure.json
          envFrom: [{secretRef: {name: credentials}}]
          resources: {requests: {cpu: 10m, memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
          volumeMounts:
            - {name: config, mountPath: /etc/cloud, readOnly: true}
      volumes:
        - {name: config, configMap: {name: config}}
