files:
  https://raw.githubusercontent.com/kyverno/kyverno/v1.19.1/config/crds/policies.kyverno.io/: at
    first use
  https://kyverno.github.io/kyverno/kyverno-3.9.1.tgz: at first use
chart:
  admissionController:
    replicas: 1
patches: []
