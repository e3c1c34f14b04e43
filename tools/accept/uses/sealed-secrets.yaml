proves: a sealed text became a Secret, which a pod has, and the controller's key still opens it
servers:
  web: {}
  reader: {volumes: [{name: data, secret: {secretName: proof}}]}
probes:
  - {in: web, run: "timeout 5 wget -qO- http://sealed-secrets-controller.kube-system:8080/v1/cert.pem", expect: CERTIFICATE, save: pem}
  - {seal: $text, certificate: $pem, save: sealed}
lasting:
  # The Secret would outlive a lost key.
  - {kube: delete sealedsecret/proof secret/proof --ignore-not-found --yes}
  - apply:
      - {apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: proof, namespace: $ns}, spec: {encryptedData: {proof: $sealed}}}
  - {kube: get secret/proof -o name, expect: proof}
  - {in: reader, run: cat /data/proof, expect: $text}
