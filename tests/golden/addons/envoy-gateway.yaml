apiVersion: v1
kind: ServiceAccount
metadata:
  name: certificates
  namespace: envoy-gateway-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: envoy-gateway
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: certificates
  namespace: envoy-gateway-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: envoy-gateway
rules:
- apiGroups:
  - ''
  resources:
  - secrets
  verbs:
  - get
  - create
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: certificates
  namespace: envoy-gateway-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: envoy-gateway
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: certificates
subjects:
- kind: ServiceAccount
  name: certificates
  namespace: envoy-gateway-system
---
apiVersion: batch/v1
kind: Job
metadata:
  name: certificates-v1.9.1
  namespace: envoy-gateway-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: envoy-gateway
spec:
  template:
    spec:
      serviceAccountName: certificates
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: certgen
        image: docker.io/envoyproxy/gateway:v1.9.1
        command:
        - envoy-gateway
        - certgen
        - --disable-topology-injector
        env:
        - name: ENVOY_GATEWAY_NAMESPACE
          value: envoy-gateway-system
        - name: KUBERNETES_CLUSTER_DOMAIN
          value: cluster.local
        resources:
          requests:
            cpu: 10m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: envoy
  annotations:
    sloth.dev/keep: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: envoy-gateway
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
---
files:
  oci://docker.io/envoyproxy/gateway-helm:v1.9.1: at first use
chart:
  global:
    images:
      envoyGateway:
        image: docker.io/envoyproxy/gateway:v1.9.1
        pullPolicy: IfNotPresent
      envoyProxy:
        image: docker.io/envoyproxy/envoy:distroless-v1.39.1
      ratelimit:
        image: docker.io/envoyproxy/ratelimit:8fe6ea42
  kubernetesClusterDomain: cluster.local
  topologyInjector:
    enabled: false
  deployment:
    replicas: 1
patches: []
