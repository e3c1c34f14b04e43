# Container runtimes know no names of Services, and accept plain HTTP only from localhost. Between nodes, the mesh encrypts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: proxy
  namespace: registry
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
      server registry registry.registry.svc.${cluster.domain}:5000 resolvers cluster init-addr none
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: proxy
  namespace: registry
spec:
  selector:
    matchLabels: {app: proxy}
  template:
    metadata:
      labels: {app: proxy}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      tolerations: [{operator: Exists}]
      containers:
        - name: proxy
          image: ${images.registry-proxy}
          command: [haproxy, -W, -db, -f, /etc/proxy/haproxy.cfg]
          ports:
            - name: http
              containerPort: 5000
              hostIP: 127.0.0.1
              hostPort: ${values.port}
          readinessProbe:
            httpGet: {path: /ready, port: http}
            periodSeconds: 3
          resources:
            requests: {cpu: 5m, memory: 16Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: config, mountPath: /etc/proxy}
      volumes:
        - name: config
          configMap: {name: proxy}
