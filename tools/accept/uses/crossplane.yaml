proves: a function was installed and composed a ConfigMap, which returns when it is deleted
objects:
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: {name: compose-configmaps, labels: {rbac.crossplane.io/aggregate-to-crossplane: "true"}}
    rules: [{apiGroups: [""], resources: [configmaps], verbs: ["*"]}]
  - apiVersion: pkg.crossplane.io/v1
    kind: Function
    metadata: {name: patch}
    spec: {package: "xpkg.crossplane.io/crossplane-contrib/function-patch-and-transform:v0.10.3"}
  - apiVersion: apiextensions.crossplane.io/v2
    kind: CompositeResourceDefinition
    metadata: {name: notes.$ns.test}
    spec:
      group: $ns.test
      scope: Namespaced
      names: {kind: Note, plural: notes}
      versions:
        - name: v1
          served: true
          referenceable: true
          schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {text: {type: string}}}}}}
  - apiVersion: apiextensions.crossplane.io/v1
    kind: Composition
    metadata: {name: $ns}
    spec:
      compositeTypeRef: {apiVersion: $ns.test/v1, kind: Note}
      mode: Pipeline
      pipeline:
        - step: copy
          functionRef: {name: patch}
          input:
            apiVersion: pt.fn.crossplane.io/v1beta1
            kind: Resources
            resources:
              - name: proof
                base: {apiVersion: v1, kind: ConfigMap, metadata: {name: proof}}
                patches: [{type: FromCompositeFieldPath, fromFieldPath: spec.text, toFieldPath: data.text}]
                readinessChecks: [{type: None}]
probes:
  - apply: [{apiVersion: $ns.test/v1, kind: Note, metadata: {name: proof, namespace: $ns}, spec: {text: $text}}]
lasting:
  - {kube: delete configmap/proof --yes}
  - {kube: "get configmap/proof -o jsonpath={.data.text}", expect: $text}
