apiVersion: v1
kind: ConfigMap
metadata:
  name: registry
  namespace: registry
data:
  config.yml: |
    version: 0.1
    log: {level: warn}
    storage:
      filesystem: {rootdirectory: /var/lib/registry}
      delete: {enabled: true}
      maintenance:
        readonly: {enabled: ${values.readOnly}}
    http:
      addr: ":5000"
      relativeurls: true
      draintimeout: 20s
      headers: {X-Content-Type-Options: [nosniff]}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: login
  namespace: registry
  annotations:
    sloth.dev/if: ${values.users}
data:
  REGISTRY_AUTH: htpasswd
  REGISTRY_AUTH_HTPASSWD_REALM: registry
  REGISTRY_AUTH_HTPASSWD_PATH: /etc/users/htpasswd
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: images
  namespace: registry
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: "${values.volume}"}
---
apiVersion: v1
kind: Service
metadata:
  name: registry
  namespace: registry
spec:
  selector: {app: registry}
  ports: [{name: http, port: 5000, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: registry
  namespace: registry
spec:
  replicas: 1
  strategy: {type: Recreate}  # the volume is attached to one node at a time
  selector:
    matchLabels: {app: registry}
  template:
    metadata:
      labels: {app: registry}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # it would take REGISTRY_PORT for a setting
      priorityClassName: system-cluster-critical
      securityContext: {fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: registry
          image: ${images.registry}
          args: [serve, /etc/distribution/config.yml]
          env:
            - {name: OTEL_TRACES_EXPORTER, value: none}
          envFrom:
            - configMapRef: {name: login, optional: true}
          ports:
            - {name: http, containerPort: 5000}
          readinessProbe:
            tcpSocket: {port: http}  # a request would fill the access log
            periodSeconds: 2
          resources:
            requests: {cpu: 20m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: config, mountPath: /etc/distribution}
            - {name: users, mountPath: /etc/users}
            - {name: images, mountPath: /var/lib/registry}
      volumes:
        - name: config
          configMap: {name: registry}
        - name: users
          secret: {secretName: users, optional: true}
        - name: images
          persistentVolumeClaim: {claimName: images}
