metadata:
  name: demo
spec:
  pools:
    - name: control
      role: control-plane
  network: {cni: flannel}
