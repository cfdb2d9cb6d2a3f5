{{/*
`helm upgrade --reuse-values` does not add the defaults of a newer chart. It also passes that gap on
to the next upgrade, so a value that was added after a release's installation may be missing for good.
*/}}

{{/* The name of the StatefulSet and the client Service. Job and pod names add up to 20 characters. */}}
{{- define "dlm.name" -}}
{{- $name := ternary .Release.Name (printf "%s-dlm" .Release.Name) (contains "dlm" .Release.Name) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,42}$" $name) -}}
{{- fail (printf "the release name or fullnameOverride gives the Service the name %q, which must start with a letter and have at most 43 letters, digits and dashes" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* Not empty if lookup finds nothing, as in `helm template`. The second one is for --create-namespace. */}}
{{- define "dlm.withoutCluster" -}}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") -}}
{{- if not (lookup "v1" "ConfigMap" "default" "kube-root-ca.crt") }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/*
Not empty if the chart has the hook for Argo CD. Argo CD renders without a cluster, but passes the
kinds that the cluster serves. Plain `helm template` knows only groups and versions, and its output
often goes to kubectl, which would run the hook too late.
*/}}
{{- define "dlm.hasSyncHook" -}}
{{- $setting := .Values.syncHook | default "auto" -}}
{{- $knowsKinds := regexMatch "/[A-Z]" (toJson .Capabilities.APIVersions) -}}
{{- $argo := and $knowsKinds .Release.IsInstall (include "dlm.withoutCluster" .) -}}
{{- $wanted := or (eq $setting "always") (and (eq $setting "auto") $argo) -}}
{{- if and $wanted (not .Values.offline) }}true{{ end -}}
{{- end -}}

{{/*
The namespace of an object. Helm itself needs none. If it stored one, `helm uninstall` in a copy of
the namespace would delete the original's objects.
*/}}
{{- define "dlm.namespace" -}}
{{- if include "dlm.withoutCluster" . -}}
namespace: {{ .Release.Namespace | quote }}
{{- end -}}
{{- end -}}

{{/* The ConfigMap whose existence records that a cluster has been created. It is no part of the release. */}}
{{- define "dlm.record" -}}
{{ include "dlm.name" . }}-created
{{- end -}}

{{/*
The headless Service's DNS name, which stands for all pods. Each pod has a name below it. The kubelet
fills in the namespace, so a copy of the pod in another namespace does not reach the original.
*/}}
{{- define "dlm.peers" -}}
{{ include "dlm.name" . }}-peers.$(OWN_NAMESPACE).svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The StatefulSet as it is before this revision, in JSON. It is empty if there is none. */}}
{{- define "dlm.current" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "dlm.name" .) | toJson }}
{{- end -}}

{{/*
Not empty if the chart may create a cluster. A render without a cluster is applied again after the loss
of its namespace, and so of the record.
*/}}
{{- define "dlm.bootstraps" -}}
{{- if and .Values.bootstrap.enabled (not (include "dlm.withoutCluster" .)) }}true{{ end -}}
{{- end -}}

{{/* Not empty if the values ask for metrics beyond the servers' own pods. */}}
{{- define "dlm.exposesMetrics" -}}
{{- $admitsScrapers := and (.Values.networkPolicy).enabled (.Values.networkPolicy).monitoring -}}
{{- if or .Values.monitoring.exposeMetrics .Values.monitoring.podMonitor.enabled $admitsScrapers }}true{{ end -}}
{{- end -}}

{{- define "dlm.createsAccount" -}}
{{- if ne (toString (.Values.rbac).create) "false" }}true{{ end -}}
{{- end -}}

{{- define "dlm.instance" -}}
app.kubernetes.io/name: dlm
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Selects the servers, and not the pods of the Jobs. */}}
{{- define "dlm.selector" -}}
{{ include "dlm.instance" . }}
app.kubernetes.io/component: server
{{- end -}}

{{- define "dlm.labels" -}}
{{ include "dlm.instance" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The metadata of a pod: (list $ COMPONENT). */}}
{{- define "dlm.podMetadata" -}}
{{- $ := index . 0 -}}
{{- $own := set (include "dlm.instance" $ | fromYaml) "app.kubernetes.io/component" (index . 1) -}}
labels: {{- merge $own $.Values.podLabels | toYaml | nindent 2 }}
{{- with $.Values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/*
What all pods have in common: (list $ COMPONENT). Only the bootstrap Job mounts the default token.
An empty setting is rendered as null: otherwise Helm 3 would keep what a failed upgrade has put there.
*/}}
{{- define "dlm.pod" -}}
{{- $ := index . 0 -}}
{{- $bootstraps := eq (index . 1) "bootstrap" -}}
{{- $account := ($.Values.serviceAccount).name | default "default" -}}
{{- if and $bootstraps (include "dlm.createsAccount" $) -}}
{{- $account = printf "%s-bootstrap" (include "dlm.name" $) -}}
{{- end -}}
{{- $context := $.Values.podSecurityContext -}}
{{- if $.Values.platformAssignsIDs -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
serviceAccountName: {{ quote $account }}
automountServiceAccountToken: {{ $bootstraps }}
enableServiceLinks: false
securityContext: {{- toYaml $context | nindent 2 }}
{{- $own := eq (index . 1) "backup" | ternary $.Values.backup dict }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- $source := index $own $key | kindIs "invalid" | ternary $.Values $own }}
{{ $key }}: {{ get $source $key | default nil | toJson }}
{{- end }}
{{- end -}}

{{/* What all containers have in common. */}}
{{- define "dlm.container" -}}
{{- with .Values.image -}}
image: {{ ternary (printf "%s:%s" .repository (.tag | default $.Chart.AppVersion)) (printf "%s@%s" .repository .digest) (empty .digest) | quote }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The environment of /bin/dlm. With TLS it needs the volume "admin" on /etc/dlm/admin. */}}
{{- define "dlm.clientEnv" -}}
- {name: OWN_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: DLM_SERVER, value: "{{ include "dlm.peers" . }}:50051"}
{{- if .Values.tls.adminSecret }}
- {name: DLM_CA, value: /etc/dlm/admin/ca.crt}
- {name: DLM_CERT, value: /etc/dlm/admin/tls.crt}
- {name: DLM_KEY, value: /etc/dlm/admin/tls.key}
{{- end }}
{{- end -}}

{{/* A volume with a certificate: (list VOLUME SECRET). A missing key keeps the pod from starting. */}}
{{- define "dlm.certificateVolume" -}}
- name: {{ index . 0 }}
  secret:
    secretName: {{ index . 1 | quote }}
    defaultMode: 288 # 0440
    items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
{{- end -}}

{{/* The claim that has the scheduled backups. Empty if they are off. */}}
{{- define "dlm.backupClaim" -}}
{{- if (.Values.backup).enabled -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "dlm.name" .)) }}
{{- end -}}
{{- end -}}

{{/* The pod template of a Job that runs /bin/dlm: (list $ COMPONENT RESTART-POLICY ARGS). */}}
{{- define "dlm.jobPod" -}}
{{- $ := index . 0 -}}
{{- $beforeInstall := eq (index . 1) "sync" -}}
{{- $backsUp := eq (index . 1) "backup" -}}
{{- $adminMount := "{name: admin, mountPath: /etc/dlm/admin, readOnly: true}" -}}
metadata: {{- include "dlm.podMetadata" (list $ (index . 1)) | nindent 2 }}
spec:
  {{- include "dlm.pod" (list $ (index . 1)) | nindent 2 }}
  {{- if $backsUp }}
  affinity: {{ $.Values.backup.affinity | default nil | toJson }}
  topologySpreadConstraints: {{ $.Values.backup.topologySpreadConstraints | default nil | toJson }}
  {{- end }}
  restartPolicy: {{ index . 2 }}
  containers:
    - name: dlm
      {{- include "dlm.container" $ | nindent 6 }}
      command: [/bin/dlm]
      args: {{ index . 3 | toJson }}
      env: {{- include "dlm.clientEnv" $ | nindent 8 }}
        {{- if eq (index . 1) "rollback" }}
        - {name: DLM_CHART_SKIP_WITHOUT_QUORUM, value: "true"}
        {{- end }}
  {{- if $backsUp }}
      resources: {{- $.Values.backup.resources | default $.Values.resources | toYaml | nindent 8 }}
      volumeMounts:
        - {name: backups, mountPath: /backups}
        {{- if $.Values.tls.adminSecret }}
        - {{ $adminMount }}
        {{- end }}
  volumes:
    - {name: backups, persistentVolumeClaim: {claimName: {{ include "dlm.backupClaim" $ | quote }}}}
    {{- with $.Values.tls.adminSecret }}
    {{- include "dlm.certificateVolume" (list "admin" .) | nindent 4 }}
    {{- end }}
  {{- else }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
  {{- with $.Values.tls.adminSecret }}
      volumeMounts: [{{ $adminMount }}]
  volumes: {{- include "dlm.certificateVolume" (list "admin" .) | nindent 4 }}
  {{- if $beforeInstall }}
        # The first sync may be what creates the Secret.
        optional: true
  {{- end }}
  {{- end }}
  {{- end }}
{{- end -}}
