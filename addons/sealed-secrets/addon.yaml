name: sealed-secrets
summary: Encrypted Secrets that can be stored in Git
stage: platform
tested: rendered
provides: [sealed-secrets]
versions:  # upstream names every maintained Kubernetes: bitnami-labs/sealed-secrets, README.md
  - {version: v0.40.0, kubernetes: ["1.33", "1.37"]}
  - {version: v0.39.0, kubernetes: ["1.33", "1.37"]}
images:
  - {name: sealed-secrets-controller, ref: "docker.io/bitnami/sealed-secrets-controller:{number}"}
untainted: ["*"]
files:
  - name: sealed-secrets-chart  # charts have versions of their own, and not every release gets one
    url:
      v0.40.0: https://github.com/bitnami/sealed-secrets/releases/download/helm-v2.19.3/sealed-secrets-2.19.3.tgz
      v0.39.0: https://github.com/bitnami/sealed-secrets/releases/download/helm-v2.19.1/sealed-secrets-2.19.1.tgz
    sha256: {v0.39.0: f2a3aa61638f1e23ef963be311e8d5ea75878d8e01ae3846285965b6dd985337}
    revision: 1
chart:
  fullnameOverride: sealed-secrets-controller  # where kubeseal looks for it
  resources:
    requests: {cpu: 10m, memory: 32Mi}
values:
  type: object
  additionalProperties: false
  properties:
    chart: {type: object, description: Further values of the project's chart., default: {}}
