proves: a self-signed certificate was issued, and a pod has it
servers:
  web: {volumes: [{name: data, secret: {secretName: proof}}]}
objects:
  - {apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: own, namespace: $ns}, spec: {selfSigned: {}}}
  - apiVersion: cert-manager.io/v1
    kind: Certificate
    metadata: {name: proof, namespace: $ns}
    spec: {secretName: proof, dnsNames: [$text.test], issuerRef: {name: own}}
lasting:
  - {in: web, run: grep -v CERTIFICATE /data/tls.crt | base64 -d | strings, expect: $text}
