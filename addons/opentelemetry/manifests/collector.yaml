apiVersion: v1
kind: ConfigMap
metadata: {name: collector, namespace: opentelemetry}
data:
  base.yaml: |
    receivers:
      otlp: {protocols: {grpc: {endpoint: "0.0.0.0:4317"}, http: {endpoint: "0.0.0.0:4318"}}}
    processors:
      memory_limiter: {check_interval: 1s, limit_percentage: 80, spike_limit_percentage: 20}
      k8s_attributes: {}
      batch: {}
    exporters: {debug: {}}
    extensions: {health_check: {endpoint: "0.0.0.0:13133"}}
    service:
      extensions: [health_check]
      pipelines:
        traces: {receivers: [otlp], processors: [memory_limiter, k8s_attributes, batch], exporters: [debug]}
        metrics: {receivers: [otlp], processors: [memory_limiter, k8s_attributes, batch], exporters: [debug]}
        logs: {receivers: [otlp], processors: [memory_limiter, k8s_attributes, batch], exporters: [debug]}
  backend.yaml: |
    exporters: {otlp_http: {endpoint: "${values.endpoint}", headers: {Authorization: "${env:AUTHORIZATION:-}"}}}
    service:
      pipelines: {traces: {exporters: [otlp_http]}, metrics: {exporters: [otlp_http]}, logs: {exporters: [otlp_http]}}
---
apiVersion: v1
kind: Secret
metadata: {name: backend, namespace: opentelemetry, annotations: {sloth.dev/if: "${values.authorization}"}}
stringData: {AUTHORIZATION: "${values.authorization}"}
---
apiVersion: v1
kind: Service
metadata: {name: collector, namespace: opentelemetry}
spec:
  selector: {app.kubernetes.io/name: opentelemetry-collector}
  ports: [{name: otlp-grpc, port: 4317, appProtocol: grpc}, {name: otlp-http, port: 4318}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: opentelemetry-collector, namespace: opentelemetry}
spec:
  replicas: ${values.replicas}
  selector: {matchLabels: {app.kubernetes.io/name: opentelemetry-collector}}
  template:
    metadata: {labels: {app.kubernetes.io/name: opentelemetry-collector}}
    spec:
      serviceAccountName: opentelemetry-collector
      securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: collector
          image: ${images.opentelemetry-collector}
          args: [--config=/config/base.yaml]
          envFrom: [{secretRef: {name: backend, optional: true}}]
          readinessProbe: {httpGet: {port: 13133}}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 512Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /config, readOnly: true}]
      volumes: [{name: config, configMap: {name: collector}}]
