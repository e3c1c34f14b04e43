apiVersion: v1
kind: ConfigMap
metadata:
  name: release
  labels: {app: first, app: last}
data:
  release: "{{ .Release.Name }} {{ .Release.Namespace }} {{ .Release.Service }}"
  history: "{{ .Release.Revision }} {{ .Release.IsInstall }} {{ .Release.IsUpgrade }}"
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate-{{ .Release.Revision }}}
spec:
  template:
    spec: {restartPolicy: Never, containers: [{name: migrate, image: "shop:{{ .Values.stage }}"}]}
---
apiVersion: v1
kind: Secret
metadata:
  name: always
  annotations: {helm.sh/resource-policy: keep}
{{- if eq .Values.stage "one" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: kept
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Secret, metadata: {name: dropped}}
{{- end }}
