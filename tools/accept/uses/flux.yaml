proves: a Service from a public Git repository was created, and returns when it is deleted
objects:
  # Whatever the repository's Service becomes, it must not rent a load balancer or open a port.
  - apiVersion: v1
    kind: ResourceQuota
    metadata: {name: inside, namespace: $ns}
    spec: {hard: {services.loadbalancers: "0", services.nodeports: "0"}}
  - apiVersion: source.toolkit.fluxcd.io/v1
    kind: GitRepository
    metadata: {name: example, namespace: $ns}
    spec:
      url: https://github.com/stefanprodan/podinfo
      ref: {branch: master}
      interval: 1m
      ignore: "/kustomize/*\n!/kustomize/service.yaml\n"
  - apiVersion: kustomize.toolkit.fluxcd.io/v1
    kind: Kustomization
    metadata: {name: example, namespace: $ns}
    spec:
      sourceRef: {kind: GitRepository, name: example}
      path: ./kustomize
      targetNamespace: $ns
      serviceAccountName: default
      interval: 1m
      prune: true
  # The repository is another project's, so it may create only Services.
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata: {name: services, namespace: $ns}
    rules: [{apiGroups: [""], resources: [services], verbs: ["*"]}]
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: services, namespace: $ns}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: services}
    subjects: [{kind: ServiceAccount, name: default, namespace: $ns}]
lasting:
  - {kube: delete service/podinfo --yes}
  - {kube: get services -o name, expect: podinfo}
