apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
  namespace: headscale
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: headscale
  namespace: headscale
spec:
  replicas: 1
  strategy: {type: Recreate}  # the database has one writer
  selector:
    matchLabels: {app: headscale}
  template:
    metadata:
      labels: {app: headscale}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # it takes variables HEADSCALE_* for settings
      securityContext: {fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: headscale
          image: ${images.headscale}
          args: [serve]
          ports:
            - {name: http, containerPort: 8080}
            - {name: stun, containerPort: 3478, hostPort: 3478, protocol: UDP}
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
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
            - {name: config, mountPath: /etc/headscale}
            - {name: data, mountPath: /var/lib/headscale}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: headscale}
        - name: data
          persistentVolumeClaim: {claimName: data}
        - {name: tmp, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: headscale
  namespace: headscale
spec:
  selector: {app: headscale}
  ports: [{name: http, port: 8080, targetPort: http}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: headscale
  namespace: headscale
  annotations:
    cert-manager.io/cluster-issuer: ${values.issuer}
spec:
  tls: [{hosts: ["${values.host}"], secretName: headscale-tls}]
  rules:
    - host: ${values.host}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: headscale, port: {name: http}}}}
