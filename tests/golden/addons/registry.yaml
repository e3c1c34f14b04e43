apiVersion: v1
kind: Namespace
metadata:
  name: registry
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: registry
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
spec:
  podSelector: {}
  policyTypes:
  - Ingress
  ingress:
  - from:
    - podSelector: {}
    - namespaceSelector:
        matchLabels:
          sloth.dev/registry: allowed
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: proxy
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
data:
  haproxy.cfg: |
    global
      maxconn 500
      nbthread 1
      hard-stop-after 10s
    resolvers cluster
      parse-resolv-conf
      timeout resolve 5s
    listen registry
      mode http
      bind :5000
      timeout connect 5s
      timeout client 5m
      timeout server 5m
      monitor-uri /ready
      monitor fail if { nbsrv(registry) eq 0 }
      http-request deny unless METH_GET
      server registry registry.registry.svc.cluster.local:5000 resolvers cluster init-addr none
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: proxy
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
spec:
  selector:
    matchLabels:
      app: proxy
  template:
    metadata:
      labels:
        app: proxy
      annotations:
        sloth.dev/config: f6f52aa110ee06c3
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      containers:
      - name: proxy
        image: docker.io/library/haproxy:3.0.26-alpine
        command:
        - haproxy
        - -W
        - -db
        - -f
        - /etc/proxy/haproxy.cfg
        ports:
        - name: http
          containerPort: 5000
          hostIP: 127.0.0.1
          hostPort: 5000
        readinessProbe:
          httpGet:
            path: /ready
            port: http
          periodSeconds: 3
        resources:
          requests:
            cpu: 5m
            memory: 16Mi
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
        volumeMounts:
        - name: config
          mountPath: /etc/proxy
      volumes:
      - name: config
        configMap:
          name: proxy
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: registry
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
data:
  config.yml: |
    version: 0.1
    log: {level: warn}
    storage:
      filesystem: {rootdirectory: /var/lib/registry}
      delete: {enabled: true}
      maintenance:
        readonly: {enabled: false}
    http:
      addr: ":5000"
      relativeurls: true
      draintimeout: 20s
      headers: {X-Content-Type-Options: [nosniff]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: images
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
  annotations:
    sloth.dev/keep: 'true'
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 20Gi
---
apiVersion: v1
kind: Service
metadata:
  name: registry
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
spec:
  selector:
    app: registry
  ports:
  - name: http
    port: 5000
    targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: registry
  namespace: registry
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: registry
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: registry
  template:
    metadata:
      labels:
        app: registry
      annotations:
        sloth.dev/config: 067713b9c2b00b21
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
      containers:
      - name: registry
        image: ghcr.io/distribution/distribution:3.1.3
        args:
        - serve
        - /etc/distribution/config.yml
        env:
        - name: OTEL_TRACES_EXPORTER
          value: none
        envFrom:
        - configMapRef:
            name: login
            optional: true
        ports:
        - name: http
          containerPort: 5000
        readinessProbe:
          tcpSocket:
            port: http
          periodSeconds: 2
        resources:
          requests:
            cpu: 20m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65532
          runAsGroup: 65532
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - name: config
          mountPath: /etc/distribution
        - name: users
          mountPath: /etc/users
        - name: images
          mountPath: /var/lib/registry
      volumes:
      - name: config
        configMap:
          name: registry
      - name: users
        secret:
          secretName: users
          optional: true
      - name: images
        persistentVolumeClaim:
          claimName: images
