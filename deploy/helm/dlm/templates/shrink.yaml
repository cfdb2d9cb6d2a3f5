{{- /*
The hook that removes members before their pods are deleted. If it fails, Helm changes nothing.

An upgrade runs it only if it scales down, so that other upgrades need no quorum. A rollback uses
the hooks that were rendered with its target, when nobody knew the later size, so it always runs.
*/}}
{{- $name := include "dlm.name" . }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- $args := list "members" "keep" "--wait=2m" }}
{{- range until (int .Values.replicas) }}
{{- $args = append $args (printf "%s-%d" $name .) }}
{{- end -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if gt (int $current) (int .Values.replicas) }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # It must not outlive Helm's default timeout, and remove members when nobody expects it any more.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template: {{- include "dlm.jobPod" (list . "shrink" "Never" $args) | nindent 4 }}
