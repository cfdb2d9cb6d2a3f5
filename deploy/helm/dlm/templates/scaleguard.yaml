{{- if .Values.scaleGuard.enabled }}
{{- $name := include "dlm.name" . }}
{{- $policy := printf "%s.%s.scale-guard" $name .Release.Namespace -}}
# A removed member is not ready. So a scale-down is safe if no more pods are ready than will remain.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $policy }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
  matchConditions:
    # Helm has just run its hook, and the readiness probes may lag behind it.
    - name: not-helm
      expression: "!request.options.?fieldManager.orValue('').startsWith('helm')"
  variables:
    - {name: wanted, expression: "object.spec.?replicas.orValue(0)"}
  validations:
    # Zero stops the cluster as a whole, which nobody mistakes for a smaller one. The request of
    # `kubectl scale` has no ready count, so it may not scale down at all.
    - expression: >-
        variables.wanted == 0 || variables.wanted >= oldObject.spec.?replicas.orValue(0) ||
        request.kind.kind == 'StatefulSet' && variables.wanted >= oldObject.status.?readyReplicas.orValue(0)
      message: >-
        the pods that this would delete may still be members of the cluster, which could lose its quorum.
        Use 'helm upgrade --set replicas=N', or run 'dlm members keep' with the pods that stay and then
        apply the manifest
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $policy }}
  labels: {{- include "dlm.labels" . | nindent 4 }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
