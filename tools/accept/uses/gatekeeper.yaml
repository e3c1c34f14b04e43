proves: a constraint refuses one ConfigMap and admits another
objects:
  - apiVersion: templates.gatekeeper.sh/v1
    kind: ConstraintTemplate
    metadata: {name: a$text}
    spec:
      crd: {spec: {names: {kind: A$text}}}
      targets:
        - target: admission.k8s.gatekeeper.sh
          rego: |
            package accept
            violation[{"msg": "$text"}] { input.review.object.metadata.name == "forbidden" }
probes:
  - apply:
      - apiVersion: constraints.gatekeeper.sh/v1beta1
        kind: A$text
        metadata: {name: $ns}
        spec: {match: {namespaces: [$ns], kinds: [{apiGroups: [""], kinds: [ConfigMap]}]}}
lasting:
  - {kube: create configmap allowed --dry-run=server}
  - {kube: create configmap forbidden --dry-run=server, refusal: $text}
