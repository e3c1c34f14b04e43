name: flux
summary: Keeps the cluster equal to manifests in a Git repository
stage: apps
namespace: flux-system
tested: run
provides: [gitops]
versions:
  - {version: v1.10.3, kubernetes: ["1.34", "1.37"]}
  - {version: v1.10.2, kubernetes: ["1.34", "1.37"]}
images:
  - {name: source-controller, ref: "ghcr.io/fluxcd/source-controller:{version}"}
  - {name: kustomize-controller, ref: "ghcr.io/fluxcd/kustomize-controller:{version}"}
untainted: ["*"]
files:
  - name: source-controller-kinds
    url: https://github.com/fluxcd/source-controller/releases/download/{version}/source-controller.crds.yaml
    revision: 1
  - name: kustomize-controller-kinds
    url: https://github.com/fluxcd/kustomize-controller/releases/download/{version}/kustomize-controller.crds.yaml
    revision: 1
values:
  type: object
  additionalProperties: false
  properties:
    url:
      type: string
      description: Repository to follow, `https://` or `ssh://`. Without it, create `GitRepository` and `Kustomization` objects yourself.
      pattern: ^((https|ssh)://\S+)?$
      default: ""
    branch: {type: string, description: Its branch., pattern: "^[A-Za-z0-9][A-Za-z0-9._/-]*$", default: main}
    path: {type: string, description: Folder with manifests or a kustomization., pattern: "^\\./", default: ./}
    interval: {type: string, description: How often the repository is asked., pattern: "^[1-9][0-9]*(s|m|h)$", default: 1m}
    prune: {type: boolean, description: Whether objects are deleted when they leave the repository., default: true}
    token: {description: "Token for a private repository at an `https://` address.", secret: true}
