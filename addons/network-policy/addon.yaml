name: network-policy
summary: Enforces NetworkPolicies, which decide what pods may connect to
stage: network
tested: run
provides: [network-policy]
default: [kubeadm, rke2]
versions:
  - {version: v2.11.1, kubernetes: ["1.35", "1.37"]}
images:
  - name: kube-router
    ref: docker.io/cloudnativelabs/kube-router:{version}
    path: /usr/local/bin/kube-router
    source: network-policy
    sourceVersion: v2.1.0
    package: github.com/cloudnativelabs/kube-router/v2/cmd/kube-router
    packages: [iptables, ipset, curl, busybox-static]
    ldflags: -s -w -X github.com/cloudnativelabs/kube-router/v2/pkg/version.Version=v2.1.0
