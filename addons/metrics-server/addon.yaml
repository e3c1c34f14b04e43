name: metrics-server
summary: CPU and memory use of nodes and pods, for `sloth kube top` and autoscaling
stage: platform
tested: run
provides: [metrics]
default: [kubeadm]
versions:
  - {version: v0.8.1, kubernetes: ["1.31", "1.37"]}
images:
  - name: metrics-server
    ref: registry.k8s.io/metrics-server/metrics-server:{version}
    path: /metrics-server
    source: controllers
    package: sloth.dev/source/controllers/metrics-server
    ldflags: -s -w -X k8s.io/client-go/pkg/version.gitVersion={version}
values:
  type: object
  additionalProperties: false
  properties:
    replicas:
      type: integer
      description: Number of pods. With two, metrics stay available while a node is down.
      minimum: 1
      maximum: 10
      default: 1
    resolution:
      type: string
      description: How often the kubelets are asked, at least `10s`.
      pattern: ^([1-9][0-9]+s|[1-9][0-9]*m)$
      default: 10s
    aggregate:
      type: boolean
      description: Whether the roles `view`, `edit` and `admin` can read metrics.
      default: true
