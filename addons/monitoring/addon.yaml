name: monitoring
summary: Prometheus, Alertmanager, alert rules and dashboards for nodes, mesh, etcd and workloads
stage: apps
namespace: monitoring
tested: run
provides: [monitoring]
versions:  # kube-state-metrics v2.20.0 sets the limit: kubernetes/kube-state-metrics, README.md
  - {version: v3.16.0, kubernetes: ["1.33", "1.36"]}
  - {version: v3.15.1, kubernetes: ["1.33", "1.36"]}
images:
  - name: prometheus
    ref: quay.io/prometheus/prometheus:{version}
    path: /bin/prometheus
    source: monitoring/prometheus
    sourceVersion: v0.316.0  # Go's name for 3.16.0. A build from source is always this version, and its tag says so.
    package: github.com/prometheus/prometheus/cmd/prometheus
    tags: remove_all_sd,enable_kubernetes_sd  # without the libraries of thirty clouds
    ldflags: -s -w -X github.com/prometheus/common/version.Version=v3.16.0
  - name: alertmanager
    ref: quay.io/prometheus/alertmanager:{version}
    version: v0.35.1
    path: /bin/alertmanager
    source: monitoring/exporters
    sourceVersion: v0.31.1  # the last one whose module contains its user interface, without which it does not compile
    package: github.com/prometheus/alertmanager/cmd/alertmanager
    ldflags: -s -w
  - name: node-exporter
    ref: quay.io/prometheus/node-exporter:{version}
    version: v1.12.1
    path: /bin/node_exporter
    source: monitoring/exporters
    package: github.com/prometheus/node_exporter
    ldflags: -s -w
  - name: kube-state-metrics
    ref: registry.k8s.io/kube-state-metrics/kube-state-metrics:{version}
    version: v2.20.0
    path: /kube-state-metrics
    source: monitoring/exporters
    package: k8s.io/kube-state-metrics/v2
    ldflags: -s -w
  - name: busybox  # reads etcd's metrics on control-plane nodes
    ref: docker.io/library/busybox:{version}
    version: 1.37.0
    packages: [busybox-static]
    sourceVersion: debian
untainted: [prometheus, alertmanager, kube-state-metrics]
values:
  type: object
  additionalProperties: false
  properties:
    retention:
      type: string
      description: How long metrics are kept, such as `15d`.
      pattern: ^[1-9][0-9]*(h|d|w|y)$
      default: 15d
    retentionSize:
      type: string
      description: Disk space for metrics. The oldest are deleted first. Stay a fifth below `volume`.
      pattern: ^[1-9][0-9]*(MB|GB|TB)$
      default: 8GB
    volume:
      type: string
      description: Size of each Prometheus volume, from the default StorageClass. It cannot change after the installation.
      pattern: ^[1-9][0-9]*(Mi|Gi|Ti)$
      default: 10Gi
    replicas:
      type: integer
      description: Pods of Prometheus, and of Alertmanager. With two, alerts still arrive while a node is down.
      minimum: 1
      maximum: 3
      default: 1
    interval:
      type: string
      description: How often metrics are read.
      pattern: ^([1-9][0-9]*)(s|m)$
      default: 30s
    receiver:
      type: string
      description: Where alerts go. With `custom`, `receiverSecret` is a complete configuration file of Alertmanager.
      enum: [none, slack, webhook, pagerduty, custom]
      default: none
    receiverSecret:
      type: string
      description: URL of the Slack or other webhook, or PagerDuty's integration key.
      secret: true
    grafana:
      type: string
      description: Image of Grafana, such as `docker.io/grafana/grafana:12.3.0`. Empty means that none is installed.
      pattern: ^([a-z0-9.:-]+/\S+:\S+)?$
      default: ""
