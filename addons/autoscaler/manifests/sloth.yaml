apiVersion: v1
kind: Secret
metadata:
  name: sloth
  namespace: autoscaler
  annotations: {sloth.dev/if: "${values.image}"}
stringData:
  environment: ${values.environment}
---
apiVersion: v1
kind: Service
metadata:
  name: sloth
  namespace: autoscaler
  annotations: {sloth.dev/if: "${values.image}"}
spec:
  selector: {app: sloth}
  ports:
    - {name: grpc, port: 8086}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sloth
  namespace: autoscaler
  annotations: {sloth.dev/if: "${values.image}"}
spec:
  replicas: 1
  strategy: {type: Recreate}  # open requests are in the memory of one process
  selector:
    matchLabels: {app: sloth}
  template:
    metadata:
      labels: {app: sloth}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # they would be variables that begin with SLOTH_
      terminationGracePeriodSeconds: 300  # for the steps under way
      priorityClassName: system-cluster-critical
      affinity:  # never on a node that it could remove
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: sloth
          image: ${values.image}
          args: [sloth, autoscaler, serve, "--cluster=${cluster.name}", "--listen=0.0.0.0:8086", --env-file=/etc/sloth/environment]
          env:
            - {name: HOME, value: /home/sloth}
          ports:
            - {name: grpc, containerPort: 8086}
          readinessProbe:
            tcpSocket: {port: grpc}
          resources:
            requests: {cpu: 50m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: environment, mountPath: /etc/sloth, readOnly: true}
            - {name: home, mountPath: /home/sloth}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: environment, secret: {secretName: sloth}}
        - {name: home, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
