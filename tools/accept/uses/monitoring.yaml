proves: Prometheus has the metrics of a new pod
servers: {web: {}}
probes:
  # Only pods of its own namespace may connect to it.
  - apply:
      - apiVersion: networking.k8s.io/v1
        kind: NetworkPolicy
        metadata: {name: $ns, namespace: monitoring}
        spec:
          podSelector: {}
          ingress: [{from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $ns}}}]}]
  - {in: web, run: "timeout 5 wget -qO- http://prometheus.monitoring:9090/api/v1/query?query=kube_pod_info | grep -o $ns", expect: $ns}
