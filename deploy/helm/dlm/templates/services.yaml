apiVersion: v1
kind: Service
metadata:
  name: {{ include "dlm.name" . }}
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "dlm.selector" . | nindent 4 }}
  ports:
    # One port speaks gRPC, HTTP and a raw protocol, so a service mesh must treat it as plain TCP.
    - {name: tcp-dlm, port: {{ .Values.service.port }}, targetPort: dlm}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "dlm.name" . }}-peers
  {{- include "dlm.namespace" . | nindent 2 }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Members must find each other in order to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "dlm.selector" . | nindent 4 }}
  ports:
    - {name: tcp-dlm, port: 50051, targetPort: dlm}
