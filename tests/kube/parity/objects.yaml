# What a case can start with, by name. NS stands for the namespace of the program under test.
apiVersion: v1
kind: ConfigMap
metadata: {name: app, labels: {tier: front}}
data: {a: "1", log-level: debug}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: data, labels: {tier: back}}
data: {b: "2"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers: [{name: init, image: "init:1"}]
      containers:
        - name: web
          image: "web:1"
          env: [{name: A, value: "1"}, {name: B, value: "1"}, {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]
          ports: [{containerPort: 53, protocol: UDP}]
        - {name: side, image: "side:1"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: idle}
spec:
  replicas: 0
  selector: {matchLabels: {app: idle}}
  template:
    metadata: {labels: {app: idle}}
    spec: {containers: [{name: idle, image: "idle:1"}]}
status: {observedGeneration: 1, conditions: [{type: Available, status: "True"}]}
---
apiVersion: v1
kind: Pod
metadata: {name: db, labels: {app: db}, annotations: {note: x}}
spec:
  nodeName: NS
  containers:
    - name: db
      image: "db:1"
      args: [serve]
      securityContext: {runAsUser: 7}
      livenessProbe: {tcpSocket: {port: 53}}
      ports: [{containerPort: 53, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: front}
spec:
  selector: {app: web, old: "1"}
  ports: [{name: a, port: 53, protocol: TCP}, {name: b, port: 53, protocol: UDP}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: admins}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: User, name: anna}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader}
rules: [{apiGroups: [""], resources: [pods, secrets], verbs: [get]}]
---
apiVersion: v1
kind: Node
metadata: {name: NS}
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: NS-csr}
spec: {request: REQUEST, signerName: example.org/test, usages: [client auth]}
