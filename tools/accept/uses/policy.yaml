proves: pods reach a Service on another node, and a NetworkPolicy then blocks only the one that it does not name
servers:
  web: {nodeSelector: {kubernetes.io/hostname: $worker1}}
  friend: {nodeSelector: {kubernetes.io/hostname: $worker2}}
  stranger: {nodeSelector: {kubernetes.io/hostname: $worker2}}
probes:
  - {in: stranger, run: "timeout 5 wget -qO- http://web", expect: $text}
  - apply:
      - apiVersion: networking.k8s.io/v1
        kind: NetworkPolicy
        metadata: {name: web, namespace: $ns}
        spec:
          podSelector: {matchLabels: {app: web}}
          ingress: [{from: [{podSelector: {matchLabels: {app: friend}}}]}]
lasting:
  # A server or a network that is down must not pass for a policy.
  - &admitted {in: friend, run: "timeout 5 wget -qO- http://web", expect: $text}
  - {in: stranger, run: "timeout 5 wget -qO- http://friend; timeout 5 wget -qO- http://web || echo blocked", expect: '^$text\s+blocked'}
  - *admitted
