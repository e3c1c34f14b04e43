apiVersion: v1
kind: Namespace
metadata:
  name: argocd
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: argocd
---
files:
  'github.com/argoproj/argo-cd/v3 v3.6.6: manifests/install.yaml': h1:vXM+SoQu8oEFyhjbldvVN/xq5/Zqaquc0B1uWySEkxw=
chart: {}
patches: []
