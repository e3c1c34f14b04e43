apiVersion: v1
kind: Namespace
metadata:
  name: headscale
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: headscale
  namespace: headscale
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
data:
  policy.hujson: '{}'
  config.yaml: |
    server_url: "https://headscale.localhost"
    listen_addr: ":8080"
    metrics_listen_addr: 127.0.0.1:9090  # also serves debugging pages
    grpc_listen_addr: 127.0.0.1:50443
    unix_socket: /tmp/headscale.sock
    disable_check_updates: true
    logtail: {enabled: false}
    noise: {private_key_path: /var/lib/headscale/noise_private.key}
    database:
      type: sqlite
      sqlite: {path: /var/lib/headscale/db.sqlite}
    prefixes: {v4: 100.64.0.0/10, v6: "fd7a:115c:a1e0::/48"}
    policy: {mode: file, path: /etc/headscale/policy.hujson}
    dns: {magic_dns: true, base_domain: "tailnet.internal", override_local_dns: false}
    derp:
      urls: []  # no relays of others
      auto_update_enabled: false
      server:
        enabled: true
        verify_clients: true
        region_id: 999
        region_code: "demo"
        region_name: "demo"
        stun_listen_addr: 0.0.0.0:3478
        private_key_path: /var/lib/headscale/derp_server_private.key
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: headscale
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
  annotations:
    sloth.dev/keep: 'true'
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: headscale
  namespace: headscale
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app: headscale
  template:
    metadata:
      labels:
        app: headscale
      annotations:
        sloth.dev/config: 919f5883c486fb7c
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
      containers:
      - name: headscale
        image: ghcr.io/juanfont/headscale:v0.29.2
        args:
        - serve
        ports:
        - name: http
          containerPort: 8080
        - name: stun
          containerPort: 3478
          hostPort: 3478
          protocol: UDP
        readinessProbe:
          httpGet:
            path: /health
            port: http
          periodSeconds: 5
          timeoutSeconds: 3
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
          mountPath: /etc/headscale
        - name: data
          mountPath: /var/lib/headscale
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: config
        configMap:
          name: headscale
      - name: data
        persistentVolumeClaim:
          claimName: data
      - name: tmp
        emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: headscale
  namespace: headscale
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
spec:
  selector:
    app: headscale
  ports:
  - name: http
    port: 8080
    targetPort: http
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: headscale
  namespace: headscale
  annotations:
    cert-manager.io/cluster-issuer: acme
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: headscale
spec:
  tls:
  - hosts:
    - headscale.localhost
    secretName: headscale-tls
  rules:
  - host: headscale.localhost
    http:
      paths:
      - path: /
        pathType: Prefix
        backend:
          service:
            name: headscale
            port:
              name: http
