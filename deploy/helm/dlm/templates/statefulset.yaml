{{- $name := include "dlm.name" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $webNames := concat (list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) (include "dlm.peers" .)) .Values.webNames }}
{{- if ne (empty .Values.tls.serverSecret) (empty .Values.tls.adminSecret) }}
{{- fail "set both tls.serverSecret and tls.adminSecret: with TLS, the chart's Jobs need a client certificate" }}
{{- end }}
{{- range .Values.extraArgs }}
{{- if regexMatch "^--(name|advertise|join|rejoin|linger|listen|admin|data|peer-secret|tls-[a-z-]+)(=|$)" . }}
{{- fail (printf "extraArgs has %s, but the chart sets that flag itself" .) }}
{{- end }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  replicas: {{ if .Values.offline }}0{{ else }}{{ .Values.replicas }}{{ end }}
  serviceName: {{ $name }}-peers
  # No member is ready before a quorum runs, so none can wait for another.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "dlm.selector" . | nindent 6 }}
  # Nothing in the template may depend on the number of replicas, or scaling would restart all pods.
  template:
    metadata:
      labels: {{- merge (include "dlm.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "dlm.pod" . | nindent 6 }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        {{- $members := dict "matchLabels" (include "dlm.selector" . | fromYaml) | toJson }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{ $members }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector: {{ $members }}
            {{- end }}
        {{- end }}
      containers:
        - name: server
          {{- include "dlm.container" . | nindent 10 }}
          command: [/bin/server]
          args:
            - --name=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "dlm.peers" . }}:50051
            # With --join, a server with an empty volume never creates a cluster.
            - --join={{ include "dlm.peers" . }}:50051
            # A removed member stays out for as long as its pod lives. The next pod rejoins.
            - --rejoin
            - --linger
            - --listen=0.0.0.0:50051
            - --admin=0.0.0.0:50052
            # Not the volume's root, which belongs to root and may contain lost+found.
            - --data=/data/dlm
            - --peer-secret=/etc/dlm/peer/secret
            - --web-name={{ join "," $webNames }}
            - --log-level={{ .Values.logLevel }}
            - --log-format={{ .Values.logFormat }}
            {{- if .Values.tls.serverSecret }}
            - --tls-cert=/etc/dlm/tls/tls.crt
            - --tls-key=/etc/dlm/tls/tls.key
            - --tls-client-ca=/etc/dlm/tls/ca.crt
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "dlm.clientEnv" . | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: dlm, containerPort: 50051}
            - {name: admin, containerPort: 50052}
          # /healthz also answers during a long recovery and without a quorum, so there is no startup probe.
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          # No subPath: Kubernetes would not update a renewed certificate.
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: peer, mountPath: /etc/dlm/peer, readOnly: true}
            {{- if .Values.tls.serverSecret }}
            - {name: tls, mountPath: /etc/dlm/tls, readOnly: true}
            - {name: admin, mountPath: /etc/dlm/admin, readOnly: true}
            {{- end }}
      volumes:
        - name: peer
          secret:
            secretName: {{ .Values.peerSecret.existingSecret | default (printf "%s-peer" $name) | quote }}
            defaultMode: 288 # 0440
            items: [{key: {{ ternary "secret" .Values.peerSecret.key (empty .Values.peerSecret.existingSecret) | quote }}, path: secret}]
        {{- if .Values.tls.serverSecret }}
        {{- include "dlm.certificateVolume" (list "tls" .Values.tls.serverSecret) | nindent 8 }}
        {{- include "dlm.certificateVolume" (list "admin" .Values.tls.adminSecret) | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
