{{/* The server's flags for workload tokens. Empty if the values name no issuer. */}}
{{- define "dlm.oidcArgs" -}}
{{- $oidc := .Values.oidc | default dict -}}
{{- if and (or $oidc.serviceAccountIssuer $oidc.serviceAccountAudiences) (not $oidc.serviceAccounts) -}}
{{- fail "oidc.serviceAccountIssuer and oidc.serviceAccountAudiences need oidc.serviceAccounts: true" -}}
{{- end -}}
{{- if or $oidc.serviceAccounts $oidc.issuers -}}
{{- if not .Values.tls.serverSecret -}}
{{- fail "oidc needs TLS, because tokens must not travel in plain text: set tls.serverSecret and tls.adminSecret" -}}
{{- end -}}
{{- $sharesAudience := and $oidc.serviceAccounts (not $oidc.serviceAccountAudiences) -}}
{{- range $oidc.issuers -}}
{{- if not (or .audiences $oidc.audience) -}}
{{- fail (printf "the issuer %s needs oidc.audience or audiences of its own, because the default, %s.%s.svc, is unique only within this Kubernetes. Prefer its own, because oidc.audience also applies to pods" .name (include "dlm.name" $) $.Release.Namespace) -}}
{{- end -}}
{{- $sharesAudience = or $sharesAudience (not .audiences) -}}
{{- end -}}
{{- if $sharesAudience }}
{{- $audience := $oidc.audience | default (printf "%s.$(OWN_NAMESPACE).svc" (include "dlm.name" .)) }}
- {{ print "--oidc-audience=" $audience | quote }}
{{- else if $oidc.audience }}
{{- fail "oidc.audience applies to no issuer, because each has its own audiences: add it to those, or remove it" }}
{{- end }}
{{- $names := list }}
{{- if $oidc.serviceAccounts }}
{{- $names = list "k8s" }}
{{- if $oidc.serviceAccountIssuer }}
- {{ print "--oidc-issuer=k8s=" $oidc.serviceAccountIssuer | quote }}
{{- else }}
- --oidc-issuer=k8s=https://kubernetes.default.svc
- --oidc-ca=k8s=/etc/dlm/oidc/k8s.crt
- --oidc-token-file=k8s=/etc/dlm/oidc/k8s.token
{{- end }}
{{- range $oidc.serviceAccountAudiences }}
- {{ print "--oidc-issuer-audience=k8s=" . | quote }}
{{- end }}
{{- end }}
{{- range $issuer := $oidc.issuers }}
{{- if has .name $names }}
{{- fail (printf "two issuers have the name %s (oidc.serviceAccounts uses k8s)" .name) }}
{{- end }}
{{- $names = append $names .name }}
- {{ printf "--oidc-issuer=%s=%s" .name .url | quote }}
{{- if .caConfigMap }}
- --oidc-ca={{ .name }}=/etc/dlm/oidc/{{ .name }}.crt
{{- end }}
{{- if .tokenSecret }}
- --oidc-token-file={{ .name }}=/etc/dlm/oidc/{{ .name }}.token
{{- end }}
{{- range .audiences }}
- {{ printf "--oidc-issuer-audience=%s=%s" $issuer.name . | quote }}
{{- end }}
{{- end }}
{{- end -}}
{{- end -}}

{{/*
The sources of the projected volume on /etc/dlm/oidc. Empty if no issuer needs a file. The token needs
no Role: Kubernetes lets every service account read the discovery document and the keys.
*/}}
{{- define "dlm.oidcFiles" -}}
{{- if and (.Values.oidc).serviceAccounts (not (.Values.oidc).serviceAccountIssuer) }}
- serviceAccountToken: {path: k8s.token, expirationSeconds: 3600}
- configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: k8s.crt}]}
{{- end }}
{{- range (.Values.oidc).issuers }}
{{- if .caConfigMap }}
- configMap: {name: {{ quote .caConfigMap }}, items: [{key: ca.crt, path: {{ .name }}.crt}]}
{{- end }}
{{- if .tokenSecret }}
- secret: {name: {{ quote .tokenSecret }}, items: [{key: token, path: {{ .name }}.token}]}
{{- end }}
{{- end }}
{{- end -}}
