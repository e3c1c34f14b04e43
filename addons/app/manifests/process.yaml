apiVersion: apps/v1
kind: Deployment
metadata:
  name: ${values.name}
  namespace: ${values.namespace}
  labels: ${values.labels}
  sloth.dev/items: ${values.metadata}
spec:
  replicas: ${values.replicas}
  minReadySeconds: 10  # a pod that crashes soon after its start replaces no other
  revisionHistoryLimit: 3
  strategy:
    type: ${values.strategy}
    rollingUpdate: {sloth.dev/if: "${values.overlaps}", maxUnavailable: 0, maxSurge: 50%}
  selector:
    matchLabels: ${values.labels}
  template: ${values.pod}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ${values.name}
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    sloth.dev/if: ${values.isSpread}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: ${values.labels}
