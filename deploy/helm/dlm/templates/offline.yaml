{{- with .Values.offline }}
{{- $name := include "dlm.name" $ }}
{{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) }}
{{- fail (printf "offline is %q, but must name a pod such as %s-0" . $name) }}
{{- end -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ . }}-offline
  {{- include "dlm.namespace" $ | nindent 2 }}
  {{- include "dlm.podMetadata" (list $ "offline") | nindent 2 }}
spec:
  {{- include "dlm.pod" (list $ "offline") | nindent 2 }}
  containers:
    - name: dlm
      {{- include "dlm.container" $ | nindent 6 }}
      # The image has no `sleep`. A server that finds nothing to join waits, and never serves.
      command: [/bin/server]
      args: [--data=/idle/dlm, --listen=127.0.0.1:50051, --join=127.0.0.1:1, --log-level=error]
      resources: {{- toYaml $.Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: idle, mountPath: /idle}
        {{- if include "dlm.backupClaim" $ }}
        - {name: backups, mountPath: /backups, readOnly: true}
        {{- end }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: "data-{{ . }}"}}
    - {name: idle, emptyDir: {}}
    {{- with include "dlm.backupClaim" $ }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
    {{- end }}
{{- end }}
