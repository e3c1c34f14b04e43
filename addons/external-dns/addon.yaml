name: external-dns
summary: DNS records for the host names of Ingresses and Services
stage: platform
namespace: external-dns
tested: run
provides: [names]
versions:  # upstream names only a minimum: kubernetes-sigs/external-dns, README.md
  - {version: v0.24.0, kubernetes: ["1.33", "1.37"]}
  - {version: v0.22.0, kubernetes: ["1.33", "1.37"]}
images:
  - {name: external-dns, ref: "registry.k8s.io/external-dns/external-dns:{version}"}
values:
  type: object
  additionalProperties: false
  properties:
    provider:
      type: string
      description: The DNS service, `aws` for Route 53. Leave it out to use `rfc2136`, `powerdns` or `cloudflare` of `spec.network.dns`.
      enum: [aws, linode]
      default: aws
    token:
      description: Token of the DNS service, for `aws` the secret access key.
      secret: true
    accessKey:
      type: string
      description: Access key ID, for `aws` only.
      pattern: ^[A-Z0-9]*$
      default: ""
    zone:
      type: string
      description: Only names in this domain get records. By default, those in all zones that the token can change.
      pattern: ^([a-z0-9_-]+(\.[a-z0-9_-]+)+)?$
      default: ""
    policy:
      type: string
      description: With `upsert-only`, records stay when their Ingress or Service is deleted.
      enum: [sync, upsert-only]
      default: sync
    interval:
      type: string
      description: How often records are compared with the zone. Changes in the cluster take effect at once.
      pattern: ^[1-9][0-9]*[smh]$
      default: 5m
