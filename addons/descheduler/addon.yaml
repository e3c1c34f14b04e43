name: descheduler
summary: Moves pods away from full nodes, so that the scheduler can place them again
stage: platform
tested: rendered
provides: [descheduling]
versions:  # upstream lists each minor: kubernetes-sigs/descheduler, README.md
  - {version: v0.36.0, kubernetes: ["1.34", "1.36"]}
images:
  - {name: descheduler, ref: "registry.k8s.io/descheduler/descheduler:{version}"}
files:
  - name: descheduler-base
    url: https://raw.githubusercontent.com/kubernetes-sigs/descheduler/{version}/kubernetes/base/
    members: [configmap.yaml, rbac.yaml]
    sha256: {v0.36.0: c5fda5cf31ad3ef6955d407d1b636a4290233b6df99ba7a1b9a6a76c4e36da7c}
  - name: descheduler-deployment
    url: https://raw.githubusercontent.com/kubernetes-sigs/descheduler/{version}/kubernetes/deployment/deployment.yaml
    sha256: {v0.36.0: fdbd5f67e7ba899e6e82b8ecadfac06728d0a0fbd522e3d31ea0642f58173066}
