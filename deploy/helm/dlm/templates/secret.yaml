{{- if not .Values.peerSecret.existingSecret }}
{{- $name := printf "%s-peer" (include "dlm.name" .) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    # It outlives the release, as the volumes do.
    helm.sh/resource-policy: keep
# A render without lookup draws a new secret, which would lock out the next pod that restarts. The
# API server rejects that change.
immutable: true
data:
  secret: {{ lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
