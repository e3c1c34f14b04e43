name: crossplane
summary: Resources at clouds as Kubernetes objects
stage: platform
namespace: crossplane-system
tested: rendered
versions:  # upstream names every maintained Kubernetes: crossplane/docs, content/v2.3
  - {version: v2.3.4, kubernetes: ["1.33", "1.37"]}
images:
  - {name: crossplane, ref: "xpkg.crossplane.io/crossplane/crossplane:{version}"}
untainted: ["*"]
files:
  - name: crossplane-chart
    url: https://charts.crossplane.io/stable/crossplane-{number}.tgz
chart:
  provider:
    packages: "${values.providers}"
    # The chart would activate every kind of a provider, 2,000 at AWS. These are the kinds of `sloth export crossplane`.
    defaultActivations:
      - accessentries.eks.aws.m.upbound.io
      - accesspolicyassociations.eks.aws.m.upbound.io
      - addons.eks.aws.m.upbound.io
      - clusters.eks.aws.m.upbound.io
      - nodegroups.eks.aws.m.upbound.io
      - podidentityassociations.eks.aws.m.upbound.io
      - eips.ec2.aws.m.upbound.io
      - internetgateways.ec2.aws.m.upbound.io
      - natgateways.ec2.aws.m.upbound.io
      - routes.ec2.aws.m.upbound.io
      - routetableassociations.ec2.aws.m.upbound.io
      - routetables.ec2.aws.m.upbound.io
      - subnets.ec2.aws.m.upbound.io
      - vpcs.ec2.aws.m.upbound.io
      - rolepolicyattachments.iam.aws.m.upbound.io
      - roles.iam.aws.m.upbound.io
      - resourcegroups.azure.m.upbound.io
      - kubernetesclusternodepools.containerservice.azure.m.upbound.io
      - kubernetesclusters.containerservice.azure.m.upbound.io
      - projectiammembers.cloudplatform.gcp.m.upbound.io
      - serviceaccounts.cloudplatform.gcp.m.upbound.io
      - networks.compute.gcp.m.upbound.io
      - routernats.compute.gcp.m.upbound.io
      - routers.compute.gcp.m.upbound.io
      - subnetworks.compute.gcp.m.upbound.io
      - clusters.container.gcp.m.upbound.io
      - nodepools.container.gcp.m.upbound.io
  function:
    packages: "${values.functions}"
  # What Pod Security `restricted` asks beyond the chart's defaults.
  podSecurityContextCrossplane: &pod {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  podSecurityContextRBACManager: *pod
  securityContextCrossplane: &container {capabilities: {drop: [ALL]}}
  securityContextRBACManager: *container
values:
  type: object
  additionalProperties: false
  properties:
    providers:
      type: array
      description: Packages of providers. Crossplane pulls them itself, past sloth.lock, so each needs its digest.
      items: &package
        type: string
        pattern: ^[a-z0-9.-]+\.[a-z0-9]+(:[0-9]+)?(/[a-z0-9._-]+)+(:[A-Za-z0-9._-]+)?@sha256:[0-9a-f]{64}$
        x-rule: a package with its registry and digest, REGISTRY/NAME:TAG@sha256:DIGEST
      default: []
    functions:
      type: array
      description: Packages of composition functions, each with its digest.
      items: *package
      default: []
    chart: {type: object, description: Further values of Crossplane's chart., default: {}}
