# Never created: the webhook only has to accept it.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: sloth-probe
  namespace: cnpg-system
spec:
  instances: 1
  storage: {size: 1Gi}
