apiVersion: v1
kind: Namespace
metadata:
  name: monitoring
  labels:
    pod-security.kubernetes.io/enforce: privileged
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: monitoring
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  podSelector: {}
  policyTypes:
  - Ingress
  ingress:
  - from:
    - podSelector: {}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: prometheus
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: monitoring-prometheus
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  - pods
  - services
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ''
  resources:
  - nodes/metrics
  verbs:
  - get
- nonResourceURLs:
  - /metrics
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: monitoring-prometheus
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: monitoring-prometheus
subjects:
- kind: ServiceAccount
  name: prometheus
  namespace: monitoring
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kube-state-metrics
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: monitoring-kube-state-metrics
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
rules:
- apiGroups:
  - ''
  resources:
  - nodes
  - pods
  - persistentvolumeclaims
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  - statefulsets
  - daemonsets
  verbs:
  - list
  - watch
- apiGroups:
  - batch
  resources:
  - jobs
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: monitoring-kube-state-metrics
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: monitoring-kube-state-metrics
subjects:
- kind: ServiceAccount
  name: kube-state-metrics
  namespace: monitoring
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: alertmanager
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
data:
  alertmanager.yml: |
    route:
      receiver: none
      group_by: [alertname, namespace]
      group_wait: 30s
      group_interval: 5m
      repeat_interval: 12h
    inhibit_rules:  # a node that is down explains the rest of its alerts
      - {source_matchers: [alertname="NodeDown"], target_matchers: [alertname!="NodeDown"], equal: [node]}
    receivers:
      - name: none
      - name: slack
        slack_configs:
          - api_url_file: /etc/alertmanager/secret
            send_resolved: true
            title: '{{ .Status | toUpper }} {{ .CommonLabels.alertname }}'
            text: '{{ range .Alerts }}{{ .Annotations.summary }}{{ "\n" }}{{ end }}'
      - name: webhook
        webhook_configs:
          - {url_file: /etc/alertmanager/secret, send_resolved: true}
      - name: pagerduty
        pagerduty_configs:
          - {routing_key_file: /etc/alertmanager/secret, send_resolved: true}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: alertmanager
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  replicas: 1
  serviceName: alertmanager-peers
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: alertmanager
  template:
    metadata:
      labels:
        app: alertmanager
      annotations:
        sloth.dev/config: afaeece6712c76c7
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: alertmanager
      securityContext:
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
      containers:
      - name: alertmanager
        image: quay.io/prometheus/alertmanager:v0.35.1
        args:
        - --config.file=/etc/alertmanager/none.yml
        - --storage.path=/alertmanager/data
        - --cluster.listen-address=$(POD_IP):9094
        - --cluster.peer=alertmanager-peers:9094
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        ports:
        - name: http
          containerPort: 9093
        - name: peers
          containerPort: 9094
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          periodSeconds: 5
        livenessProbe:
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          initialDelaySeconds: 10
        resources:
          requests:
            cpu: 10m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
          runAsGroup: 65534
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - name: config
          mountPath: /etc/alertmanager
        - name: data
          mountPath: /alertmanager
      volumes:
      - name: config
        projected:
          sources:
          - configMap:
              name: alertmanager
              items:
              - key: alertmanager.yml
                path: none.yml
              - key: alertmanager.yml
                path: slack.yml
              - key: alertmanager.yml
                path: webhook.yml
              - key: alertmanager.yml
                path: pagerduty.yml
          - secret:
              name: alertmanager
              optional: true
              items:
              - key: receiver
                path: secret
              - key: receiver
                path: custom.yml
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 100Mi
---
apiVersion: v1
kind: Service
metadata:
  name: alertmanager
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  selector:
    app: alertmanager
  ports:
  - name: http
    port: 9093
    targetPort: http
---
apiVersion: v1
kind: Service
metadata:
  name: alertmanager-peers
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: alertmanager
  ports:
  - name: peers
    port: 9094
    targetPort: peers
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: dashboards
  namespace: monitoring
  labels:
    grafana_dashboard: '1'
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
data:
  nodes.json: |
    {
      "uid": "sloth-nodes",
      "title": "Nodes",
      "tags": ["sloth"],
      "schemaVersion": 39,
      "refresh": "1m",
      "time": {"from": "now-3h", "to": "now"},
      "templating": {"list": [{
        "name": "node", "type": "query", "query": "label_values(kubelet_running_pods, node)", "refresh": 2,
        "includeAll": true, "allValue": ".*", "multi": true, "current": {"text": "All", "value": "$__all"}
      }]},
      "panels": [
        {
          "id": 1, "type": "timeseries", "title": "CPU in use", "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "1 - avg by (node) (rate(node_cpu_seconds_total{mode='idle', node=~'$node'}[$__rate_interval]))"}
          ]
        },
        {
          "id": 2, "type": "timeseries", "title": "Load per core", "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "node_load1{node=~'$node'} / on (node) count by (node) (node_cpu_seconds_total{mode='idle'})"}
          ]
        },
        {
          "id": 3, "type": "timeseries", "title": "Memory in use", "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "1 - node_memory_MemAvailable_bytes{node=~'$node'} / node_memory_MemTotal_bytes"}
          ]
        },
        {
          "id": 4, "type": "timeseries", "title": "Time that tasks waited for CPU, disk or memory", "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} CPU",
             "expr": "rate(node_pressure_cpu_waiting_seconds_total{node=~'$node'}[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} disk",
             "expr": "rate(node_pressure_io_waiting_seconds_total{node=~'$node'}[$__rate_interval])"},
            {"refId": "C", "legendFormat": "{{node}} memory",
             "expr": "rate(node_pressure_memory_waiting_seconds_total{node=~'$node'}[$__rate_interval])"}
          ]
        },
        {
          "id": 5, "type": "timeseries", "title": "Disk space in use", "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} {{mountpoint}}",
             "expr": "1 - node_filesystem_avail_bytes{node=~'$node'} / node_filesystem_size_bytes"}
          ]
        },
        {
          "id": 6, "type": "timeseries", "title": "Disks busy", "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} {{device}}",
             "expr": "rate(node_disk_io_time_seconds_total{node=~'$node'}[$__rate_interval])"}
          ]
        },
        {
          "id": 7, "type": "timeseries", "title": "Read from and written to disks", "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} read",
             "expr": "sum by (node) (rate(node_disk_read_bytes_total{node=~'$node'}[$__rate_interval]))"},
            {"refId": "B", "legendFormat": "{{node}} written",
             "expr": "sum by (node) (rate(node_disk_written_bytes_total{node=~'$node'}[$__rate_interval]))"}
          ]
        },
        {
          "id": 8, "type": "timeseries", "title": "Network outside of the mesh", "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} {{interface}} received",
             "expr": "rate(container_network_receive_bytes_total{id='/', interface!~'sloth0|wg0|cni0', node=~'$node'}[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} {{interface}} sent",
             "expr": "rate(container_network_transmit_bytes_total{id='/', interface!~'sloth0|wg0|cni0', node=~'$node'}[$__rate_interval])"}
          ]
        },
        {
          "id": 9, "type": "timeseries", "title": "Pods", "gridPos": {"x": 0, "y": 32, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}", "expr": "kubelet_running_pods{node=~'$node'}"}
          ]
        },
        {
          "id": 10, "type": "timeseries", "title": "Difference of the clock", "gridPos": {"x": 12, "y": 32, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}", "expr": "node_timex_offset_seconds{node=~'$node'}"}
          ]
        }
      ]
    }
  mesh.json: |
    {
      "uid": "sloth-mesh",
      "title": "Mesh",
      "tags": ["sloth"],
      "schemaVersion": 39,
      "refresh": "1m",
      "time": {"from": "now-3h", "to": "now"},
      "panels": [
        {
          "id": 1, "type": "stat", "title": "Nodes that answer over the mesh", "gridPos": {"x": 0, "y": 0, "w": 8, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "answer", "instant": true, "expr": "sum(up{job='kubelet'})"},
            {"refId": "B", "legendFormat": "all", "instant": true, "expr": "count(up{job='kubelet'})"}
          ]
        },
        {
          "id": 2, "type": "stat", "title": "Nodes whose mesh service is active", "gridPos": {"x": 8, "y": 0, "w": 8, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "active", "instant": true,
             "expr": "sum(node_systemd_unit_state{name='sloth-mesh.service', state='active'})"}
          ]
        },
        {
          "id": 3, "type": "stat", "title": "Traffic in the mesh", "gridPos": {"x": 16, "y": 0, "w": 8, "h": 4},
          "fieldConfig": {"defaults": {"unit": "Bps"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "all nodes", "instant": true,
             "expr": "sum(rate(container_network_receive_bytes_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval]))"}
          ]
        },
        {
          "id": 4, "type": "timeseries", "title": "Received", "gridPos": {"x": 0, "y": 4, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "rate(container_network_receive_bytes_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"}
          ]
        },
        {
          "id": 5, "type": "timeseries", "title": "Sent", "gridPos": {"x": 12, "y": 4, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "rate(container_network_transmit_bytes_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"}
          ]
        },
        {
          "id": 6, "type": "timeseries", "title": "Packets dropped", "gridPos": {"x": 0, "y": 12, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "pps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} received",
             "expr": "rate(container_network_receive_packets_dropped_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} sent",
             "expr": "rate(container_network_transmit_packets_dropped_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"}
          ]
        },
        {
          "id": 7, "type": "timeseries", "title": "Packets with errors", "gridPos": {"x": 12, "y": 12, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "pps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} received",
             "expr": "rate(container_network_receive_errors_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} sent",
             "expr": "rate(container_network_transmit_errors_total{id='/', interface=~'sloth0|wg0'}[$__rate_interval])"}
          ]
        },
        {
          "id": 8, "type": "timeseries", "title": "Traffic of pods on their node", "gridPos": {"x": 0, "y": 20, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "Bps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} from pods",
             "expr": "rate(container_network_receive_bytes_total{id='/', interface='cni0'}[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} to pods",
             "expr": "rate(container_network_transmit_bytes_total{id='/', interface='cni0'}[$__rate_interval])"}
          ]
        },
        {
          "id": 9, "type": "timeseries", "title": "Round trip between control-plane nodes (median, etcd)", "gridPos": {"x": 12, "y": 20, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} to {{To}}",
             "expr": "histogram_quantile(0.5, sum by (node, To, le) (rate(etcd_network_peer_round_trip_time_seconds_bucket[$__rate_interval])))"}
          ]
        }
      ]
    }
  etcd.json: |
    {
      "uid": "sloth-etcd",
      "title": "etcd",
      "tags": ["sloth"],
      "schemaVersion": 39,
      "refresh": "1m",
      "time": {"from": "now-3h", "to": "now"},
      "panels": [
        {
          "id": 1, "type": "stat", "title": "Members with a leader", "gridPos": {"x": 0, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "members", "instant": true, "expr": "sum(etcd_server_has_leader)"}
          ]
        },
        {
          "id": 2, "type": "stat", "title": "Leader", "gridPos": {"x": 6, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}", "instant": true, "expr": "etcd_server_is_leader == 1"}
          ]
        },
        {
          "id": 3, "type": "stat", "title": "Changes of the leader in a day", "gridPos": {"x": 12, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "changes", "instant": true,
             "expr": "max(increase(etcd_server_leader_changes_seen_total[1d]))"}
          ]
        },
        {
          "id": 4, "type": "stat", "title": "Database, part of its limit", "gridPos": {"x": 18, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "percentunit"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "used", "instant": true,
             "expr": "max(etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes)"}
          ]
        },
        {
          "id": 5, "type": "timeseries", "title": "Time to save a change (99 %)", "gridPos": {"x": 0, "y": 4, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[$__rate_interval])))"}
          ]
        },
        {
          "id": 6, "type": "timeseries", "title": "Time to write the database (99 %)", "gridPos": {"x": 12, "y": 4, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}",
             "expr": "histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_backend_commit_duration_seconds_bucket[$__rate_interval])))"}
          ]
        },
        {
          "id": 7, "type": "timeseries", "title": "Size of the database", "gridPos": {"x": 0, "y": 12, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} on disk", "expr": "etcd_mvcc_db_total_size_in_bytes"},
            {"refId": "B", "legendFormat": "{{node}} in use", "expr": "etcd_mvcc_db_total_size_in_use_in_bytes"}
          ]
        },
        {
          "id": 8, "type": "timeseries", "title": "Changes", "gridPos": {"x": 12, "y": 12, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}} committed",
             "expr": "rate(etcd_server_proposals_committed_total[$__rate_interval])"},
            {"refId": "B", "legendFormat": "{{node}} failed",
             "expr": "rate(etcd_server_proposals_failed_total[$__rate_interval])"}
          ]
        },
        {
          "id": 9, "type": "timeseries", "title": "Changes that wait", "gridPos": {"x": 0, "y": 20, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}", "expr": "etcd_server_proposals_pending"}
          ]
        },
        {
          "id": 10, "type": "timeseries", "title": "Requests of API servers to etcd (mean)", "gridPos": {"x": 12, "y": 20, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{operation}}",
             "expr": "sum by (operation) (rate(etcd_request_duration_seconds_sum[$__rate_interval])) / sum by (operation) (rate(etcd_request_duration_seconds_count[$__rate_interval]))"}
          ]
        }
      ]
    }
  cluster.json: |
    {
      "uid": "sloth-cluster",
      "title": "Cluster",
      "tags": ["sloth"],
      "schemaVersion": 39,
      "refresh": "1m",
      "time": {"from": "now-3h", "to": "now"},
      "panels": [
        {
          "id": 1, "type": "stat", "title": "Nodes Ready", "gridPos": {"x": 0, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "Ready", "instant": true,
             "expr": "sum(kube_node_status_condition{condition='Ready', status='true'})"},
            {"refId": "B", "legendFormat": "all", "instant": true, "expr": "count(kube_node_info)"}
          ]
        },
        {
          "id": 2, "type": "stat", "title": "API servers", "gridPos": {"x": 6, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "answer", "instant": true, "expr": "sum(up{job='apiserver'})"}
          ]
        },
        {
          "id": 3, "type": "stat", "title": "Alerts", "gridPos": {"x": 12, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "firing", "instant": true, "expr": "count(ALERTS{alertstate='firing'}) or vector(0)"}
          ]
        },
        {
          "id": 4, "type": "stat", "title": "Time since the last scheduled backup", "gridPos": {"x": 18, "y": 0, "w": 6, "h": 4},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "backup", "instant": true,
             "expr": "time() - max(node_systemd_timer_last_trigger_seconds{name='sloth-backup.timer'} > 0)"}
          ]
        },
        {
          "id": 5, "type": "bargauge", "title": "Services that sloth runs on nodes", "gridPos": {"x": 0, "y": 4, "w": 12, "h": 10},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{name}} {{state}}", "instant": true,
             "expr": "sum by (name, state) (node_systemd_unit_state{name=~'.+service'} == 1)"}
          ]
        },
        {
          "id": 6, "type": "stat", "title": "Kubernetes versions", "gridPos": {"x": 12, "y": 4, "w": 6, "h": 10},
          "fieldConfig": {"defaults": {"unit": "none"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{kubelet_version}}", "instant": true,
             "expr": "count by (kubelet_version) (kube_node_info)"}
          ]
        },
        {
          "id": 7, "type": "stat", "title": "Kubelet certificates are valid for", "gridPos": {"x": 18, "y": 4, "w": 6, "h": 10},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{node}}", "instant": true,
             "expr": "min by (node) (kubelet_certificate_manager_client_ttl_seconds)"}
          ]
        },
        {
          "id": 8, "type": "timeseries", "title": "API requests", "gridPos": {"x": 0, "y": 14, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{code}}", "expr": "sum by (code) (rate(apiserver_request_total[$__rate_interval]))"}
          ]
        },
        {
          "id": 9, "type": "timeseries", "title": "Time of API requests (99 %)", "gridPos": {"x": 12, "y": 14, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{verb}}",
             "expr": "histogram_quantile(0.99, sum by (verb, le) (rate(apiserver_request_duration_seconds_bucket{verb!~'WATCH|CONNECT'}[$__rate_interval])))"}
          ]
        },
        {
          "id": 10, "type": "timeseries", "title": "DNS requests", "gridPos": {"x": 0, "y": 22, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{pod}}", "expr": "sum by (pod) (rate(coredns_dns_requests_total[$__rate_interval]))"}
          ]
        },
        {
          "id": 11, "type": "timeseries", "title": "Pods", "gridPos": {"x": 12, "y": 22, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{phase}}", "expr": "sum by (phase) (kube_pod_status_phase)"}
          ]
        },
        {
          "id": 12, "type": "timeseries", "title": "CPU by namespace", "gridPos": {"x": 0, "y": 30, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{namespace}}",
             "expr": "sum by (namespace) (rate(container_cpu_usage_seconds_total{container!=''}[$__rate_interval]))"}
          ]
        },
        {
          "id": 13, "type": "timeseries", "title": "Memory by namespace", "gridPos": {"x": 12, "y": 30, "w": 12, "h": 8},
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []},
          "targets": [
            {"refId": "A", "legendFormat": "{{namespace}}",
             "expr": "sum by (namespace) (container_memory_working_set_bytes{container!=''})"}
          ]
        }
      ]
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: node-exporter
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  selector:
    matchLabels:
      app: node-exporter
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 20%
  template:
    metadata:
      labels:
        app: node-exporter
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      priorityClassName: system-node-critical
      tolerations:
      - operator: Exists
      containers:
      - name: node-exporter
        image: quay.io/prometheus/node-exporter:v1.12.1
        args:
        - --path.procfs=/host/proc
        - --path.sysfs=/host/sys
        - --path.rootfs=/host/root
        - --path.udev.data=/host/root/run/udev/data
        - --web.disable-exporter-metrics
        - --collector.disable-defaults
        - --collector.cpu
        - --collector.diskstats
        - --collector.filefd
        - --collector.filesystem
        - --collector.filesystem.mount-points-exclude=^/(dev|etc|proc|sys|run|var/lib/(kubelet|containerd|docker|rancher)/.+)($|/)
        - --collector.filesystem.fs-types-exclude=^(autofs|bpf|cgroup2?|devpts|devtmpfs|fuse.*|mqueue|nsfs|proc|squashfs|sysfs|tmpfs|tracefs)$
        - --collector.loadavg
        - --collector.meminfo
        - --collector.pressure
        - --collector.stat
        - --collector.systemd
        - --collector.systemd.unit-include=(sloth-.+|kubelet|containerd|k3s|k3s-agent|rke2-server|rke2-agent)\.(service|timer)
        - --collector.textfile
        - --collector.textfile.directory=/host/metrics
        - --collector.timex
        - --collector.vmstat
        env:
        - name: DBUS_SYSTEM_BUS_ADDRESS
          value: unix:path=/host/root/run/dbus/system_bus_socket
        ports:
        - name: http
          containerPort: 9100
        readinessProbe:
          httpGet:
            path: /
            port: http
          periodSeconds: 10
        resources:
          requests:
            cpu: 20m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
          runAsGroup: 65534
          seccompProfile:
            type: RuntimeDefault
          appArmorProfile:
            type: Unconfined
        volumeMounts:
        - name: proc
          mountPath: /host/proc
          readOnly: true
        - name: sys
          mountPath: /host/sys
          readOnly: true
        - name: root
          mountPath: /host/root
          readOnly: true
          mountPropagation: HostToContainer
        - name: metrics
          mountPath: /host/metrics
          readOnly: true
      volumes:
      - name: proc
        hostPath:
          path: /proc
      - name: sys
        hostPath:
          path: /sys
      - name: root
        hostPath:
          path: /
      - name: metrics
        hostPath:
          path: /run/node-metrics
          type: DirectoryOrCreate
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: etcd-metrics
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  selector:
    matchLabels:
      app: etcd-metrics
  template:
    metadata:
      labels:
        app: etcd-metrics
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      hostNetwork: true
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 1
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: node-role.kubernetes.io/control-plane
                operator: Exists
      tolerations:
      - operator: Exists
      containers:
      - name: etcd-metrics
        image: docker.io/library/busybox:1.37.0
        command:
        - sh
        - -c
        - |
          trap 'rm -f /metrics/etcd.*; exit 0' TERM
          while :; do
            if timeout 5 wget -q -O - http://127.0.0.1:2381/metrics | grep -E '^(# (HELP|TYPE) )?etcd_' > /metrics/etcd.new; then
              mv /metrics/etcd.new /metrics/etcd.prom
            else
              rm -f /metrics/etcd.*
            fi
            sleep 15 & wait $!
          done
        resources:
          requests:
            cpu: 5m
            memory: 8Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsUser: 0
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - name: metrics
          mountPath: /metrics
      volumes:
      - name: metrics
        hostPath:
          path: /run/node-metrics
          type: DirectoryOrCreate
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kube-state-metrics
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  replicas: 1
  selector:
    matchLabels:
      app: kube-state-metrics
  template:
    metadata:
      labels:
        app: kube-state-metrics
    spec:
      serviceAccountName: kube-state-metrics
      enableServiceLinks: false
      containers:
      - name: kube-state-metrics
        image: registry.k8s.io/kube-state-metrics/kube-state-metrics:v2.20.0
        args:
        - --resources=nodes,pods,persistentvolumeclaims,deployments,statefulsets,daemonsets,jobs
        ports:
        - name: http
          containerPort: 8080
        - name: telemetry
          containerPort: 8081
        readinessProbe:
          httpGet:
            path: /readyz
            port: telemetry
          periodSeconds: 5
        livenessProbe:
          httpGet:
            path: /livez
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          initialDelaySeconds: 10
        resources:
          requests:
            cpu: 10m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
          runAsGroup: 65534
          seccompProfile:
            type: RuntimeDefault
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
data:
  prometheus.yml: |
    global:
      scrape_interval: 30s
      evaluation_interval: 30s
    # The folder `own` is the ConfigMap `prometheus-own`, if somebody creates it.
    rule_files:
      - /etc/prometheus/rules/*.yaml
      - /etc/prometheus/own/*.rules.yaml
    scrape_config_files:
      - /etc/prometheus/own/*.scrape.yaml
    alerting:
      alertmanagers:
        - kubernetes_sd_configs:
            - role: pod
              namespaces: {own_namespace: true}
              selectors: [{role: pod, label: app=alertmanager}]
          relabel_configs:
            - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}

    scrape_configs:
      - job_name: kubelet
        scheme: https
        tls_config:
          ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
          insecure_skip_verify: false
        authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_node_name], target_label: node}
        metric_relabel_configs:
          - {source_labels: [__name__], regex: (storage_operation|rest_client|apiserver|workqueue|csi)_.*_bucket, action: drop}

      - job_name: cadvisor
        scheme: https
        metrics_path: /metrics/cadvisor
        honor_timestamps: false  # else containers that ended seem to run for five more minutes
        tls_config:
          ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
          insecure_skip_verify: false
        authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
        kubernetes_sd_configs: [{role: node}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_node_name], target_label: node}
        metric_relabel_configs:
          - {source_labels: [__name__], regex: container_(tasks_state|memory_failures_total|blkio_.*|spec_.*), action: drop}

      - job_name: apiserver
        scheme: https
        tls_config: {ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt}
        authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}
        kubernetes_sd_configs: [{role: endpointslice, namespaces: {names: [default]}}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_service_name], regex: kubernetes, action: keep}
        metric_relabel_configs:
          # Histograms with thousands of series that no dashboard shows.
          - source_labels: [__name__]
            regex: (apiserver_(admission|flowcontrol|request_(body|sli)|response|watch)|etcd|rest_client|workqueue)_.*_bucket
            action: drop
          # Ten of the 24 buckets are enough.
          - source_labels: [__name__, le]
            regex: apiserver_request_duration_seconds_bucket;(0\.(005|025|2|6|8)|1\.25|1\.5|(3|4|6|8|15|20|45)(\.0)?)
            action: drop

      - job_name: node
        kubernetes_sd_configs:
          - role: pod
            namespaces: {own_namespace: true}
            selectors: [{role: pod, label: app=node-exporter}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}

      - job_name: kube-state-metrics
        honor_labels: true
        kubernetes_sd_configs:
          - role: pod
            namespaces: {own_namespace: true}
            selectors: [{role: pod, label: app=kube-state-metrics}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}

      - job_name: monitoring
        kubernetes_sd_configs:
          - role: pod
            namespaces: {own_namespace: true}
            selectors: [{role: pod, label: "app in (prometheus, alertmanager)"}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}

      - job_name: coredns
        kubernetes_sd_configs:
          - role: pod
            namespaces: {names: [kube-system]}
            selectors: [{role: pod, label: k8s-app=kube-dns}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics, action: keep}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}

      # Pods and Services with the annotation prometheus.io/scrape: "true". The other annotations are port, path and scheme.
      - job_name: pods
        fallback_scrape_protocol: PrometheusText0.0.4  # for programs that do not name their format
        kubernetes_sd_configs: [{role: pod}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true", action: keep}
          - {source_labels: [__meta_kubernetes_pod_phase], regex: Succeeded|Failed, action: drop}
          - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scheme], regex: "(https?)", target_label: __scheme__}
          - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path], regex: (.+), target_label: __metrics_path__}
          - source_labels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_prometheus_io_port]
            regex: (.+);(\d+)
            target_label: __address__
            replacement: $1:$2
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
          - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}

      - job_name: services
        fallback_scrape_protocol: PrometheusText0.0.4
        kubernetes_sd_configs: [{role: endpointslice}]
        relabel_configs:
          - {source_labels: [__meta_kubernetes_service_annotation_prometheus_io_scrape], regex: "true", action: keep}
          - {source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_service_name], regex: kube-system;kube-dns, action: drop}
          - {source_labels: [__meta_kubernetes_service_annotation_prometheus_io_scheme], regex: "(https?)", target_label: __scheme__}
          - {source_labels: [__meta_kubernetes_service_annotation_prometheus_io_path], regex: (.+), target_label: __metrics_path__}
          - source_labels: [__address__, __meta_kubernetes_service_annotation_prometheus_io_port]
            regex: (.+?)(?::\d+)?;(\d+)
            target_label: __address__
            replacement: $1:$2
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_service_name], target_label: service}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: prometheus
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  replicas: 1
  serviceName: prometheus
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: prometheus
  template:
    metadata:
      labels:
        app: prometheus
      annotations:
        sloth.dev/config: e7dd37fe7a5b0a6f
    spec:
      serviceAccountName: prometheus
      enableServiceLinks: false
      terminationGracePeriodSeconds: 120
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: prometheus
      securityContext:
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
      containers:
      - name: prometheus
        image: quay.io/prometheus/prometheus:v3.16.0
        args:
        - --config.file=/etc/prometheus/config/prometheus.yml
        - --storage.tsdb.path=/prometheus/data
        - --storage.tsdb.retention.time=15d
        - --storage.tsdb.retention.size=8GB
        - --config.auto-reload
        ports:
        - name: http
          containerPort: 9090
        startupProbe:
          httpGet:
            path: /-/ready
            port: http
          periodSeconds: 3
          failureThreshold: 300
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          periodSeconds: 5
        livenessProbe:
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        resources:
          requests:
            cpu: 100m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsNonRoot: true
          runAsUser: 65534
          runAsGroup: 65534
          seccompProfile:
            type: RuntimeDefault
        volumeMounts:
        - name: config
          mountPath: /etc/prometheus/config
        - name: rules
          mountPath: /etc/prometheus/rules
        - name: own
          mountPath: /etc/prometheus/own
        - name: data
          mountPath: /prometheus
      volumes:
      - name: config
        configMap:
          name: prometheus
      - name: rules
        configMap:
          name: prometheus-rules
      - name: own
        configMap:
          name: prometheus-own
          optional: true
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
apiVersion: v1
kind: Service
metadata:
  name: prometheus
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
spec:
  selector:
    app: prometheus
  sessionAffinity: ClientIP
  ports:
  - name: http
    port: 9090
    targetPort: http
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus-rules
  namespace: monitoring
  labels:
    app.kubernetes.io/managed-by: sloth
    sloth.dev/addon: monitoring
data:
  nodes.yaml: |
    groups:
      - name: nodes
        rules:
          - alert: NodeDown
            expr: kube_node_status_condition{condition="Ready", status="true"} == 0
            for: 5m
            labels: {severity: critical}
            annotations: {summary: "{{ $labels.node }} is not Ready", next: "sloth health"}
          - alert: NodeDiskFillsUp
            expr: |
              (node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.15 and node_filesystem_avail_bytes < 15 * 2^30)
              or (
                node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.3
                and predict_linear(node_filesystem_avail_bytes[6h], 24 * 3600) < 0
              )
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.node }}: {{ $labels.mountpoint }} has {{ $value | humanizePercentage }} of its space left"
              next: "sloth health"
          - alert: NodeMemoryLow
            expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.05
            for: 10m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }} has less than 5 % of its memory available", next: "sloth kube top pods -A"}
          - alert: NodeClockWrong
            expr: abs(node_timex_offset_seconds) > 0.1 or node_timex_sync_status == 0
            for: 30m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }}: the clock is not synchronized", next: "sloth health"}
          - alert: NodeUnitFailed
            expr: node_systemd_unit_state{state="failed"} == 1
            for: 5m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }}: {{ $labels.name }} failed", next: "sloth health"}
          - alert: KubeletCertificateExpires
            expr: kubelet_certificate_manager_client_ttl_seconds < 7 * 24 * 3600
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.node }}: the kubelet's certificate expires in {{ $value | humanizeDuration }}"
              next: "sloth certs check"
          - alert: MeshDropsPackets
            expr: |
              sum by (node) (rate(container_network_transmit_errors_total{id="/", interface=~"sloth0|wg0"}[5m])
                + rate(container_network_transmit_packets_dropped_total{id="/", interface=~"sloth0|wg0"}[5m]))
              > 0.01 * sum by (node) (rate(container_network_transmit_packets_total{id="/", interface=~"sloth0|wg0"}[5m]))
            for: 10m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }} loses more than 1 % of its packets to the mesh", next: "sloth health"}
  control-plane.yaml: |
    groups:
      - name: control-plane
        rules:
          - alert: ApiServerDown
            expr: up{job="apiserver"} == 0
            for: 3m
            labels: {severity: critical}
            annotations: {summary: "the API server at {{ $labels.instance }} does not answer", next: "sloth health"}
          - alert: ApiServerFails
            expr: |
              sum(rate(apiserver_request_total{code=~"5.."}[5m])) / sum(rate(apiserver_request_total[5m])) > 0.05
            for: 10m
            labels: {severity: critical}
            annotations: {summary: "more than 5 % of all API requests fail", next: "sloth health"}
          - alert: EtcdHasNoLeader
            expr: etcd_server_has_leader == 0
            for: 1m
            labels: {severity: critical}
            annotations: {summary: "{{ $labels.node }}: etcd has no leader", next: "sloth recover"}
          - alert: EtcdMemberDown
            expr: |
              kube_node_role{role="control-plane"} unless on (node) etcd_server_has_leader
            for: 5m
            labels: {severity: critical}
            annotations: {summary: "{{ $labels.node }}: no metrics of its etcd member", next: "sloth health"}
          - alert: EtcdChangesLeaders
            expr: increase(etcd_server_leader_changes_seen_total[1h]) > 4
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }}: etcd changed its leader more than 4 times in an hour", next: "sloth health"}
          - alert: EtcdDiskSlow
            expr: histogram_quantile(0.99, sum by (node, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.node }}: the disk takes {{ $value | humanizeDuration }} to save a change of etcd"
              next: "sloth health"
          - alert: EtcdDatabaseLarge
            expr: etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.8
            for: 10m
            labels: {severity: critical}
            annotations: {summary: "{{ $labels.node }}: etcd's database has used 80 % of its limit", next: "sloth health"}
  workloads.yaml: |
    groups:
      - name: workloads
        rules:
          - alert: PodKeepsCrashing
            expr: increase(kube_pod_container_status_restarts_total[30m]) > 3
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.pod }}: {{ $labels.container }} keeps restarting"
              next: "sloth kube logs -n {{ $labels.namespace }} {{ $labels.pod }} -c {{ $labels.container }} --previous"
          - alert: PodNotReady
            expr: |
              sum by (namespace, pod) (kube_pod_status_phase{phase=~"Pending|Unknown|Failed"}) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.pod }} does not run"
              next: "sloth kube describe pod -n {{ $labels.namespace }} {{ $labels.pod }}"
          - alert: DeploymentIncomplete
            expr: kube_deployment_status_replicas_available < kube_deployment_spec_replicas
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.deployment }} has only {{ $value }} pods available"
              next: "sloth kube describe deployment -n {{ $labels.namespace }} {{ $labels.deployment }}"
          - alert: StatefulSetIncomplete
            expr: kube_statefulset_status_replicas_ready < kube_statefulset_replicas
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.statefulset }} has only {{ $value }} pods ready"
              next: "sloth kube describe statefulset -n {{ $labels.namespace }} {{ $labels.statefulset }}"
          - alert: DaemonSetIncomplete
            expr: kube_daemonset_status_number_ready < kube_daemonset_status_desired_number_scheduled
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.daemonset }} is ready on {{ $value }} nodes only"
              next: "sloth kube describe daemonset -n {{ $labels.namespace }} {{ $labels.daemonset }}"
          - alert: JobFailed
            expr: kube_job_status_failed > 0 unless on (namespace, job_name) kube_job_status_succeeded > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.namespace }}/{{ $labels.job_name }} failed"
              next: "sloth kube describe job -n {{ $labels.namespace }} {{ $labels.job_name }}"
  sloth.yaml: |
    groups:
      - name: sloth
        rules:
          # Nodes report the due time of their schedule. Without one: a day, and an hour for a daily backup to finish.
          - alert: BackupMissing  # the node that took it may be gone
            expr: >-
              max by (cluster) (max_over_time(sloth_backup_timestamp_seconds[25h]))
              < max by (cluster) (sloth_backup_due_timestamp_seconds)
              or (time() - max by (cluster) (max_over_time(sloth_backup_timestamp_seconds[25h])) > 25 * 3600
              unless on (cluster) sloth_backup_due_timestamp_seconds)
            for: 1h
            labels: {severity: warning}
            annotations: {summary: "the newest whole backup is overdue", next: "sloth backup create"}
          - alert: ClaimBackupMissing  # a claim without any copy has the time 0; one that was deleted has no series
            expr: >-
              (max by (cluster, claim) (max_over_time(sloth_backup_claim_timestamp_seconds[25h]))
              < on (cluster) group_left max by (cluster) (sloth_backup_due_timestamp_seconds)
              or (time() - max by (cluster, claim) (max_over_time(sloth_backup_claim_timestamp_seconds[25h])) > 25 * 3600
              unless on (cluster) sloth_backup_due_timestamp_seconds))
              and on (cluster, claim) sloth_backup_claim_timestamp_seconds
            for: 1h
            labels: {severity: warning}
            annotations: {summary: "the copy of claim {{ $labels.claim }} is overdue", next: "sloth backup create --volumes"}
          - alert: CertificateExpires
            expr: sloth_certificate_expiry_timestamp_seconds - time() < 30 * 24 * 3600
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "{{ $labels.node }}: the certificate {{ $labels.name }} expires within 30 days, or cannot be read"
              next: "sloth certs check"
          - alert: CertificateExpiresThisWeek
            expr: (sloth_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 24 * 3600
            for: 5m
            labels: {severity: critical}
            annotations:
              summary: "{{ $labels.node }}: the certificate {{ $labels.name }} expires within 7 days"
              next: "sloth certs check"
          - alert: MeshPairSilent
            expr: sloth_mesh_peer_silent == 1
            for: 5m
            labels: {severity: critical}
            annotations: {summary: "{{ $labels.peer }} does not answer {{ $labels.node }} in the mesh", next: "sloth mesh status"}
          - alert: MeshNotApplied
            expr: sloth_mesh_applied == 0
            for: 15m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }}: the mesh differs from its files, so no pair is tested", next: "sloth up"}
          - alert: NodeReportMissing
            expr: |
              up{job="node"} == 1 unless on (node) time() - sloth_check_timestamp_seconds{job="node"} < 300
            for: 10m
            labels: {severity: warning}
            annotations: {summary: "{{ $labels.node }} does not report its mesh, certificates and backups", next: "sloth up"}
  monitoring.yaml: |
    groups:
      - name: monitoring
        rules:
          - alert: MetricsMissing
            expr: up{job!="apiserver"} == 0
            for: 10m
            labels: {severity: warning}
            annotations: {summary: "no metrics of {{ $labels.job }} at {{ $labels.instance }}", next: "sloth health"}
          - alert: AlertsNotDelivered
            expr: rate(alertmanager_notifications_failed_total[5m]) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Alertmanager cannot send alerts by {{ $labels.integration }}"
              next: "sloth kube logs -n monitoring {{ $labels.pod }}"
          - alert: PrometheusRuleFails
            expr: increase(prometheus_rule_evaluation_failures_total[15m]) > 0
            labels: {severity: warning}
            annotations: {summary: "Prometheus cannot evaluate {{ $labels.rule_group }}", next: "sloth kube logs -n monitoring {{ $labels.pod }}"}
