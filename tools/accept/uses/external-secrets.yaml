proves: a value of the built-in store `fake` became a Secret, and a pod has it
servers:
  web: {volumes: [{name: data, secret: {secretName: proof}}]}
objects:
  - apiVersion: external-secrets.io/v1
    kind: SecretStore
    metadata: {name: own, namespace: $ns}
    spec: {provider: {fake: {data: [{key: proof, value: $text}]}}}
  - apiVersion: external-secrets.io/v1
    kind: ExternalSecret
    metadata: {name: proof, namespace: $ns}
    spec: {secretStoreRef: {name: own}, data: [{secretKey: proof, remoteRef: {key: proof}}]}
lasting:
  - {in: web, run: cat /data/proof, expect: $text}
