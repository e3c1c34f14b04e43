apiVersion: v1
kind: Namespace
metadata:
  name: garage
---
# The S3 port needs a key. The RPC port administers Garage, so only the three pods may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: garage
  namespace: garage
spec:
  podSelector: {}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 3900, protocol: TCP}]
    - from: [{podSelector: {}}]
---
apiVersion: v1
kind: Secret
metadata:
  name: rpc
  namespace: garage
stringData:
  secret: ""  # set by sloth/addon_manager/garage_rpc_secret.py
---
apiVersion: v1
kind: Service
metadata:
  name: s3
  namespace: garage
spec:
  selector: {app: garage}
  trafficDistribution: PreferSameNode  # a dead node stays among the endpoints until Kubernetes notices
  ports: [{name: s3, port: 3900, targetPort: s3}]
---
apiVersion: v1
kind: Service
metadata:
  name: peers
  namespace: garage
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: garage}
  ports: [{name: rpc, port: 3901, targetPort: rpc}]
