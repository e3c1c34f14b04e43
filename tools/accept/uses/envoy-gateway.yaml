proves: a Gateway serves an HTTPRoute
servers: {web: {}}
objects:
  - apiVersion: gateway.envoyproxy.io/v1alpha1
    kind: EnvoyProxy
    metadata: {name: inside, namespace: $ns}
    spec: {provider: {type: Kubernetes, kubernetes: {envoyService: {type: ClusterIP}}}}  # so that it needs no load balancer
  - apiVersion: gateway.networking.k8s.io/v1
    kind: Gateway
    metadata: {name: web, namespace: $ns}
    spec:
      gatewayClassName: envoy
      infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: inside}}
      listeners: [{name: http, protocol: HTTP, port: 80}]
  - apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    metadata: {name: web, namespace: $ns}
    spec: {parentRefs: [{name: web}], rules: [{backendRefs: [{name: web, port: 80}]}]}
lasting:
  - {kube: "get gateway/web -o jsonpath={.status.addresses[0].value}", expect: '^[\d.]+$', save: host}
  - {in: web, run: "timeout 5 wget -qO- http://$host", expect: $text}
