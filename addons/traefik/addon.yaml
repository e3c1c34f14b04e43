name: traefik
summary: Leads HTTP and TLS from outside to Services, as Ingresses and Gateways say
stage: platform
provides: [ingress, gateway]
versions:
  - {version: v3.7.15, kubernetes: ["1.33", "1.36"]}
  - {version: v3.7.1, kubernetes: ["1.33", "1.36"]}
included:
  k3s: traefik
  rke2: rke2-traefik  # up to 1.35 rke2-ingress-nginx
images:
  - name: traefik
    ref: docker.io/library/traefik:{version}  # not built from source: it would take 12 minutes of CPU time
files:
  - name: traefik-crds
    source: traefik
    module: github.com/traefik/traefik/v3
    member: docs/content/reference/dynamic-configuration/kubernetes-crd-definition-v1.yml
    version: v3.7.9  # the newest one in Go's module proxy
  - name: gateway-api-crds
    source: traefik
    module: sigs.k8s.io/gateway-api
    member: config/crd/standard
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
