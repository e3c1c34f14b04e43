name: kyverno
summary: Policies as Kubernetes objects that check, change and create others
stage: platform
namespace: kyverno
tested: rendered
provides: [policies]
versions:  # upstream lists each minor; read in endoflife-date/endoflife.date, products/kyverno.md
  - {version: v1.19.1, kubernetes: ["1.33", "1.35"]}
  - {version: v1.19.0, kubernetes: ["1.33", "1.35"]}
images:
  - {name: kyverno, ref: "reg.kyverno.io/kyverno/kyverno:{version}"}
  - {name: kyverno-init, ref: "reg.kyverno.io/kyverno/kyvernopre:{version}"}
  - {name: kyverno-background, ref: "reg.kyverno.io/kyverno/background-controller:{version}"}
  - {name: kyverno-cleanup, ref: "reg.kyverno.io/kyverno/cleanup-controller:{version}"}
  - {name: kyverno-reports, ref: "reg.kyverno.io/kyverno/reports-controller:{version}"}
untainted: ["*"]
files:
  - name: kyverno-policy-kinds  # the released chart has them too, but not the chart in mirrors of earlier releases of sloth
    url: https://raw.githubusercontent.com/kyverno/kyverno/{version}/config/crds/policies.kyverno.io/
    members:
      - policies.kyverno.io_deletingpolicies.yaml
      - policies.kyverno.io_generatingpolicies.yaml
      - policies.kyverno.io_imagevalidatingpolicies.yaml
      - policies.kyverno.io_mutatingpolicies.yaml
      - policies.kyverno.io_namespaceddeletingpolicies.yaml
      - policies.kyverno.io_namespacedgeneratingpolicies.yaml
      - policies.kyverno.io_namespacedimagevalidatingpolicies.yaml
      - policies.kyverno.io_namespacedmutatingpolicies.yaml
      - policies.kyverno.io_namespacedvalidatingpolicies.yaml
      - policies.kyverno.io_policyexceptions.yaml
      - policies.kyverno.io_validatingpolicies.yaml
    sha256: {v1.19.0: e4026070644a272109f0aafebab404a20988ab3e31b19bf3557c9b9ac609c601}
  - name: kyverno-chart
    url:
      v1.19.1: https://kyverno.github.io/kyverno/kyverno-3.9.1.tgz
      v1.19.0: https://kyverno.github.io/kyverno/kyverno-3.9.0.tgz
    sha256: {v1.19.0: 9663e8d3d15b070e5925b4f26b3f9a8824872a42ac7bf27ca105c897cb5aba51}
    revision: 1
chart:
  admissionController: {replicas: "${values.replicas}"}
values:
  type: object
  additionalProperties: false
  properties:
    replicas: {type: integer, description: "Pods that answer the API server. Three survive the loss of a node.", minimum: 1, maximum: 9, default: 1}
    chart: {type: object, description: Further values of Kyverno's chart., default: {}}
