{{- /*
The hook that removes members before an upgrade deletes their pods. If it fails, Helm changes nothing.

Only an upgrade that scales down has it, so that other upgrades need no quorum. A rollback has no
hook at all: one that failed would leave the release pending, and Helm would refuse every upgrade.
The servers' preStop covers that case.
*/}}
{{- $name := include "dlm.name" . }}
{{- $current := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- $args := list "members" "keep" "--wait=20s" }}
{{- range until (int .Values.replicas) }}
{{- $args = append $args (printf "%s-%d" $name .) }}
{{- end }}
{{- /* `helm template --is-upgrade` cannot know the current size. */}}
{{- $sizeUnknown := and .Release.IsUpgrade (include "dlm.withoutCluster" .) }}
{{- if or $sizeUnknown (gt (int $current) (int .Values.replicas)) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # It must not outlive Helm's default timeout, and remove members when nobody expects it any more.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template: {{- include "dlm.jobPod" (list . "shrink" "Never" $args) | nindent 4 }}
{{- end }}
