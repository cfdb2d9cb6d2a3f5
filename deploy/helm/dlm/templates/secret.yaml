{{- $name := printf "%s-peer" (include "dlm.name" .) }}
{{- $live := lookup "v1" "Secret" .Release.Namespace $name }}
{{- /* Once generated it stays in the release, or Helm could not roll back to a revision that used it. */}}
{{- $generated := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) .Release.Name }}
{{- if or $generated (not .Values.peerSecret.existingSecret) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    # It outlives the release, as the volumes do.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
# A render without lookup draws a new secret, which would lock out the next pod that restarts. The
# API server rejects that change.
immutable: true
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $live | quote }}
{{- end }}
