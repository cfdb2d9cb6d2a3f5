{{- /*
The Job that creates the cluster, and then the ConfigMap that records this. It does nothing if that
ConfigMap exists, so it may run any number of times. It is not a hook, because `helm install --wait`
runs post-install hooks only after the pods are ready, which they are not without it.
*/}}
{{- $name := include "dlm.name" . }}
{{- $record := include "dlm.record" . }}
{{- $recorded := lookup "v1" "ConfigMap" .Release.Namespace $record }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $predatesRecord := and $set (not (dig "metadata" "annotations" "dlm/record" "" $set)) }}
{{- $enabled := and .Values.bootstrap.enabled (not .Values.offline) }}
{{- $needed := and $enabled (not $recorded) (not $predatesRecord) }}

{{- /* Such an installation would wait for ever. */}}
{{- if and .Release.IsInstall $enabled $recorded }}
{{- $wayOut := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-maintenance") }}
{{- range until (int .Values.replicas) }}
{{- $wayOut = or $wayOut (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .)) }}
{{- end }}
{{- if not $wayOut }}
{{- fail (printf "a cluster was created here before, and its volumes are gone. Restore a backup as docs/kubernetes.md describes, or run 'kubectl delete configmap %s' to start over without data" $record) }}
{{- end }}
{{- end }}

{{- /*
Finished Jobs stay in the release, because Helm refuses to roll back to a revision with an object
that exists but that the last revision lacks.
*/}}
{{- $jobs := dict }}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
{{- $ours := regexMatch (printf "^%s-bootstrap-[0-9a-f]+$" $name) .metadata.name }}
{{- $template := dig "metadata" "annotations" "dlm/template" "" . }}
{{- if and $ours $template $.Release.IsUpgrade (dig "status" "succeeded" 0 .) }}
{{- $_ := set $jobs .metadata.name $template }}
{{- end }}
{{- end }}

{{- /* A Job's template is immutable, so other values give another name. */}}
{{- if $needed }}
{{- $args := list "chart" "bootstrap" $record (print "--expect=" .Values.replicas) "--wait=1h" }}
{{- $template := include "dlm.jobPod" (list . "bootstrap" "OnFailure" $args) | fromYaml }}
{{- $job := printf "%s-bootstrap-%s" $name (toJson $template | sha256sum | trunc 8) }}
{{- $_ := set $template.metadata.labels "dlm/job" $job }}
{{- $_ := set $jobs $job (toJson $template) }}
{{- end }}

{{- range $job, $template := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  {{- include "dlm.namespace" $ | nindent 2 }}
  labels: {{- include "dlm.labels" $ | nindent 4 }}
  annotations:
    # The template as rendered: the API server adds fields to the real one that cannot be applied.
    dlm/template: {{ quote $template }}
spec:
  backoffLimit: 1000000
  {{- if hasKey (fromJson $template).metadata.labels "dlm/job" }}
  # With a generated selector, replacing the Job would fail, as in Helm 3's `upgrade --force`.
  manualSelector: true
  selector:
    matchLabels: {dlm/job: {{ $job }}}
  {{- end }}
  template: {{- fromJson $template | toYaml | nindent 4 }}
{{- end }}

{{- if and $predatesRecord (not $recorded) }}
---
# The chart of version 0.3 kept no record. Helm never deletes this hook.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $record }}
  {{- include "dlm.namespace" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
data:
  purpose: While this ConfigMap exists, the dlm chart creates no other cluster.
{{- end }}

{{- if and $needed $set (not (dig "status" "readyReplicas" 0 $set)) }}
---
# The installation is stuck. A rolling update would wait for its first pod, which cannot become ready
# without the others. Helm deletes the StatefulSet to make room for this hook, deletes the hook, and
# then creates all pods anew on the same volumes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  annotations:
    dlm/record: {{ $record }}
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  replicas: 0
  serviceName: {{ $name }}-peers
  selector:
    matchLabels:
      {{- include "dlm.instance" . | nindent 6 }}
      app.kubernetes.io/component: placeholder
  template: {{- include "dlm.jobPod" (list . "placeholder" "Always" (list "version")) | nindent 4 }}
{{- end }}
