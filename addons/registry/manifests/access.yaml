apiVersion: v1
kind: Namespace
metadata:
  name: registry
  labels:
    pod-security.kubernetes.io/enforce: privileged  # for the proxy's host port
---
# Whoever can push decides what runs in the cluster. `sloth kube port-forward` and a pod's own node pass every policy.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: registry
  namespace: registry
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {}
        - namespaceSelector:
            matchLabels: {sloth.dev/registry: allowed}
---
apiVersion: v1
kind: Secret
metadata:
  name: users
  namespace: registry
  annotations:
    sloth.dev/if: ${values.users}
stringData:
  htpasswd: "${values.users}"
