files:
  https://helm.cilium.io/cilium-1.20.5.tgz: at first use
chart:
  ipam:
    mode: kubernetes
  k8s:
    requireIPv4PodCIDR: true
  routingMode: native
  ipv4NativeRoutingCIDR: 10.42.0.0/16
  MTU: 1420
  enableIPv4Masquerade: false
  cni:
    chainingMode: portmap
  hubble:
    enabled: false
  envoy:
    prometheus:
      enabled: false
  operator:
    prometheus:
      enabled: false
    replicas: 1
patches: []
