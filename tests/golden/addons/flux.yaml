apiVersion: v1
kind: Namespace
metadata:
  name: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: flux
  namespace: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: flux
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: cluster-admin
subjects:
- kind: ServiceAccount
  name: flux
  namespace: flux-system
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: source-controller
  namespace: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: source-controller
  policyTypes:
  - Ingress
  ingress:
  - from:
    - podSelector: {}
  - ports:
    - port: 8080
---
apiVersion: v1
kind: Service
metadata:
  name: source-controller
  namespace: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
spec:
  selector:
    app.kubernetes.io/name: source-controller
  ports:
  - name: http
    port: 80
    targetPort: http
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: source-controller
  namespace: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: source-controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: source-controller
    spec:
      serviceAccountName: flux
      securityContext:
        fsGroup: 1337
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: manager
        image: ghcr.io/fluxcd/source-controller:v1.10.3
        args:
        - --enable-leader-election
        - --log-encoding=json
        - --storage-path=/data
        - --storage-adv-addr=source-controller.flux-system.svc.cluster.local.
        env:
        - name: RUNTIME_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TUF_ROOT
          value: /tmp/.sigstore
        ports:
        - name: http
          containerPort: 9090
        - name: healthz
          containerPort: 9440
        livenessProbe:
          httpGet:
            path: /healthz
            port: healthz
        readinessProbe:
          httpGet:
            path: /readyz
            port: healthz
        resources:
          requests:
            cpu: 50m
            memory: 64Mi
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: data
          mountPath: /data
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: data
        emptyDir: {}
      - name: tmp
        emptyDir: {}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kustomize-controller
  namespace: flux-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: flux
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kustomize-controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kustomize-controller
    spec:
      serviceAccountName: flux
      securityContext:
        fsGroup: 1337
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: manager
        image: ghcr.io/fluxcd/kustomize-controller:v1.10.3
        args:
        - --enable-leader-election
        - --log-encoding=json
        env:
        - name: RUNTIME_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        ports:
        - name: healthz
          containerPort: 9440
        livenessProbe:
          httpGet:
            path: /healthz
            port: healthz
        readinessProbe:
          httpGet:
            path: /readyz
            port: healthz
        resources:
          requests:
            cpu: 100m
            memory: 64Mi
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
        volumeMounts:
        - name: tmp
          mountPath: /tmp
      volumes:
      - name: tmp
        emptyDir: {}
---
files:
  https://github.com/fluxcd/source-controller/releases/download/v1.10.3/source-controller.crds.yaml: at
    first use
  https://github.com/fluxcd/kustomize-controller/releases/download/v1.10.3/kustomize-controller.crds.yaml: at
    first use
chart: {}
patches: []
