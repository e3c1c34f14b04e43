{{- $old := lookup "v1" "Secret" .Release.Namespace "db" }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data:
  kept: {{ if $old }}{{ $old.data.kept }}{{ else }}{{ randAlphaNum 24 | b64enc }}{{ end }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: seen}
data:
  existed: "{{ not (empty $old) }}"
  other: {{ (lookup "v1" "Namespace" "" "kube-system").metadata.name }}
  listed: "{{ len (lookup "v1" "Service" "default" "").items }}"
