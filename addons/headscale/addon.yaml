name: headscale
summary: Your own coordination server and relay for Tailscale clients
stage: apps
namespace: headscale
tested: run
provides: [tailnet]
versions:  # it does not use the Kubernetes API, so the range is that of sloth's manifests
  - {version: v0.29.2, kubernetes: ["1.33", "1.37"], from: v0.29.1}
  - {version: v0.29.1, kubernetes: ["1.33", "1.37"]}
images:
  - {name: headscale, ref: "ghcr.io/juanfont/headscale:{version}"}
untainted: ["*"]
values:
  type: object
  additionalProperties: false
  properties:
    host:
      type: string
      description: Name at which devices reach it over HTTPS. It must lead to the Ingress controller.
      pattern: ^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)+$
      default: headscale.localhost
    issuer:
      type: string
      description: ClusterIssuer of cert-manager for its certificate. Without cert-manager, create the Secret `headscale-tls`.
      pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
      default: acme
    domain:
      type: string
      description: Devices get names in this domain. `host` must not be in it.
      pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
      default: tailnet.internal
    policy:
      type: string
      description: Who may reach whom, as the text of a policy file. By default, all devices reach each other.
      minLength: 2
      default: "{}"
