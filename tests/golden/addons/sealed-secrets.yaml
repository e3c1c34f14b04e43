files:
  https://github.com/bitnami/sealed-secrets/releases/download/helm-v2.19.3/sealed-secrets-2.19.3.tgz: at
    first use
chart:
  fullnameOverride: sealed-secrets-controller
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
patches: []
