apiVersion: v1
kind: Namespace
metadata:
  name: argocd
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: cluster
  namespace: argocd
  annotations:
    sloth.dev/if: ${values.url}
spec:
  project: default
  source: {repoURL: "${values.url}", targetRevision: "${values.revision}", path: "${values.path}"}
  destination: {server: https://kubernetes.default.svc, namespace: argocd}
  syncPolicy:
    automated:
      prune: ${values.prune}
      selfHeal: true
---
apiVersion: v1
kind: Secret
metadata:
  name: repository
  namespace: argocd
  labels: {argocd.argoproj.io/secret-type: repository}
  annotations:
    sloth.dev/if: ${values.token}
stringData:
  url: "${values.url}"
  username: git
  password: "${values.token}"
---
# Argo CD creates the project `default` too late for the set below, which would then wait for three minutes.
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata:
  name: applications
  namespace: argocd
  annotations:
    sloth.dev/if: ${values.applications}
spec:
  sourceRepos: ["*"]
  destinations: [{server: https://kubernetes.default.svc, namespace: "*"}]
  clusterResourceWhitelist: [{group: "*", kind: "*"}]
---
# One Application for each entry in the spec. Argo CD fills in what is in double braces.
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata:
  name: applications
  namespace: argocd
  annotations:
    sloth.dev/if: ${values.applications}
spec:
  goTemplate: true
  generators:
    - list:
        elements: ${values.applications}
  syncPolicy: {preserveResourcesOnDeletion: true}  # else removing the addon would delete the applications' objects
  template:
    metadata: {name: "{{.name}}"}
    spec:
      project: applications
      source: {repoURL: "{{.url}}", targetRevision: '{{or .revision "HEAD"}}', path: '{{or .path "."}}'}
      destination: {server: https://kubernetes.default.svc, namespace: "{{or .namespace .name}}"}
      syncPolicy:
        automated:
          prune: ${values.prune}
          selfHeal: true
        syncOptions: [CreateNamespace=true]
