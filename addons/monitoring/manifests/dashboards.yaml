# Grafana's format, for the data source that is Grafana's default. Its sidecars find dashboards by this label.
apiVersion: v1
kind: ConfigMap
metadata:
  name: dashboards
  namespace: monitoring
  labels: {grafana_dashboard: "1"}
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
