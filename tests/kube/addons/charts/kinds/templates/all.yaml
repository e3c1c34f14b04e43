apiVersion: v1
kind: ConfigMap
metadata: {name: capabilities}
data:
  version: {{ .Capabilities.KubeVersion.Version }}
  {{- range list "apps/v1" "apps/v1/Scale" "batch/v1beta1" "SIDE.test/v1/Widget" }}
  {{ replace "/" "_" . }}: "{{ $.Capabilities.APIVersions.Has . }}"
  {{- end }}
---
apiVersion: SIDE.test/v1
kind: Widget
metadata: {name: one}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: SIDE-kinds, namespace: {{ .Release.Namespace }}}
