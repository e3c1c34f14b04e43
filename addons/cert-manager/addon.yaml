name: cert-manager
summary: TLS certificates for Ingresses and pods, issued and renewed automatically
stage: platform
namespace: cert-manager
tested: run
provides: [certificates]
versions:  # upstream lists each minor: cert-manager/website, content/docs/releases/README.md
  - {version: v1.22.0, kubernetes: ["1.34", "1.37"], from: v1.21.3, builtAs: v1.21.3}  # compiling 1.22 needs Go 1.27
  - {version: v1.21.3, kubernetes: ["1.33", "1.36"], from: v1.20.0}
  - {version: v1.20.2, kubernetes: ["1.32", "1.35"], from: v1.19.0}
images:
  - name: cert-manager-controller
    ref: quay.io/jetstack/cert-manager-controller:{version}
    path: /app/cmd/controller/controller
    source: cert-manager-{version}
    package: github.com/cert-manager/cert-manager/sloth/controller
    ldflags: -s -w -X github.com/cert-manager/cert-manager/pkg/util.AppVersion={version}
  - name: cert-manager-webhook
    ref: quay.io/jetstack/cert-manager-webhook:{version}
    path: /app/cmd/webhook/webhook
    source: cert-manager-{version}
    package: github.com/cert-manager/cert-manager/sloth/webhook
    ldflags: -s -w -X github.com/cert-manager/cert-manager/pkg/util.AppVersion={version}
  - name: cert-manager-cainjector
    ref: quay.io/jetstack/cert-manager-cainjector:{version}
    path: /app/cmd/cainjector/cainjector
    source: cert-manager-{version}
    package: github.com/cert-manager/cert-manager/sloth/cainjector
    ldflags: -s -w -X github.com/cert-manager/cert-manager/pkg/util.AppVersion={version}
  - name: cert-manager-acmesolver  # its pods answer HTTP-01 challenges
    ref: quay.io/jetstack/cert-manager-acmesolver:{version}
    path: /app/cmd/acmesolver/acmesolver
    source: cert-manager-{version}
    package: github.com/cert-manager/cert-manager/sloth/acmesolver
    ldflags: -s -w -X github.com/cert-manager/cert-manager/pkg/util.AppVersion={version}
files:
  - name: cert-manager-crds
    url: https://github.com/cert-manager/cert-manager/releases/download/{version}/cert-manager.crds.yaml
    revision: 1
ready:
  - {dryRun: probe.yaml}
values:
  type: object
  additionalProperties: false
  properties:
    replicas:
      type: integer
      description: Number of pods of each program. With two, certificates can be requested while a node is down.
      minimum: 1
      maximum: 5
      default: 1
    email:
      type: string
      description: Your address for the ACME server. With it, there is a ClusterIssuer `acme`, which proves names by HTTP.
      pattern: ^([^@\s]+@[^@\s]+)?$
      default: ""
    acme:
      type: boolean
      description: Whether there is a ClusterIssuer `acme` also without `email`. The domain of an `app` sets it.
      default: false
    server:
      type: string
      description: Directory of the ACME server.
      pattern: ^https://[^\s]+$
      default: https://acme-v02.api.letsencrypt.org/directory
    caBundle:
      type: string
      description: Authority of a private ACME server's own certificate, as a PEM file in base64 on one line.
      pattern: ^(LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0t[A-Za-z0-9+/]+={0,2})?$  # the first line of a certificate, never of a key
      default: ""
    privateDomains:
      type: array
      description: Domains such as `home.arpa`. With them, there is a ClusterIssuer `private`, the cluster's own CA for names below them.
      items: {type: string, pattern: "^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$"}
      default: []
    ingressClass:
      type: string
      description: Class of the Ingresses through which names are proved.
      pattern: ^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$
      default: traefik
    skipSelfCheck:
      type: boolean
      description: Whether the issuer `acme` skips its own request for a name, which fails behind a router without NAT loopback. Needs v1.21.
      default: false
    dnsToken:
      description: Token of your DNS service. With it, there is a ClusterIssuer `acme-dns`, which proves names by DNS, also wildcards.
      secret: true
    dns:
      type: object
      description: The DNS service, as cert-manager's `dns01` describes it. The token is the key `token` of the Secret `acme-dns`.
      minProperties: 1
      default: {cloudflare: {apiTokenSecretRef: {name: acme-dns, key: token}}}
