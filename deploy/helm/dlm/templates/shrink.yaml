{{- /*
The hooks that remove members before Helm or Argo CD deletes their pods. If one fails, nothing changes.

Only an upgrade that scales down has the hook, so that other upgrades need no quorum. A rollback runs
the hook that was rendered with its target, when nobody knew the later size. So it always runs, and
does nothing without a quorum, which the rollback may be about to restore. Argo CD does not know the
current size either, so its hook runs before every sync, even the first.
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
{{- if include "dlm.hasSyncHook" . }}
{{- /* The annotation keeps Helm from taking the Job for a part of the release. Argo CD prefers its own. */}}
{{- $_ := set $hooks "sync" "pre-upgrade" }}
{{- end }}
{{- range $job, $hook := $hooks }}
{{- $syncs := eq $job "sync" }}
{{- $args := list "members" "keep" "--wait=20s" "--connect-timeout=5s" }}
{{- if $syncs }}
{{- /* A sync goes on if the cluster does not answer, so an election must not look like that. */}}
{{- $args = list "chart" "sync" "--wait=20s" "--connect-timeout=15s" }}
{{- end }}
{{- range until (int $.Values.replicas) }}
{{- $args = append $args (printf "%s-%d" $name .) }}
{{- end }}
{{- $template := include "dlm.jobPod" (list $ $job "Never" $args) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A tool that knows no hooks applies this Job again, and a Job's template is immutable. */}}
  name: {{ $name }}-{{ $job }}{{ if $syncs }}-{{ sha256sum $template | trunc 8 }}{{ end }}
  {{- include "dlm.namespace" $ | nindent 2 }}
  labels: {{- include "dlm.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    {{- if $syncs }}
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    {{- end }}
spec:
  backoffLimit: 0
  # It must not outlive Helm's default timeout, and remove members when nobody expects it any more.
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template: {{- $template | nindent 4 }}
{{- end }}
