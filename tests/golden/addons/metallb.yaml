files:
  https://raw.githubusercontent.com/metallb/metallb/v0.16.2/config/manifests/metallb-native.yaml: at
    first use
chart: {}
patches:
- kind: Deployment
  name: controller
  patch:
    spec:
      template:
        spec:
          priorityClassName: system-cluster-critical
          containers:
          - name: controller
            resources:
              requests:
                cpu: 10m
                memory: 32Mi
            livenessProbe:
              timeoutSeconds: 10
              failureThreshold: 6
            readinessProbe:
              timeoutSeconds: 5
- kind: DaemonSet
  name: speaker
  patch:
    spec:
      template:
        spec:
          priorityClassName: system-node-critical
          containers:
          - name: speaker
            resources:
              requests:
                cpu: 50m
                memory: 32Mi
            livenessProbe:
              timeoutSeconds: 10
              failureThreshold: 6
            readinessProbe:
              timeoutSeconds: 5
