# The further objects of a database with `replicas`. sloth/applications/postgres.py adds the namespace and the labels.
apiVersion: v1
kind: Service
metadata: {name: "${values.name}-seed"}
spec:
  selector: {sloth.dev/postgres: "${values.name}"}
  publishNotReadyAddresses: true  # the pod is ready only when the operator has copied its data
  ports:
    - {name: postgres, port: 5432}
---
apiVersion: postgresql.cnpg.io/v1
kind: ImageCatalog  # without it, the operator reads the major version from the tag, and refuses `pg18`
metadata:
  annotations: {sloth.dev/keep: "true"}
spec:
  images:
    - major: ${values.majorNumber}
      image: ${values.image}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  annotations:
    sloth.dev/keep: "true"  # it owns the PVCs with the data
    cnpg.io/skipWalArchiving: enabled  # the StatefulSet archives. Else each switchover first sends a whole segment to three pods
spec:
  instances: ${values.replicas}
  imageCatalogRef:
    apiGroup: postgresql.cnpg.io
    kind: ImageCatalog
    name: ${values.name}
    major: ${values.majorNumber}
  imagePullPolicy: IfNotPresent
  postgresUID: 999
  postgresGID: 999
  inheritedMetadata:
    labels: {sloth.dev/copy-of: "${values.name}"}
  storage:
    size: ${values.size}
    storageClass: {sloth.dev/if: "${values.class}", value: "${values.class}"}
  resources:
    requests: {cpu: 50m, memory: 256Mi}
  affinity:
    podAntiAffinityType: required
    topologyKey: kubernetes.io/hostname
  primaryUpdateMethod: switchover
  smartShutdownTimeout: 1  # pools never close their connections, so waiting for that only prolongs the outage
  stopDelay: 120
  probes:
    startup: {periodSeconds: 2}
    liveness: {timeoutSeconds: 15, failureThreshold: 6}  # the default of 3 times 5 s restarts the primary on a busy node
    readiness: {periodSeconds: 2, timeoutSeconds: 10, failureThreshold: 5}
  monitoring: {disableDefaultQueries: true}
  bootstrap:
    # The operator creates this role and database if they are missing, and sets the role's password.
    pg_basebackup: {source: seed, database: postgres, owner: sloth_admin, secret: {name: "${values.name}-admin"}}
  externalClusters:
    - name: seed
      connectionParameters: {host: "${values.name}-seed", user: sloth_admin, dbname: postgres, sslmode: disable, connect_timeout: "5"}
      password: {name: "${values.name}-admin", key: password}
  env:  # a dump is loaded with the extensions in the ConfigMap
    - {name: SLOTH_WAL, value: /projected/wal}
  projectedVolumeTemplate:
    sources: [{configMap: {name: "${values.name}", optional: true}}]
  postgresql:
    synchronous: {method: any, number: 1, dataDurability: required, failoverQuorum: true}
    parameters:
      archive_timeout: "0"  # scripts/replicated.sh finishes the segments
      max_slot_wal_keep_size: ${values.keptWal}
      max_worker_processes: "8"
      max_parallel_workers: "8"
      wal_sender_timeout: 15s
      # Without a setting of this extension, each new primary drops the extension.
      pg_stat_statements.track: {sloth.dev/if: "${values.hasStatistics}", value: top}
    pg_hba:
      - host replication sloth_admin all scram-sha-256
    pg_ident:
      - local postgres sloth_app
      - local postgres sloth_admin
      - local postgres app_loading
