{{- if and .Values.podDisruptionBudget.enabled (ge (int .Values.replicas) 3) -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "dlm.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "dlm.selector" . | nindent 6 }}
{{- end }}
