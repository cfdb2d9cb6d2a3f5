{{/* The name of the StatefulSet and the client Service. Job and pod names add up to 20 characters. */}}
{{- define "dlm.name" -}}
{{- $name := ternary .Release.Name (printf "%s-dlm" .Release.Name) (contains "dlm" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,42}$" $name) -}}
{{- fail (printf "the release name gives the Service the name %q, which must start with a letter and have at most 43 letters, digits and dashes" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The headless Service's DNS name, which stands for all pods. Each pod has a name below it. */}}
{{- define "dlm.peers" -}}
{{ include "dlm.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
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

{{/* What all pods have in common. */}}
{{- define "dlm.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* What all containers have in common. */}}
{{- define "dlm.container" -}}
{{- with .Values.image -}}
image: {{ ternary (printf "%s:%s" .repository .tag) (printf "%s@%s" .repository .digest) (empty .digest) | quote }}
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

{{/* The pod template of a Job that runs /bin/dlm: (list $ COMPONENT RESTART-POLICY ARGS). */}}
{{- define "dlm.jobPod" -}}
{{- $ := index . 0 -}}
metadata:
  labels:
    {{- include "dlm.instance" $ | nindent 4 }}
    app.kubernetes.io/component: {{ index . 1 }}
spec:
  {{- include "dlm.pod" $ | nindent 2 }}
  restartPolicy: {{ index . 2 }}
  containers:
    - name: dlm
      {{- include "dlm.container" $ | nindent 6 }}
      command: [/bin/dlm]
      args: {{ index . 3 | toJson }}
      env: {{- include "dlm.clientEnv" $ | nindent 8 }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
  {{- with $.Values.tls.adminSecret }}
      volumeMounts: [{name: admin, mountPath: /etc/dlm/admin, readOnly: true}]
  volumes: {{- include "dlm.certificateVolume" (list "admin" .) | nindent 4 }}
  {{- end }}
{{- end -}}
