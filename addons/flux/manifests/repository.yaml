apiVersion: v1
kind: Secret
metadata:
  name: repository
  namespace: flux-system
  annotations:
    sloth.dev/if: ${values.token}
stringData:
  username: git
  password: "${values.token}"
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: cluster
  namespace: flux-system
  annotations:
    sloth.dev/if: ${values.url}
spec:
  interval: ${values.interval}
  url: ${values.url}
  ref: {branch: "${values.branch}"}
  secretRef:
    sloth.dev/if: ${values.token}
    name: repository
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: cluster
  namespace: flux-system
  annotations:
    sloth.dev/if: ${values.url}
spec:
  interval: 10m
  path: ${values.path}
  prune: ${values.prune}
  deletionPolicy: Orphan  # else removing the addon, or its `url`, would delete all that the repository has
  sourceRef: {kind: GitRepository, name: cluster}
