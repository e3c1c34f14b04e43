proves: a deleted namespace came back from moto's S3, with the text in its volume
servers:
  web: {volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}
objects:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data, namespace: $ns}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - apiVersion: apps/v1
    kind: Deployment
    metadata: {name: moto, namespace: velero}
    spec:
      selector: {matchLabels: {app: moto}}
      template:
        metadata: {labels: {app: moto}}
        spec:
          automountServiceAccountToken: false
          containers:
            - name: main
              image: docker.io/motoserver/moto:5.2.5
              env: [{name: S3_IGNORE_SUBDOMAIN_BUCKETNAME, value: "true"}]
          enableServiceLinks: false  # it would take MOTO_PORT for a setting
  - {apiVersion: v1, kind: Service, metadata: {name: moto, namespace: velero}, spec: {selector: {app: moto}, ports: [{port: 5000}]}}
probes:
  # A drain empties moto, so each round creates the bucket, and no probe is lasting.
  - in: moto
    namespace: velero
    run: python3 -c 'from urllib.request import *; urlopen(Request("http://localhost:5000/accept", method="PUT"))'
  - {kube: "get backupstoragelocation/default -o jsonpath={.status.phase}", namespace: velero, expect: ^Available}
  - {in: web, run: echo $text >/data/proof}
  - apply: [{apiVersion: velero.io/v1, kind: Backup, metadata: {name: $ns, namespace: velero}, spec: {includedNamespaces: [$ns]}}]
  - {kube: "get backups.velero.io/$ns -o jsonpath={.status.phase}", namespace: velero, expect: ^Completed}
  - {in: web, run: echo overwritten >/data/proof}  # a folder that outlives its claim must not pass
  - {kube: delete namespace/$ns --yes --ignore-not-found}
  - apply: [{apiVersion: velero.io/v1, kind: Restore, metadata: {name: $ns, namespace: velero}, spec: {backupName: $ns}}]
  - {kube: "get restores.velero.io/$ns -o jsonpath={.status.phase}", namespace: velero, expect: ^Completed}
  - {in: web, run: cat /data/proof, expect: $text}
