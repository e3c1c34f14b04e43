# The UI has no login and can delete volumes. Port forwarding still reaches it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: longhorn-ui-closed, namespace: longhorn-system}
spec:
  podSelector: {matchLabels: {app: longhorn-ui}}
  policyTypes: [Ingress]
