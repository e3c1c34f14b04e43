# Creates the certificates between controller and proxies, unless they exist. A Job is immutable, so each version has its own.
apiVersion: batch/v1
kind: Job
metadata: {name: "certificates-${addon.version}", namespace: envoy-gateway-system}
spec:
  template:
    spec:
      serviceAccountName: certificates
      restartPolicy: OnFailure
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: certgen
          image: ${images.envoy-gateway}
          command: [envoy-gateway, certgen, --disable-topology-injector]
          env:
            - {name: ENVOY_GATEWAY_NAMESPACE, value: envoy-gateway-system}
            - {name: KUBERNETES_CLUSTER_DOMAIN, value: "${cluster.domain}"}
          resources: {requests: {cpu: 10m, memory: 64Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy, annotations: {sloth.dev/keep: "true"}}  # its finalizer waits for the users' Gateways
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
