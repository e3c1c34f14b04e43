# sloth/applications/postgres.py adds the names and the labels of these objects.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  labels:
    sloth.dev/backup: postgres
    sloth.dev/postgres-major: "${values.major}"
  annotations: {sloth.dev/keep: "true"}
spec:
  accessModes: [ReadWriteOnce]
  storageClassName: {sloth.dev/if: "${values.class}", value: "${values.class}"}
  resources:
    requests: {storage: "${values.size}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {}
data: ${values.scripts}  # the files in ../scripts, and the SQL for `extensions`
---
apiVersion: v1
kind: Service
metadata: {}
spec:
  selector: ${values.servers}
  ports:
    - {name: postgres, port: 5432}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {}
spec:
  replicas: 1
  serviceName: ${values.name}
  podManagementPolicy: Parallel  # else a pod that never gets ready is not replaced by a corrected one
  selector:
    matchLabels: {sloth.dev/postgres: "${values.name}"}
  template:
    metadata:
      labels: ${values.labels}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true  # as process 1, the server takes the death of any orphan of an `exec` for a crash
      terminationGracePeriodSeconds: 120  # the image's stop signal asks for a fast shutdown, which waits for no client
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: postgres
          image: ${values.image}
          command: ${values.command}
          env:
            - {name: PGDATA, value: "/var/lib/postgresql/${values.major}/docker"}
            - {name: PGHOST, value: "${values.host}"}
            - {name: PGUSER, value: sloth_admin}
            - {name: PGDATABASE, value: app}
            - {name: SLOTH_WAL, value: /etc/sloth/wal}
            - name: POSTGRES_PASSWORD
              valueFrom:
                secretKeyRef: {name: "${values.name}", key: password}
            - sloth.dev/if: ${values.isReplicated}
              value: {name: PGPASSWORD, valueFrom: {secretKeyRef: {name: "${values.name}-admin", key: password}}}
          ports:
            - {name: postgres, containerPort: 5432}
          readinessProbe: ${values.probe}
          resources:
            requests: {cpu: 50m, memory: "${values.memory}"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql}  # the VOLUME of 18; that of earlier images, `data` in it, stays empty
            - {name: scripts, mountPath: /etc/sloth, readOnly: true}
            - {name: socket, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
            - {name: shm, mountPath: /dev/shm}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: "${values.name}"}}
        - {name: scripts, configMap: {name: "${values.name}"}}
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: shm, emptyDir: {medium: Memory}}  # parallel queries need more than a container's 64 MiB
