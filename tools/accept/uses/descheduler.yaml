proves: a pod was evicted when its anti-affinity was no longer met
servers:
  web: {nodeSelector: {kubernetes.io/hostname: $worker1}}
  shy:
    nodeSelector: {kubernetes.io/hostname: $worker1}
    affinity:
      podAntiAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {avoided: $text}}}
probes:
  - {in: shy, run: hostname}
  - {in: web, run: hostname, save: pod}
  - {kube: label pod $pod avoided=$text --overwrite}
  - {kube: "get pods -l app=shy -o jsonpath={.items[*].status.phase}", expect: Pending, minutes: 12}
  - {kube: delete deployment/shy --yes}
