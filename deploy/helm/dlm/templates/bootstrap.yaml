{{- /*
The Job that creates the cluster. It is not a hook, because `helm install --wait` runs post-install
hooks only after the pods are ready, which they are not without it.

The finished Job is the record, outside the volumes, that the cluster exists. Later revisions repeat
it unchanged, so that no upgrade deletes it and no rollback creates it again.

  the Job      an upgrade renders
  succeeded    the same Job
  unfinished   a new Job with the new values, since the old ones may be why it is stuck
  missing      nothing

Without lookup every render is revision 1. Applying it again leaves the Job alone, or fails because
a Job's template is immutable. Neither runs it again.
*/}}
{{- $prefix := printf "%s-bootstrap-" (include "dlm.name" .) }}
{{- $name := "" }}
{{- $template := "" }}
{{- $needed := .Release.IsInstall }}
{{- if .Release.IsUpgrade }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- if regexMatch (printf "^%s[0-9]+$" $prefix) .metadata.name }}
{{- if dig "status" "succeeded" 0 . }}
{{- $name = .metadata.name }}
{{- $template = index .metadata.annotations "dlm/template" }}
{{- else }}
{{- $needed = true }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (not $name) $needed .Values.bootstrap.enabled }}
{{- $name = print $prefix .Release.Revision }}
{{- $args := list "members" "bootstrap" (print "--expect=" .Values.replicas) "--wait=1h" }}
{{- $template = include "dlm.jobPod" (list . "bootstrap" "OnFailure" $args) | fromYaml | toJson }}
{{- end }}
{{- if $name -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    # The template as rendered: the API server adds fields to the real one that cannot be applied.
    dlm/template: {{ quote $template }}
spec:
  backoffLimit: 1000000
  template: {{- fromJson $template | toYaml | nindent 4 }}
{{- end }}
