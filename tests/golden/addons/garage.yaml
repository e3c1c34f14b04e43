apiVersion: v1
kind: Namespace
metadata:
  name: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: garage
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
spec:
  podSelector: {}
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 3900
      protocol: TCP
  - from:
    - podSelector: {}
---
apiVersion: v1
kind: Secret
metadata:
  name: rpc
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
stringData:
  secret: ''
---
apiVersion: v1
kind: Service
metadata:
  name: s3
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
spec:
  selector:
    app: garage
  trafficDistribution: PreferSameNode
  ports:
  - name: s3
    port: 3900
    targetPort: s3
---
apiVersion: v1
kind: Service
metadata:
  name: peers
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: garage
  ports:
  - name: rpc
    port: 3901
    targetPort: rpc
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: garage
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
data:
  garage.toml: |
    metadata_dir = "/data/meta"
    data_dir = "/data/blocks"
    db_engine = "lmdb"
    replication_factor = 3
    metadata_fsync = true
    data_fsync = true
    rpc_bind_addr = "0.0.0.0:3901"
    # Garage notices an unreachable member only after about 80 s. Until then, a request can wait this long for that member.
    rpc_timeout_msec = 5000
    # Each ID is the Ed25519 public key whose seed is the SHA-256 of the pod's name.
    bootstrap_peers = [
      "69d9c22103d8252144339e0d4caa4e079b2aa498fa0b618a4d03b4e20a6c5146@garage-0.peers.garage.svc.cluster.local:3901",
      "e14f30e66cd827498346272add8877309890de701a5000856dd6d5d13386d787@garage-1.peers.garage.svc.cluster.local:3901",
      "d572288e3e1064bdec743ba5e451d25ec42d5106baaea2a9adea1a99a40296ea@garage-2.peers.garage.svc.cluster.local:3901",
    ]
    [s3_api]
    api_bind_addr = "0.0.0.0:3900"
    s3_region = "us-east-1"
    [admin]  # only for /health: without a token, the admin API offers nothing else but /metrics and /check
    api_bind_addr = "0.0.0.0:3903"
  start.sh: |
    # shellcheck shell=sh
    # Starts Garage as the member $POD, and creates $TOOLS/joined when the member has caught up with the others.
    set -eu
    "$TOOLS/busybox" mkdir -p "$TOOLS/bin"
    "$TOOLS/busybox" --install -s "$TOOLS/bin"
    PATH=$TOOLS/bin
    rm -f "$TOOLS/joined"
    peers=$(grep -o '[0-9a-f]*@[^"]*' "$GARAGE_CONFIG_FILE")
    id=$(echo "$peers" | sed -n "$((${POD##*-} + 1))s/@.*//p")

    ask() { RUST_LOG=error timeout 60 "$GARAGE" "$@"; }
    retry() { until "$@"; do sleep 1; done; }

    # A pod with an empty volume has the same identity as its predecessor, and thus the same role in the layout.
    # The identity grants nothing: only the RPC secret lets a process connect.
    write_identity() {
      mkdir -p "$DATA/meta"
      echo "$id" | xxd -r -p >"$DATA/meta/node_key.pub"
      echo "$(printf %s "$POD" | sha256sum | cut -c-64)$id" | xxd -r -p >"$DATA/meta/node_key"
    }

    read_layout_version() { ask "$@" json-api GetClusterLayout | sed -n 's/^  "version": \([0-9]*\).*/\1/p'; }

    # A second first layout would split the cluster, so one pod creates it, and only if all three say that they have none.
    create_layout() {
      [ "${POD##*-}" = 0 ] || return
      for peer in $peers; do [ "$(read_layout_version -h "$peer")" = 0 ] || return; done
      for peer in $peers; do ask layout assign "${peer%@*}" --zone "$(echo "$peer" | cut -c-8)" --capacity 1T || return; done
      ask layout apply --version 1
    } >/dev/null

    # Garage itself looks for its peers only once a minute.
    has_quorum() {
      for peer in $peers; do
        [ "${peer%@*}" = "$id" ] || timeout 3 "$GARAGE" node connect "$peer" >/dev/null 2>&1 || :
      done
      health=$(ask json-api GetClusterHealth) || return
      case $health in *'"healthy"'* | *'"degraded"'*) return 0 ;; *'"storageNodes": 0'*) create_layout ;; esac
      return 1
    }

    list_running() { ask json-api GetClusterStatus | awk -F '"' '$2 == "id" { id = $4 } /"isUp": true/ { print id }'; }

    # MEMBER PATTERN: succeeds if the member has no such worker that is busy.
    is_idle() {
      workers=$(ask -h "$(echo "$peers" | grep "^$1")" worker list) && ! echo "$workers" | grep -Eq "Busy.*($2)"
    }

    # Members push their rows to each other. Each pass starts again with the members that still run.
    sync_tables() {
      running=$(list_running) && [ "$(echo "$running" | wc -w)" -ge 2 ] || return
      for member in $running; do ask -h "$(echo "$peers" | grep "^$member")" repair --yes tables >/dev/null || return; done
      for member in $running; do
        while sleep 1 && ! is_idle "$member" ' sync'; do list_running | grep -q "$member" || return; done
      done
    }

    count_rows() {
      report=$(ask "$@" stats) && echo "$report" | awk '$1 ~ /^(object|version|block_ref)$/ { rows += $2 } END { print rows + 0 }'
    }

    # A push that times out is not repeated, so a new volume must prove that it has the rows of the other members.
    has_rows() {
      most=0
      for member in $(list_running); do
        rows=$(count_rows -h "$(echo "$peers" | grep "^$member")") || return
        [ "$rows" -le "$most" ] || most=$rows
      done
      sync_tables && rows=$(count_rows) && [ "$rows" -ge "$most" ]
    }

    await_blocks() { while sleep 1 && ! is_idle "$id" 'Block (repair|resync)'; do :; done; }

    # A block is given up only if all three members lack it, as after an aborted upload.
    has_blocks() {
      await_blocks && errors=$(ask block list-errors) || return
      [ "$(echo "$errors" | wc -l)" -gt 1 ] || return 0
      ask block retry-now --all >/dev/null && await_blocks && [ "$(list_running | wc -w)" = 3 ]
    }

    join() {
      retry has_quorum
      if [ -e "$DATA/filled" ]; then
        retry sync_tables
      else
        retry has_rows
        retry ask repair --yes blocks
        retry has_blocks
        touch "$DATA/filled"
      fi
      touch "$TOOLS/joined"
      echo "$POD has joined"
    }

    write_identity
    join &
    exec "$GARAGE" server
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: garage
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
spec:
  replicas: 3
  serviceName: peers
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: garage
  template:
    metadata:
      labels:
        app: garage
        sloth.dev/copy-of: garage
      annotations:
        sloth.dev/config: 7013dd8082139d2f
    spec:
      automountServiceAccountToken: false
      shareProcessNamespace: true
      enableServiceLinks: false
      priorityClassName: system-cluster-critical
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app: garage
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      initContainers:
      - name: shell
        image: docker.io/library/busybox:1.37.0-musl
        command:
        - busybox
        - cp
        - -fL
        - /proc/self/exe
        - /tools/busybox
        resources:
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: tools
          mountPath: /tools
      containers:
      - name: garage
        image: docker.io/dxflrs/garage:v2.2.0
        command:
        - /tools/busybox
        - sh
        - /etc/garage/start.sh
        env:
        - name: POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TOOLS
          value: /tools
        - name: DATA
          value: /data
        - name: GARAGE
          value: /garage
        - name: GARAGE_CONFIG_FILE
          value: /etc/garage/garage.toml
        - name: GARAGE_RPC_SECRET
          valueFrom:
            secretKeyRef:
              name: rpc
              key: secret
        - name: RUST_LOG
          value: warn
        ports:
        - name: s3
          containerPort: 3900
        - name: rpc
          containerPort: 3901
        - name: admin
          containerPort: 3903
        startupProbe:
          exec:
            command:
            - /tools/busybox
            - test
            - -e
            - /tools/joined
          periodSeconds: 3
          timeoutSeconds: 10
          failureThreshold: 200000
        readinessProbe:
          httpGet:
            path: /health
            port: admin
          periodSeconds: 3
          timeoutSeconds: 10
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        resources:
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - name: data
          mountPath: /data
        - name: tools
          mountPath: /tools
        - name: config
          mountPath: /etc/garage
      volumes:
      - name: tools
        emptyDir: {}
      - name: config
        configMap:
          name: garage
  volumeClaimTemplates:
  - metadata:
      name: data
      labels:
        sloth.dev/copy-of: garage
        sloth.dev/backup: files
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 20Gi
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: garage
  namespace: garage
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: garage
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: garage
