apiVersion: v1
kind: ServiceAccount
metadata:
  name: traefik
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: traefik
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
rules:
- apiGroups:
  - ''
  resources:
  - namespaces
  - nodes
  - services
  - secrets
  - configmaps
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses
  - ingressclasses
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses/status
  verbs:
  - update
- apiGroups:
  - traefik.io
  resources:
  - '*'
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - '*'
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - gateway.networking.k8s.io
  resources:
  - '*/status'
  verbs:
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: traefik
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: traefik
subjects:
- kind: ServiceAccount
  name: traefik
  namespace: kube-system
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
  annotations:
    ingressclass.kubernetes.io/is-default-class: 'true'
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
spec:
  controller: traefik.io/ingress-controller
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata:
  name: traefik
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
spec:
  controllerName: traefik.io/gateway-controller
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: traefik
  namespace: kube-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: traefik
spec:
  selector:
    matchLabels:
      app: traefik
  template:
    metadata:
      labels:
        app: traefik
      annotations:
        prometheus.io/scrape: 'true'
        prometheus.io/port: '8080'
    spec:
      serviceAccountName: traefik
      priorityClassName: system-cluster-critical
      nodeSelector: {}
      tolerations: []
      terminationGracePeriodSeconds: 30
      securityContext:
        sysctls:
        - name: net.ipv4.ip_unprivileged_port_start
          value: '0'
      containers:
      - name: traefik
        image: docker.io/library/traefik:v3.7.23
        args:
        - --global.checkNewVersion=false
        - --global.sendAnonymousUsage=false
        - --entryPoints.web.address=:80
        - --entryPoints.websecure.address=:443
        - --entryPoints.websecure.http.tls=true
        - --entryPoints.web.transport.respondingTimeouts.readTimeout=1h
        - --entryPoints.websecure.transport.respondingTimeouts.readTimeout=1h
        - --serversTransport.forwardingTimeouts.dialTimeout=2s
        - --providers.kubernetesIngress=true
        - --providers.kubernetesIngressNGINX=false
        - --providers.kubernetesCRD=true
        - --providers.kubernetesGateway=true
        - --providers.kubernetesIngress.allowEmptyServices=true
        - --providers.kubernetesIngress.ingressEndpoint.ip=
        - --providers.kubernetesIngress.ingressEndpoint.hostname=
        - --providers.kubernetesIngress.ingressEndpoint.publishedService=
        - --providers.kubernetesIngressNGINX.publishStatusAddress=
        - --providers.kubernetesIngressNGINX.publishService=
        - --providers.kubernetesGateway.statusAddress.ip=
        - --providers.kubernetesGateway.statusAddress.hostname=
        - --providers.kubernetesGateway.statusAddress.service.namespace=kube-system
        - --providers.kubernetesGateway.statusAddress.service.name=traefik
        - --ping=true
        - --metrics.prometheus=true
        - --metrics.prometheus.addRoutersLabels=true
        - --log.level=INFO
        - --accessLog=false
        ports:
        - name: web
          containerPort: 80
          hostPort: 80
        - name: websecure
          containerPort: 443
          hostPort: 443
        - name: admin
          containerPort: 8080
        readinessProbe:
          httpGet:
            path: /ping
            port: admin
          periodSeconds: 2
          timeoutSeconds: 5
        livenessProbe:
          httpGet:
            path: /ping
            port: admin
          periodSeconds: 10
          initialDelaySeconds: 10
          timeoutSeconds: 10
          failureThreshold: 6
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65532
          seccompProfile:
            type: RuntimeDefault
---
files:
  ? https://raw.githubusercontent.com/traefik/traefik/v3.7.9/docs/content/reference/dynamic-configuration/kubernetes-crd-definition-v1.yml
  : 1d5e8558803804562238b0d4a57174aadd6d87c36e3c4c55199ebcc356a9406c
  https://raw.githubusercontent.com/kubernetes-sigs/gateway-api/v1.5.1/config/crd/standard/: 9a05d3fb57a51a9646ee4ebe3e522621bd31640135de2d011b7c1c7dce690318
chart: {}
patches: []
