apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  pools: [{name: control, role: control-plane}]
  kubernetes:
    kubelet:
      systemReserved: {memory: 1Gi}
