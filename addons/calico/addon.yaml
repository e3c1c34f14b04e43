name: calico
summary: Pod network with Calico's network policies, routed over the mesh
stage: network
tested: rendered
provides: [cni, network-policy]
versions:  # upstream lists each minor, and advises a newer Calico for a newer one: its page of requirements (read for older releases)
  - {version: v3.32.1, kubernetes: ["1.34", "1.36"]}
images:
  - {name: calico-node, ref: "quay.io/calico/node:{version}"}
  - {name: calico-cni, ref: "quay.io/calico/cni:{version}"}
  - {name: calico-controllers, ref: "quay.io/calico/kube-controllers:{version}"}
  - {name: calico-typha, ref: "quay.io/calico/typha:{version}"}
files:
  - name: calico-manifests  # the variant without BGP and overlay, for networks that route the nodes' pod CIDRs
    url: https://raw.githubusercontent.com/projectcalico/calico/{version}/manifests/calico-policy-only.yaml
    sha256: {v3.32.1: 7c877bba59bc0ced46f8b417c0850e0dcc0db5302804300efbbd6142f18f9754}
patches:
  - kind: ConfigMap
    name: calico-config
    patch:
      data:
        typha_service_name: none
        cni_network_config: |
          {"cniVersion": "0.3.1", "name": "k8s-pod-network", "plugins": [
            {"type": "calico", "mtu": ${cluster.mtu}, "policy": {"type": "k8s"},
             "ipam": {"type": "host-local", "subnet": "usePodCidr", "dataDir": "/run/sloth/ipam"},
             "datastore_type": "kubernetes", "nodename": "__KUBERNETES_NODE_NAME__",
             "kubernetes": {"kubeconfig": "__KUBECONFIG_FILEPATH__"}},
            {"type": "portmap", "capabilities": {"portMappings": true}}]}
  # Typha would serve the cluster's pods and policies on every address of a node, without authentication.
  - {kind: Deployment, name: calico-typha, patch: {spec: {replicas: 0}}}
  - kind: DaemonSet
    name: calico-node
    patch:
      spec:
        template:
          spec:
            initContainers:
              - name: install-cni
                env: [{name: SKIP_CNI_BINARIES, value: "host-local,loopback,portmap"}]  # sloth.lock pins them
            containers:
              - name: calico-node
                env:
                  - {name: NO_DEFAULT_POOLS, value: "true"}
                  - {name: CALICO_MANAGE_CNI, value: "true"}  # renews the CNI plugin's token
