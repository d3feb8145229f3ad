{{/* Names that several objects share. Selectors, and the names of sets and claims, can never change in a running cluster. */}}

{{/* The labels of every object. */}}
{{- define "weir.labels" -}}
{app.kubernetes.io/part-of: {{ quote .Release.Name }}}
{{- end }}

{{/* The security protocol of all listeners, which is also the name of the one for clients and brokers. */}}
{{- define "weir.protocol" -}}
{{ if .Values.users.secretName }}SASL_{{ end }}{{ if include "weir.tlsSecret" . }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The Secret with the certificate; empty without TLS. */}}
{{- define "weir.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ .Release.Name }}-tls{{ else }}{{ .Values.tls.secretName }}{{ end }}
{{- end }}

{{/* The variable that sets a key. */}}
{{- define "weir.variable" -}}
WEIR_{{ . | replace "_" "__" | replace "." "_" | replace "-" "___" | upper }}
{{- end }}
