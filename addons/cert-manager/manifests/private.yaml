# The cluster's own authority, for names that no ACME server can check.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: private-ca
  namespace: cert-manager
  annotations:
    sloth.dev/if: ${values.privateDomains}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: private-ca
  namespace: cert-manager
  annotations:
    sloth.dev/if: ${values.privateDomains}
spec:
  isCA: true
  commonName: sloth ${cluster.name}
  # cert-manager issues it again when these change, but not when only its constraints do.
  dnsNames: ${values.privateDomains}
  secretName: private-ca
  issuerRef: {name: private-ca}
  # People install it on their devices by hand, so it lasts ten years and keeps its key.
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  # Whoever steals the key must not be able to pose as other sites to those devices.
  nameConstraints:
    critical: true
    permitted:
      dnsDomains: ${values.privateDomains}
    excluded:
      ipRanges: [0.0.0.0/0, "::/0"]
---
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata:
  name: private
  annotations:
    sloth.dev/if: ${values.privateDomains}
spec:
  ca: {secretName: private-ca}
