apiVersion: v1
kind: ConfigMap
metadata:
  name: cert-manager-webhook
  namespace: cert-manager
data:
  config.yaml: |
    apiVersion: webhook.config.cert-manager.io/v1alpha1
    kind: WebhookConfiguration
    securePort: 10250
    tlsConfig:
      dynamic:
        secretNamespace: cert-manager
        secretName: cert-manager-webhook-ca
        dnsNames: [cert-manager-webhook.cert-manager.svc]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cert-manager-webhook
  namespace: cert-manager
spec:
  replicas: ${values.replicas}
  selector:
    matchLabels: {app: cert-manager-webhook}
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  template:
    metadata:
      labels: {app: cert-manager-webhook}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9402"
    spec:
      serviceAccountName: cert-manager-webhook
      priorityClassName: system-cluster-critical
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: cert-manager-webhook}
      containers:
        - name: webhook
          image: ${images.cert-manager-webhook}
          args: [--config=/etc/config/config.yaml]
          ports:
            - {name: https, containerPort: 10250}
            - {name: health, containerPort: 6080}
            - {name: metrics, containerPort: 9402}
          readinessProbe:
            httpGet: {path: /healthz, port: health}
            timeoutSeconds: 5
            periodSeconds: 2
          livenessProbe:
            httpGet: {path: /livez, port: health}
            timeoutSeconds: 10
            failureThreshold: 6
            initialDelaySeconds: 10
            periodSeconds: 10
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 1000
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: config, mountPath: /etc/config}
      volumes:
        - name: config
          configMap: {name: cert-manager-webhook}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cert-manager-webhook
  namespace: cert-manager
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: cert-manager-webhook}
---
apiVersion: v1
kind: Service
metadata:
  name: cert-manager-webhook
  namespace: cert-manager
spec:
  selector: {app: cert-manager-webhook}
  ports:
    - {name: https, port: 443, targetPort: https, appProtocol: https}
---
# Records who has asked for a certificate. The CA injector adds the authority to both configurations.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: cert-manager-webhook
  annotations:
    cert-manager.io/inject-ca-from-secret: cert-manager/cert-manager-webhook-ca
webhooks:
  - name: webhook.cert-manager.io
    admissionReviewVersions: [v1]
    clientConfig:
      service: {namespace: cert-manager, name: cert-manager-webhook, path: /mutate}
    failurePolicy: Fail
    sideEffects: None
    rules:
      - apiGroups: [cert-manager.io]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [certificaterequests]
        scope: "*"
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: cert-manager-webhook
  annotations:
    cert-manager.io/inject-ca-from-secret: cert-manager/cert-manager-webhook-ca
webhooks:
  - name: webhook.cert-manager.io
    admissionReviewVersions: [v1]
    clientConfig:
      service: {namespace: cert-manager, name: cert-manager-webhook, path: /validate}
    failurePolicy: Fail
    sideEffects: None
    rules:
      - apiGroups: [cert-manager.io, acme.cert-manager.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: ["*/*"]
        scope: "*"
