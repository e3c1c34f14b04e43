files:
  https://raw.githubusercontent.com/projectcalico/calico/v3.32.1/manifests/calico-policy-only.yaml: 7c877bba59bc0ced46f8b417c0850e0dcc0db5302804300efbbd6142f18f9754
chart: {}
patches:
- kind: ConfigMap
  name: calico-config
  patch:
    data:
      typha_service_name: none
      cni_network_config: |
        {"cniVersion": "0.3.1", "name": "k8s-pod-network", "plugins": [
          {"type": "calico", "mtu": 1420, "policy": {"type": "k8s"},
           "ipam": {"type": "host-local", "subnet": "usePodCidr", "dataDir": "/run/sloth/ipam"},
           "datastore_type": "kubernetes", "nodename": "__KUBERNETES_NODE_NAME__",
           "kubernetes": {"kubeconfig": "__KUBECONFIG_FILEPATH__"}},
          {"type": "portmap", "capabilities": {"portMappings": true}}]}
- kind: Deployment
  name: calico-typha
  patch:
    spec:
      replicas: 0
- kind: DaemonSet
  name: calico-node
  patch:
    spec:
      template:
        spec:
          initContainers:
          - name: install-cni
            env:
            - name: SKIP_CNI_BINARIES
              value: host-local,loopback,portmap
          containers:
          - name: calico-node
            env:
            - name: NO_DEFAULT_POOLS
              value: 'true'
            - name: CALICO_MANAGE_CNI
              value: 'true'
