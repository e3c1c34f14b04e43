proves: a Service from a public Git repository was created, and returns when it is deleted
objects:
  # Whatever the repository's Service becomes, it must not rent a load balancer or open a port.
  - apiVersion: v1
    kind: ResourceQuota
    metadata: {name: inside, namespace: $ns}
    spec: {hard: {services.loadbalancers: "0", services.nodeports: "0"}}
  # The repository is another project's, so it may create only Services.
  - apiVersion: argoproj.io/v1alpha1
    kind: AppProject
    metadata: {name: $ns, namespace: argocd}
    spec:
      sourceRepos: [&url "https://github.com/argoproj/argocd-example-apps"]
      destinations: [&here {server: "https://kubernetes.default.svc", namespace: $ns}]
      namespaceResourceWhitelist: [{group: "", kind: Service}]
  - apiVersion: argoproj.io/v1alpha1
    kind: Application
    metadata: {name: $ns, namespace: argocd}
    spec:
      project: $ns
      source: {repoURL: *url, path: guestbook, directory: {include: guestbook-ui-svc.yaml}}
      destination: *here
      syncPolicy: {automated: {selfHeal: true}}
lasting:
  - {kube: delete service/guestbook-ui --yes}
  - {kube: get services -o name, expect: guestbook-ui}
