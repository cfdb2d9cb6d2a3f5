{{- /*
The hooks that remove members before Helm deletes their pods. If one fails, Helm changes nothing.

Only an upgrade that scales down has the hook, so that other upgrades need no quorum. A rollback runs
the hook that was rendered with its target, when nobody knew the later size. So it always runs, and
does nothing without a quorum, which the rollback may be about to restore.
*/}}
{{- $name := include "dlm.name" . }}
{{- $current := include "dlm.current" . | fromJson | dig "spec" "replicas" 0 }}
{{- $withoutCluster := include "dlm.withoutCluster" . }}
{{- $hooks := dict }}
{{- /* `helm template --is-upgrade` cannot know the current size. */}}
{{- if or (and .Release.IsUpgrade $withoutCluster) (gt (int $current) (int .Values.replicas)) }}
{{- $_ := set $hooks "shrink" "pre-upgrade" }}
{{- end }}
{{- if not $withoutCluster }}
{{- $_ := set $hooks "rollback" "pre-rollback" }}
{{- end }}
{{- $args := list "members" "keep" "--wait=20s" "--connect-timeout=5s" }}
{{- range until (int .Values.replicas) }}
{{- $args = append $args (printf "%s-%d" $name .) }}
{{- end }}
{{- range $job, $hook := $hooks }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $job }}
  {{- include "dlm.namespace" $ | nindent 2 }}
  labels: {{- include "dlm.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # It must not outlive Helm's default timeout, and remove members when nobody expects it any more.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template: {{- include "dlm.jobPod" (list $ $job "Never" $args) | nindent 4 }}
{{- end }}
