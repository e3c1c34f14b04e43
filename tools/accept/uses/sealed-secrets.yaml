proves: a sealed text became a Secret, and a pod has it
servers:
  web: {}
  reader: {volumes: [{name: data, secret: {secretName: proof}}]}
probes:
  - {in: web, run: "timeout 5 wget -qO- http://sealed-secrets-controller.kube-system:8080/v1/cert.pem", expect: CERTIFICATE, save: pem}
  - {seal: $text, certificate: $pem, save: sealed}
  - apply:
      - {apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: proof, namespace: $ns}, spec: {encryptedData: {proof: $sealed}}}
lasting:
  - {in: reader, run: cat /data/proof, expect: $text}
