# Upstream's policy admits only Longhorn's pods. The node itself connects to a volume, and some pod networks do not count that
# connection as the node's (longhorn/longhorn#13802). iSCSI has no login here, so other pods stay out.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: instance-manager-iscsi
  namespace: longhorn-system
spec:
  podSelector:
    matchLabels: {longhorn.io/component: instance-manager}
  policyTypes: [Ingress]
  ingress:
    - from:
        - ipBlock: {cidr: 0.0.0.0/0, except: ["${cluster.pods}"]}
      ports:
        - {protocol: TCP, port: 3260}
