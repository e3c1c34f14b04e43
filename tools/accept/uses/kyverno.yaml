proves: a policy refuses one ConfigMap and admits another
objects:
  - apiVersion: policies.kyverno.io/v1
    kind: ValidatingPolicy
    metadata: {name: $ns}
    spec:
      validationActions: [Deny]
      matchConstraints:
        namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $ns}}
        resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
      validations: [{expression: "object.metadata.name != 'forbidden'", message: $text}]
lasting:
  - {kube: create configmap allowed --dry-run=server}
  - {kube: create configmap forbidden --dry-run=server, refusal: $text}
