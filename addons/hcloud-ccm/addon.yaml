name: hcloud-ccm
summary: Load balancers of Hetzner Cloud for Services
stage: cloud
namespace: hcloud-ccm
tested: rendered
provides: [load-balancer]
versions:  # upstream lists each minor: the docs of hetznercloud/hcloud-cloud-controller-manager
  - {version: v1.35.0, kubernetes: ["1.33", "1.36"]}
images:
  - {name: hcloud-ccm, ref: "docker.io/hetznercloud/hcloud-cloud-controller-manager:{version}"}
values:
  type: object
  additionalProperties: false
  properties:
    token:
      description: API token of the cluster's project, with read and write access.
      secret: true
