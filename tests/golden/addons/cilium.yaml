files:
  'github.com/cilium/cilium v1.20.5: install/kubernetes/cilium': h1:kqhMiKzzcSm6rScvoNW4E6Ev3qoXR9xsxiBhNGucNn4=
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
  operator:
    replicas: 1
patches: []
