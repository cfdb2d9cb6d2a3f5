{{- if (.Values.networkPolicy).enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "dlm.name" . }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "dlm.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: dlm}]
      from:
        # The other members, and the Jobs.
        - podSelector:
            matchLabels: {{- include "dlm.instance" . | nindent 14 }}
        {{- .Values.networkPolicy.clients | default (list (dict "podSelector" dict)) | toYaml | nindent 8 }}
    {{- /* A rule with an empty `from` would admit everybody. */}}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: admin}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
