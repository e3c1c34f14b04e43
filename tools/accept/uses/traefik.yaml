proves: port 80 of a worker serves an Ingress
servers: {web: {}}
objects:
  - apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: web, namespace: $ns}
    spec:
      ingressClassName: traefik
      rules:
        - host: $text.test
          http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
lasting:
  - {in: web, run: "timeout 5 wget -qO- --header 'Host: $text.test' http://$NODE", expect: $text}
