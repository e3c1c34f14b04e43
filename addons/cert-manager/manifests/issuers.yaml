apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: acme
  annotations:
    sloth.dev/if: "${values.email}${values.acme}"  # either of them
    # That value goes with the spec's last domain, while other certificates may still need renewals.
    sloth.dev/keep: {sloth.dev/if: "${values.acme}", value: "true"}
spec:
  acme:
    email: ${values.email}
    server: ${values.server}
    caBundle: {sloth.dev/if: "${values.caBundle}", value: "${values.caBundle}"}
    privateKeySecretRef: {name: acme-account}
    solvers:
      - http01:
          ingress:
            ingressClassName: ${values.ingressClass}
            podTemplate:
              spec:
                securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
        waitInsteadOfSelfCheck: {sloth.dev/if: "${values.skipSelfCheck}", value: 30s}  # for the solver's pod to start
---
apiVersion: v1
kind: Secret
metadata:
  name: acme-dns
  namespace: cert-manager
  annotations: {sloth.dev/if: "${values.dnsToken}"}
stringData:
  token: ${values.dnsToken}
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: acme-dns
  annotations: {sloth.dev/if: "${values.dnsToken}"}
spec:
  acme:
    email: ${values.email}
    server: ${values.server}
    caBundle: {sloth.dev/if: "${values.caBundle}", value: "${values.caBundle}"}
    privateKeySecretRef: {name: acme-dns-account}
    solvers:
      - dns01: ${values.dns}
