{{- if (.Values.backup).enabled }}
{{- /* The defaults repeat those of values.yaml, which --reuse-values does not add. */}}
{{- $backup := .Values.backup }}
{{- $claim := include "dlm.backupClaim" . }}
{{- $size := $backup.size | default "8Gi" }}
{{- $args := list "backup" "/backups" (print "--keep=" ($backup.keep | default 24 | int)) "--connect-timeout=1m" }}
{{- /* The field suspend belongs to the operator. If the chart set it, Helm 3 would end a pause, and Helm 4 would fail. */}}
{{- if not .Values.offline }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "dlm.name" . }}-backup
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | default "17 * * * *" | quote }}
  timeZone: {{ $backup.timeZone | default "Etc/UTC" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "dlm.labels" . | nindent 8 }}
    spec:
      backoffLimit: 3
      # A pod that cannot start would otherwise block all later backups.
      activeDeadlineSeconds: {{ $backup.timeoutSeconds | default 10800 | int }}
      template: {{- include "dlm.jobPod" (list . "backup" "Never" $args) | nindent 8 }}
{{- end }}

{{- if $backup.existingClaim }}
{{- if $backup.storageClass }}
{{- fail "backup.storageClass does not apply to backup.existingClaim: remove one of them" }}
{{- end }}
{{- else }}
{{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim }}
{{- /* Helm leaves the existing claim alone, so other values would have no effect. */}}
{{- $actual := .spec.resources.requests.storage }}
{{- if not (has $size (list $actual (dig "metadata" "annotations" "dlm/initial-size" "" .))) }}
{{- fail (printf "backup.size is %s, but the claim %s has %s. Set that size, or first enlarge the claim with 'kubectl -n %s edit pvc %s'" $size $claim $actual $.Release.Namespace $claim) }}
{{- end }}
{{- $class := .spec.storageClassName | default "" }}
{{- if and $backup.storageClass (ne $backup.storageClass $class) }}
{{- fail (printf "backup.storageClass is %q, but the claim %s has %q, which cannot change. Name another claim in backup.existingClaim" $backup.storageClass $claim $class) }}
{{- end }}
{{- else }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  {{- include "dlm.namespace" . | nindent 2 }}
  # It lacks the release's labels, by which people delete the servers' claims.
  annotations:
    dlm/initial-size: {{ $size }}
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    {{- if not (include "dlm.withoutCluster" .) }}
    # A hook, because --wait would wait for a claim that most storage classes bind only at the first
    # backup. The policy replaces the default one, which deletes an existing object.
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: hook-failed
    {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $size }}
{{- end }}
{{- end }}
{{- end }}
