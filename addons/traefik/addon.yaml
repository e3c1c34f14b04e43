name: traefik
summary: Leads HTTP and TLS from outside to Services, as Ingresses and Gateways say
stage: platform
tested: run
provides: [ingress, gateway]
versions:
  - {version: v3.7.23, kubernetes: ["1.33", "1.37"]}
  - {version: v3.7.15, kubernetes: ["1.33", "1.37"]}
  - {version: v3.7.1, kubernetes: ["1.33", "1.36"]}
images:
  - name: traefik
    ref: docker.io/library/traefik:{version}  # not built from source: it would take 12 minutes of CPU time
files:
  - name: traefik-crds
    url: https://raw.githubusercontent.com/traefik/traefik/{version}/docs/content/reference/dynamic-configuration/kubernetes-crd-definition-v1.yml
    sha256: {v3.7.9: 1d5e8558803804562238b0d4a57174aadd6d87c36e3c4c55199ebcc356a9406c}
    version: v3.7.9  # for all of 3.7: existing mirrors have this one
  - name: gateway-api-crds
    url: https://raw.githubusercontent.com/kubernetes-sigs/gateway-api/{version}/config/crd/standard/
    members:
      - gateway.networking.k8s.io_backendtlspolicies.yaml
      - gateway.networking.k8s.io_gatewayclasses.yaml
      - gateway.networking.k8s.io_gateways.yaml
      - gateway.networking.k8s.io_grpcroutes.yaml
      - gateway.networking.k8s.io_httproutes.yaml
      - gateway.networking.k8s.io_listenersets.yaml
      - gateway.networking.k8s.io_referencegrants.yaml
      - gateway.networking.k8s.io_tlsroutes.yaml
      - gateway.networking.k8s.io_vap_safeupgrades.yaml
    sha256: {v1.5.1: 9a05d3fb57a51a9646ee4ebe3e522621bd31640135de2d011b7c1c7dce690318}
    version: v1.5.1  # the one that Traefik is made for
values:
  type: object
  additionalProperties: false
  properties:
    default:
      type: boolean
      description: Whether it serves Ingresses that name no class.
      default: true
    nginx:
      type: boolean
      description: Whether it also serves Ingresses of the class `nginx`, with their annotations for ingress-nginx.
      default: false
    redirect:
      type: boolean
      description: Whether every HTTP request is redirected to HTTPS.
      default: false
    loadBalancer:
      type: boolean
      description: Whether it gets a Service of type LoadBalancer, whose address Ingresses then have.
      default: false
    externalTrafficPolicy:
      enum: ["", Cluster, Local]
      description: Policy of that Service. With `Local`, no node passes requests on to another's Traefik, which would hide their source.
      default: ""  # leaves the field to Kubernetes, or to whoever has set it
    proxyProtocol:
      type: boolean
      description: Whether the load balancer of Hetzner, AWS or DigitalOcean tells Traefik clients' addresses. Needs the policy `Local`.
      default: false
    address:
      type: string
      description: IP address or DNS name for the status of Ingresses and Gateways, such as that of a load balancer of yours.
      pattern: ^[a-z0-9.:-]*$
      default: ""
    nodes:
      type: object
      description: 'Labels of the nodes that run it, such as `sloth.dev/pool: edge`. Without them, all workers do.'
      additionalProperties: {type: string}
      default: {}
    tolerations:
      type: array
      description: Taints of nodes that run it nevertheless, as in a pod.
      items: {type: object}
      default: []
    accessLog:
      type: boolean
      description: Whether it logs every request.
      default: false
    logLevel:
      enum: [DEBUG, INFO, WARN, ERROR]
      description: Least severe messages in its log.
      default: INFO
    tcpPorts:
      type: array
      description: Further ports on which it listens, as entry points `tcp-PORT`. The `public` ports of applications are added.
      items: {type: integer, minimum: 1, maximum: 65535}
      uniqueItems: true
      default: []
    additionalArguments:
      type: array
      description: Further arguments of Traefik, such as `--log.format=json`. They follow the addon's own.
      items: {type: string, pattern: ^--}
      default: []
