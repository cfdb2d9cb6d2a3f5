{{- if and (include "dlm.bootstraps" .) (include "dlm.createsAccount" .) }}
{{- $name := printf "%s-bootstrap" (include "dlm.name" .) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "dlm.name" . }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
rules:
  # The bootstrap Job reads and writes the record, and cannot delete it.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ include "dlm.record" . }}]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "dlm.name" . }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "dlm.name" . | quote }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}}]
{{- end }}
