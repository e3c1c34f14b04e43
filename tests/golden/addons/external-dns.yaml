apiVersion: v1
kind: Namespace
metadata:
  name: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: external-dns
  namespace: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
rules:
- apiGroups:
  - ''
  resources:
  - services
  - pods
  - nodes
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: external-dns
subjects:
- kind: ServiceAccount
  name: external-dns
  namespace: external-dns
---
apiVersion: v1
kind: Secret
metadata:
  name: external-dns
  namespace: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
stringData:
  AWS_ACCESS_KEY_ID: ''
  AWS_SECRET_ACCESS_KEY: ''
  LINODE_TOKEN: ''
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: external-dns
  namespace: external-dns
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: external-dns
spec:
  replicas: 1
  selector:
    matchLabels:
      app: external-dns
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app: external-dns
      annotations:
        prometheus.io/scrape: 'true'
        prometheus.io/port: '7979'
        sloth.dev/config: 1cbdacc2ffd098c7
    spec:
      serviceAccountName: external-dns
      priorityClassName: system-cluster-critical
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        operator: Exists
        effect: NoSchedule
      containers:
      - name: external-dns
        image: registry.k8s.io/external-dns/external-dns:v0.24.0
        args:
        - --source=ingress
        - --source=service
        - --provider=aws
        - --domain-filter=
        - --policy=sync
        - --interval=5m
        - --events
        - --registry=txt
        - --txt-owner-id=demo
        - --txt-wildcard-replacement=any
        envFrom:
        - secretRef:
            name: external-dns
        env:
        - name: AWS_REGION
          value: us-east-1
        ports:
        - name: http
          containerPort: 7979
        readinessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 2
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
        resources:
          requests:
            cpu: 10m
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
