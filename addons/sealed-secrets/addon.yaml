name: sealed-secrets
summary: Encrypted Secrets that can be stored in Git
stage: platform
provides: [sealed-secrets]
versions:
  - {version: v0.40.0, kubernetes: ["1.33", "1.36"]}
  - {version: v0.39.0, kubernetes: ["1.33", "1.36"]}
images:
  - {name: sealed-secrets-controller, ref: "docker.io/bitnami/sealed-secrets-controller:{number}"}
files:
  - {name: sealed-secrets-chart, source: sealed-secrets, module: github.com/bitnami/sealed-secrets, member: helm/sealed-secrets}
chart:
  fullnameOverride: sealed-secrets-controller  # where kubeseal looks for it
  resources:
    requests: {cpu: 10m, memory: 32Mi}
values:
  type: object
  additionalProperties: false
  properties:
    chart: {type: object, description: Further values of the project's chart., default: {}}
