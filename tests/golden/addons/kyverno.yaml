files:
  'github.com/kyverno/kyverno v1.19.1: config/crds/kyverno': h1:/MkgFii3/VlQfKR1JpC9tVwNNVNQTt2S4U6qCsafsTU=
  'github.com/kyverno/kyverno v1.19.1: config/crds/policies.kyverno.io': h1:/MkgFii3/VlQfKR1JpC9tVwNNVNQTt2S4U6qCsafsTU=
  'github.com/kyverno/kyverno v1.19.1: config/crds/policyreport': h1:/MkgFii3/VlQfKR1JpC9tVwNNVNQTt2S4U6qCsafsTU=
  'github.com/kyverno/kyverno v1.19.1: charts/kyverno': h1:/MkgFii3/VlQfKR1JpC9tVwNNVNQTt2S4U6qCsafsTU=
chart:
  crds:
    install: false
  admissionController:
    replicas: 1
patches: []
