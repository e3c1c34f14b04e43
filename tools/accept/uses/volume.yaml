proves: a new pod read the text that another one had written to the volume
servers:
  web: {volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}
objects:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data, namespace: $ns}
    spec: {storageClassName: $class, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
probes:
  - {in: web, run: echo $text >/data/proof && hostname, expect: ^web-, save: writer, minutes: 10}
  - {kube: delete pod $writer --yes}
lasting:
  - {in: web, run: test $(hostname) != $writer && cat /data/proof, expect: $text, minutes: 10}
