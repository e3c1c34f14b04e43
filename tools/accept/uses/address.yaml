proves: a Service of type LoadBalancer answers this machine
servers: {web: {}}
objects:
  - apiVersion: v1
    kind: Service
    metadata: {name: public, namespace: $ns, annotations: {kube-vip.io/loadbalancerIPs: $spare}}  # only kube-vip has no pool
    spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
lasting:
  - kube: get service/public -o jsonpath={.status.loadBalancer.ingress[0].ip}{.status.loadBalancer.ingress[0].hostname}
    expect: ^[\w.-]+$
    save: host
    minutes: 10
  - {get: $host, expect: $text, minutes: 10}
