name: cilium
summary: Pod network and NetworkPolicies with eBPF, routed over the mesh
stage: network
tested: rendered
provides: [cni, network-policy]
versions:  # upstream lists each minor, and guarantees no newer one: cilium/cilium, Documentation/network/kubernetes/compatibility.rst (read at 1.18)
  - {version: v1.20.5, kubernetes: ["1.33", "1.36"]}
images:
  - {name: cilium, ref: "quay.io/cilium/cilium:{version}"}
  - {name: cilium-operator, ref: "quay.io/cilium/operator-generic:{version}"}
  - {name: cilium-envoy, ref: "quay.io/cilium/cilium-envoy:{version}", version: v1.39.6-1794557904-dee711ff0e84b106edd0abcdd71961af1b870359}
files:
  - name: cilium-chart
    url: https://helm.cilium.io/cilium-{number}.tgz
    revision: 1
chart:
  # WireGuard carries only addresses of a node's own pod CIDR, and the mesh has the routes to them.
  ipam: {mode: kubernetes}
  k8s: {requireIPv4PodCIDR: true}
  routingMode: native
  ipv4NativeRoutingCIDR: ${cluster.pods}
  MTU: ${cluster.mtu}
  enableIPv4Masquerade: false  # the unit sloth-pod-network does that; but see sloth/addon_manager/cilium_and_dns_cache_settings.py
  # Also without kube-proxy: Cilium serves host ports only where NodePorts listen, and ingress controllers need all addresses.
  cni: {chainingMode: portmap}
  hubble: {enabled: false}  # the chart would generate new certificates in every run
  # Their metrics would listen on every address of a node, without authentication.
  envoy: {prometheus: {enabled: false}}
  operator:
    prometheus: {enabled: false}
    replicas: ${values.replicas}
values:
  type: object
  additionalProperties: false
  properties:
    replicas: {type: integer, description: "Pods of the operator, at most one for each node.", minimum: 1, maximum: 9, default: 1}
    chart: {type: object, description: Further values of Cilium's chart., default: {}}
