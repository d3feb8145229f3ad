{{/* Names that several objects share. Selectors, and the names of sets and claims, can never change in a running cluster. */}}

{{/* The name with which those of all objects begin. */}}
{{- define "weir.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Tells the clusters of a namespace apart, whatever their names. A release can have this chart twice, under two aliases. */}}
{{- define "weir.owner" -}}
{{ .Release.Name }}/{{ .Chart.Name }}
{{- end }}

{{/* The labels of every object. */}}
{{- define "weir.labels" -}}
{app.kubernetes.io/part-of: {{ include "weir.name" . | quote }}}
{{- end }}

{{/* The security protocol of all listeners, which is also the name of the one for clients and brokers. */}}
{{- define "weir.protocol" -}}
{{ if .Values.users.secretName }}SASL_{{ end }}{{ if include "weir.tlsSecret" . }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The Secret with the certificate; empty without TLS. */}}
{{- define "weir.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ include "weir.name" . }}-tls{{ else }}{{ .Values.tls.secretName }}{{ end }}
{{- end }}

{{/* Empty if the web listener is off. After `helm upgrade --reuse-values`, the values of an earlier chart have no `web`. */}}
{{- define "weir.hasWeb" -}}
{{ if dig "enabled" true (.Values.web | default dict) }}true{{ end }}
{{- end }}

{{/* The kind of restore with which the nodes start; empty for none. */}}
{{- define "weir.restoreKind" -}}
{{ if .Values.restore }}{{ if (.Values.restoreOptions).readOnly }}read-only{{ else }}read-write{{ end }}{{ end }}
{{- end }}

{{/* The variable that sets a key. */}}
{{- define "weir.variable" -}}
WEIR_{{ . | replace "_" "__" | replace "." "_" | replace "-" "___" | upper }}
{{- end }}
