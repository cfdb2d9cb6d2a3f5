{{- if ne (toString (.Values.rbac).create) "false" }}
{{- $name := include "dlm.name" . -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
rules:
  # The bootstrap Job reads and writes the record. No pod can delete it.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ include "dlm.record" . }}]
    verbs: [get, create, patch]
  # A pod that is being deleted finds out whether that is a scale-down.
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ quote $name }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "dlm.serviceAccount" . }}}
{{- end }}
