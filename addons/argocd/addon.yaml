name: argocd
summary: Keeps the cluster equal to Git repositories, with a web interface
stage: apps
namespace: argocd
tested: run
provides: [gitops]
versions:
  - {version: v3.6.6, kubernetes: ["1.34", "1.37"]}
  - {version: v3.6.5, kubernetes: ["1.34", "1.37"]}
  - {version: v3.5.1, kubernetes: ["1.33", "1.36"]}
images:
  - {name: argocd, ref: "quay.io/argoproj/argocd:{version}"}
  - {name: argocd-dex, ref: "ghcr.io/dexidp/dex:{version}", version: v2.46.0}
  - {name: argocd-redis, ref: "public.ecr.aws/docker/library/redis:{version}", version: 8.10.1-alpine}
untainted: ["*"]
files:
  - name: argocd-manifests
    url: https://raw.githubusercontent.com/argoproj/argo-cd/{version}/manifests/install.yaml
    sha256: {v3.5.1: 795a3a972224da6a7f9d32c3e946445f062b60fb46028476715affeb688236e3}
values:
  type: object
  additionalProperties: false
  properties:
    url:
      type: string
      description: Repository with `Application` objects or manifests. Without it, create applications yourself.
      pattern: ^((https|ssh)://\S+)?$
      default: ""
    revision: {type: string, description: "Its branch, tag or commit.", pattern: "^[A-Za-z0-9][A-Za-z0-9._/-]*$", default: HEAD}
    path: {type: string, description: Folder in the repository., pattern: "^[A-Za-z0-9._][A-Za-z0-9._/-]*$", default: .}
    prune: {type: boolean, description: Whether objects are deleted when they leave the repository., default: true}
    token: {description: "Token for the repository in `url`, if it is private and has an `https://` address.", secret: true}
    applications:
      type: array
      description: Applications, each with `name` and `url`, and optionally `path`, `revision` and `namespace`.
      default: []
      items:
        type: object
        additionalProperties: false
        required: [name, url]
        properties:
          name: {type: string, description: Name of the Application., pattern: "^(?!cluster$)[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"}
          url: {type: string, description: Its repository., pattern: "^(https|ssh)://\\S+$"}
          path: {type: string, description: "Folder in it; by default, its root.", pattern: "^[A-Za-z0-9._][A-Za-z0-9._/-]*$"}
          revision: {type: string, description: "Branch, tag or commit; by default, `HEAD`.", pattern: "^[A-Za-z0-9][A-Za-z0-9._/-]*$"}
          namespace: {type: string, description: "Namespace of its objects; by default, its name.", pattern: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"}
