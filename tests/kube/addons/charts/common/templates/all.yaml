apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Chart.Name }}}
data: {region: {{ .Values.global.region }}}
