apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: garage
  namespace: garage
spec:
  replicas: 3
  serviceName: peers
  podManagementPolicy: Parallel  # no pod is ready without another one
  selector:
    matchLabels: {app: garage}
  template:
    metadata:
      labels: {app: garage, sloth.dev/copy-of: garage}
    spec:
      automountServiceAccountToken: false
      shareProcessNamespace: true  # Garage would not reap the process that each `timeout` in start.sh leaves behind
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: garage}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: shell
          image: ${images.garage-shell}
          command: [busybox, cp, -fL, /proc/self/exe, /tools/busybox]
          resources: &resources
            requests: {cpu: 50m, memory: 128Mi}
          securityContext: &unprivileged
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: tools, mountPath: /tools}
      containers:
        - name: garage
          image: ${images.garage}
          command: [/tools/busybox, sh, /etc/garage/start.sh]
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TOOLS, value: /tools}
            - {name: DATA, value: /data}
            - {name: GARAGE, value: /garage}
            - {name: GARAGE_CONFIG_FILE, value: /etc/garage/garage.toml}
            - {name: GARAGE_RPC_SECRET, valueFrom: {secretKeyRef: {name: rpc, key: secret}}}
            - {name: RUST_LOG, value: warn}  # `info` logs each request with its signed URL
          ports:
            - {name: s3, containerPort: 3900}
            - {name: rpc, containerPort: 3901}
            - {name: admin, containerPort: 3903}
          startupProbe:
            exec: {command: [/tools/busybox, test, -e, /tools/joined]}
            periodSeconds: 3
            timeoutSeconds: 10
            failureThreshold: 200000  # refilling a large volume can take days
          readinessProbe:
            httpGet: {path: /health, port: admin}
            periodSeconds: 3
            timeoutSeconds: 10
          lifecycle:
            preStop: {sleep: {seconds: 5}}  # until the Service sends no more requests
          resources: *resources
          securityContext: *unprivileged
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tools, mountPath: /tools}
            - {name: config, mountPath: /etc/garage}
      volumes:
        - {name: tools, emptyDir: {}}
        - {name: config, configMap: {name: garage}}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {sloth.dev/copy-of: garage, sloth.dev/backup: files}
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: {sloth.dev/if: "${values.class}", value: "${values.class}"}
        resources: {requests: {storage: "${values.size}"}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: garage
  namespace: garage
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: garage}
