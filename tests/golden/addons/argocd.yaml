apiVersion: v1
kind: Namespace
metadata:
  name: argocd
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: argocd
---
files:
  https://raw.githubusercontent.com/argoproj/argo-cd/v3.6.6/manifests/install.yaml: at
    first use
chart: {}
patches: []
