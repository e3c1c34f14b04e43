name: metallb
summary: Addresses for Services of type LoadBalancer on your own machines
stage: cloud
namespace: metallb-system
tested: run
provides: [load-balancer]
versions:  # upstream names only a minimum: metallb/metallb, website/content/_index.md
  - {version: v0.16.2, kubernetes: ["1.33", "1.37"]}
  - {version: v0.16.1, kubernetes: ["1.33", "1.37"]}
images:
  - name: metallb-controller
    ref: quay.io/metallb/controller:{version}
    path: /controller
    source: metallb-{version}
    package: go.universe.tf/metallb/controller
    ldflags: -s -w
  - name: metallb-speaker
    ref: quay.io/metallb/speaker:{version}
    path: /speaker
    source: metallb-{version}
    package: go.universe.tf/metallb/speaker
    ldflags: -s -w
files:
  - name: metallb-manifests
    url: https://raw.githubusercontent.com/metallb/metallb/{version}/config/manifests/metallb-native.yaml
    sha256: {v0.16.1: bf25feebb7582ca7df845efd52ffbc2960d6cbf4cfc972f47fded9f788b67f0b}
# Upstream's pods request nothing and must answer probes within a second, so a busy node starves and then restarts them.
patches:
  - kind: Deployment
    name: controller
    patch:
      spec:
        template:
          spec:
            priorityClassName: system-cluster-critical
            containers:
              - name: controller
                resources: {requests: {cpu: 10m, memory: 32Mi}}
                livenessProbe: {timeoutSeconds: 10, failureThreshold: 6}
                readinessProbe: {timeoutSeconds: 5}
  - kind: DaemonSet
    name: speaker
    patch:
      spec:
        template:
          spec:
            priorityClassName: system-node-critical
            containers:
              - name: speaker
                resources: {requests: {cpu: 50m, memory: 32Mi}}
                livenessProbe: {timeoutSeconds: 10, failureThreshold: 6}
                readinessProbe: {timeoutSeconds: 5}
values:
  type: object
  additionalProperties: false
  properties:
    addresses:
      type: array
      description: Free addresses of the nodes' network, as ranges or networks, for example `192.0.2.10-192.0.2.20`.
      items: {type: string, pattern: "^[0-9a-fA-F.:]+([/-][0-9a-fA-F.:]+)?$"}
      default: []
