# Only for this site: the value `redirect` of the addon traefik would change all others too.
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: ${values.name}-https
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    sloth.dev/if: ${values.isTraefik}
spec:
  redirectScheme: {sloth.dev/if: "${values.isPublic}", scheme: https, permanent: true}
  # redirectScheme also sends HTTPS on another port to 443, and a local cluster has another port. This rule does not suit other
  # sites, because it ignores X-Forwarded-Proto and would loop behind a proxy that terminates TLS.
  redirectRegex:
    sloth.dev/if: ${values.plainUrl}
    regex: ${values.plainUrl}
    replacement: ${values.secureUrl}
    permanent: true
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: ${values.name}-redirect
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    sloth.dev/if: ${values.redirected}
spec:
  redirectRegex:
    regex: ${values.redirected}
    replacement: ${values.redirectTarget}
    permanent: true
---
apiVersion: traefik.io/v1alpha1
kind: Middleware
metadata:
  name: ${values.name}-retry
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    sloth.dev/if: ${values.retries}
spec:
  retry: {attempts: 3}  # Traefik repeats only a request that it has not begun to send to a pod
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ${values.name}
  namespace: ${values.namespace}
  labels: ${values.labels}
  annotations:
    cert-manager.io/cluster-issuer:
      sloth.dev/if: ${values.issuer}
      value: ${values.issuer}
    traefik.ingress.kubernetes.io/router.middlewares:
      sloth.dev/if: ${values.isTraefik}
      value: ${values.middlewares}
    # Traefik prefers the longest rule by default, which is not always the most specific rule.
    traefik.ingress.kubernetes.io/router.priority:
      sloth.dev/if: ${values.priority}
      value: ${values.priority}
spec:
  ingressClassName: ${values.ingressClass}
  tls:
    - secretName: ${values.tlsSecret}
      hosts: ${values.certified}
  rules: ${values.rules}
