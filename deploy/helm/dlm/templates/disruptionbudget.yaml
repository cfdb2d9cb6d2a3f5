{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "dlm.name" . }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  # One or two replicas cannot fail over, so a budget could only block every drain. The object stays,
  # or Helm could not roll back a scale-down that failed.
  {{- $failsOver := ge (int .Values.replicas) 3 }}
  maxUnavailable: {{ ternary 1 "100%" $failsOver }}
  unhealthyPodEvictionPolicy: {{ ternary "IfHealthyBudget" "AlwaysAllow" $failsOver }}
  selector:
    matchLabels: {{- include "dlm.selector" . | nindent 6 }}
{{- end }}
