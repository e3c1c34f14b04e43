{{- define "job" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ index . 0 }}
  annotations:
    helm.sh/hook: {{ index . 1 }}
    helm.sh/hook-weight: "{{ index . 2 }}"
    {{- with index . 3 }}
    helm.sh/hook-delete-policy: {{ . }}
    {{- end }}
spec:
  template:
    spec: {restartPolicy: Never, containers: [{name: hook, image: hook}]}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {name: member-{{ .Values.stage }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: while-hooks-run
  annotations: {helm.sh/hook: "pre-install, pre-upgrade", helm.sh/hook-weight: "2", helm.sh/hook-delete-policy: hook-succeeded}
---
apiVersion: v1
kind: Secret
metadata:
  name: certificate
  annotations: {helm.sh/hook: pre-install}
stringData: {stage: {{ .Values.stage }}}
{{ template "job" list "a-last" "pre-install,pre-upgrade" 10 "" }}
{{ template "job" list "z-first" "pre-install" -5 "hook-succeeded" }}
{{ template "job" list "c-second" "pre-upgrade" 3 "hook-failed" }}
{{ template "job" list "after" "post-install,post-upgrade" 0 "before-hook-creation,hook-succeeded" }}
{{ template "job" list "before-delete" "pre-delete" 0 "" }}
{{ template "job" list "after-delete" "post-delete" 0 "hook-succeeded" }}
{{ template "job" list "never" "test" 0 "" }}
