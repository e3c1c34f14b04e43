name: digitalocean-ccm
summary: Load balancers of DigitalOcean for Services
stage: cloud
namespace: digitalocean-ccm
tested: rendered
provides: [load-balancer]
versions:  # upstream supports the minors of its own service: digitalocean/digitalocean-cloud-controller-manager, README.md (read at 0.1.7)
  - {version: v0.1.68, kubernetes: ["1.35", "1.36"]}
images:
  - {name: digitalocean-ccm, ref: "docker.io/digitalocean/digitalocean-cloud-controller-manager:{version}", architectures: [amd64]}
values:
  type: object
  additionalProperties: false
  properties:
    token:
      description: API token of the cluster's team.
      secret: true
