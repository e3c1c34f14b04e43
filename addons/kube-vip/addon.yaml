name: kube-vip
summary: Announces addresses of Services of type LoadBalancer in the nodes' network
stage: cloud
tested: rendered
provides: [load-balancer]
versions:  # no range was found in kube-vip/website
  - {version: v1.2.3, kubernetes: ["1.33", "1.36"]}
images:
  - {name: kube-vip, ref: "ghcr.io/kube-vip/kube-vip:{version}"}
values:
  type: object
  additionalProperties: false
  properties:
    interface:
      type: string
      description: Network interface for the addresses. Without it, that of the default route.
      pattern: ^[A-Za-z0-9_.-]{0,15}$
      default: ""
    nodes:
      type: object
      description: 'Labels of the nodes that run it, such as `sloth.dev/pool: edge`.'
      additionalProperties: {type: string}
      default: {}
