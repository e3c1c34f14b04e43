# Every alert says in `summary` what happened and in `next` the command that tells more.
apiVersion: v1
kind: ConfigMap
metadata:
  name: prometheus-rules
  namespace: monitoring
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
  # A timer of sloth on each node writes these metrics. The same rules fit `sloth metrics serve`, whose metrics name a cluster.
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
