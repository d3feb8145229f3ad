{{/* Names that several objects share. Those of sets and claims can never change in a running cluster.
After `helm upgrade --reuse-values`, the values lack all that earlier charts did not have, so templates read those with a default. */}}

{{/* The name with which those of all objects begin. */}}
{{- define "weir.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{/* Tells the clusters of a namespace apart, whatever their names. A release can have this chart twice, under two aliases. */}}
{{- define "weir.owner" -}}
{{ .Release.Name }}/{{ .Chart.Name }}
{{- end }}

{{/* The components that have a StatefulSet, in the order of their restarts, with spaces between. */}}
{{- define "weir.components" -}}
{{ if (.Values.dedicatedControllers).enabled }}controller {{ end }}broker{{ if eq .Values.mode "serverless" }} added-broker{{ end }}
{{- end }}

{{/* The name of a component's set. Takes `root`, the chart's context, and `component`. */}}
{{- define "weir.setName" -}}
{{ include "weir.name" .root }}{{ get (dict "controller" "-controller" "added-broker" "-added") .component }}
{{- end }}

{{/* The component whose first pods are the voters of the quorum. */}}
{{- define "weir.voters" -}}
{{ if (.Values.dedicatedControllers).enabled }}controller{{ else }}broker{{ end }}
{{- end }}

{{/* The ids of dedicated controllers lie between those of the first brokers and those of added ones. */}}
{{- define "weir.firstVoterId" -}}
{{ if (.Values.dedicatedControllers).enabled }}1001{{ else }}1{{ end }}
{{- end }}

{{/* The service account of the nodes. */}}
{{- define "weir.account" -}}
{{ .Values.serviceAccount.name | default (include "weir.name" .) }}
{{- end }}

{{/* The security protocol of all listeners, which is also the name of the one for clients and brokers. */}}
{{- define "weir.protocol" -}}
{{ if .Values.users.secretName }}SASL_{{ end }}{{ if include "weir.tlsSecret" . }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* The listener of each of `clientZones`, as a list in YAML. */}}
{{- define "weir.zoneListeners" -}}
{{- range $index, $zone := .Values.clientZones }}
- {name: ZONE{{ add1 $index }}, port: {{ add 9101 $index }}, zone: {{ quote $zone }}}
{{- end }}
{{- end }}

{{/* The Secret with the certificate; empty without TLS. */}}
{{- define "weir.tlsSecret" -}}
{{ if .Values.tls.issuerRef }}{{ include "weir.name" . }}-tls{{ else }}{{ .Values.tls.secretName }}{{ end }}
{{- end }}

{{/* The Secret with the certificate for clients outside; empty if they get that of the nodes. */}}
{{- define "weir.externalTlsSecret" -}}
{{ with .Values.external.tls }}{{ if .issuerRef }}{{ include "weir.name" $ }}-external-tls{{ else }}{{ .secretName | default "" }}{{ end }}{{ end }}
{{- end }}

{{/* Empty if Kubernetes restarts the pods itself. An image that has run without a restarter may be too old to be one. */}}
{{- define "weir.hasRestarter" -}}
{{- $enabled := dig "enabled" "auto" (.Values.restarter | default dict) | toString }}
{{- if eq $enabled "auto" }}
{{- $enabled = "true" }}
{{- with (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "weir.name" .)).spec }}
{{- $keepsImage := eq (first .template.spec.containers).image (include "weir.image" $) }}
{{- if and $keepsImage (ne .updateStrategy.type "OnDelete") }}{{ $enabled = "false" }}{{ end }}
{{- end }}
{{- end }}
{{- if eq $enabled "true" }}true{{ end }}
{{- end }}

{{/* Empty if the web listener is off. */}}
{{- define "weir.hasWeb" -}}
{{ if dig "enabled" true (.Values.web | default dict) }}true{{ end }}
{{- end }}

{{/* Empty unless other pods reach the web listener. */}}
{{- define "weir.opensWeb" -}}
{{ if and (include "weir.hasWeb" .) (or .Values.users.secretName (.Values.web).allowUnsecured) }}true{{ end }}
{{- end }}

{{/* The kind of restore with which the nodes start; empty for none. */}}
{{- define "weir.restoreKind" -}}
{{ if .Values.restore }}{{ if (.Values.restoreOptions).readOnly }}read-only{{ else }}read-write{{ end }}{{ end }}
{{- end }}

{{/* The variable that sets a key. */}}
{{- define "weir.variable" -}}
WEIR_{{ . | replace "_" "__" | replace "." "_" | replace "-" "___" | upper }}
{{- end }}
