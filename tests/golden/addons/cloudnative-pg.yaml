apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cnpg-controller-manager
  namespace: cnpg-system
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: cloudnative-pg
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: cloudnative-pg
---
files:
  https://raw.githubusercontent.com/cloudnative-pg/cloudnative-pg/v1.31.0/releases/cnpg-1.31.0.yaml: 8c21ba315125dc9b32f7c7e91dd25afd417b13865d5d4b1fd924b3387a404520
chart: {}
patches:
- kind: Deployment
  name: cnpg-controller-manager
  patch:
    spec:
      replicas: 2
      strategy:
        rollingUpdate:
          maxSurge: 0
          maxUnavailable: 1
      template:
        spec:
          priorityClassName: system-cluster-critical
          topologySpreadConstraints:
          - maxSkew: 1
            topologyKey: kubernetes.io/hostname
            whenUnsatisfiable: DoNotSchedule
            nodeTaintsPolicy: Honor
            labelSelector:
              matchLabels:
                app.kubernetes.io/name: cloudnative-pg
          containers:
          - name: manager
            env:
            - name: OPERATOR_IMAGE_NAME
              value: ghcr.io/cloudnative-pg/cloudnative-pg:1.31.0
            resources:
              limits:
                cpu: null
                memory: 400Mi
              requests:
                cpu: 50m
            livenessProbe:
              timeoutSeconds: 10
              failureThreshold: 6
            readinessProbe:
              timeoutSeconds: 5
              periodSeconds: 3
            startupProbe:
              timeoutSeconds: 5
              periodSeconds: 2
              failureThreshold: 90
