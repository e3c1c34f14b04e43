proves: the collector received a log record and exported it
servers: {web: {}}
probes:
  - in: web
    run: >-
      timeout 5 wget -qO- --header 'Content-Type: application/json'
      --post-data '{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": "$text"}}]}]}]}'
      http://collector.opentelemetry:4318/v1/logs
  - {kube: logs -l app.kubernetes.io/name=opentelemetry-collector --since=1m, namespace: opentelemetry, expect: log records}
