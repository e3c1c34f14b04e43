files:
  'github.com/bitnami/sealed-secrets v0.40.0: helm/sealed-secrets': h1:FBK3OLCdEtZ5nlh41BKFQcUPu9kkkO0QYaGjHrpF7Tg=
chart:
  fullnameOverride: sealed-secrets-controller
  resources:
    requests:
      cpu: 10m
      memory: 32Mi
patches: []
