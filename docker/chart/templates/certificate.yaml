{{- $name := include "weir.name" . }}
{{- $namespace := .Release.Namespace }}
{{- if .Values.tls.issuerRef }}
---
# One certificate for all nodes. They load a renewed one without a restart.
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "weir.metadata" (dict "root" . "name" $name) }}
spec:
  secretName: {{ include "weir.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ quote $name }}
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ quote $name }}
    - {{ $name }}.{{ $namespace }}
    - {{ $name }}.{{ $namespace }}.svc
    - {{ $name }}.{{ $namespace }}.svc.{{ .Values.tls.clusterDomain }}
    - "*.{{ $name }}-nodes.{{ $namespace }}.svc"
    - "*.{{ $name }}-nodes.{{ $namespace }}.svc.{{ .Values.tls.clusterDomain }}"
    {{- range (.Values.web).hostNames }}
    - {{ quote . }}
    {{- end }}
    {{- /* Also beside a certificate for outside clients: brokers that have yet to restart still show them this one. */}}
    {{- if .Values.external.type }}
    - "*.{{ .Values.external.domain }}"
    {{- end }}
{{- end }}
{{- with (.Values.external.tls).issuerRef }}
---
# The certificate for clients outside. It has only public names, so a public authority can issue it.
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "weir.metadata" (dict "root" $ "name" (print $name "-external")) }}
spec:
  secretName: {{ include "weir.externalTlsSecret" $ }}
  issuerRef: {{ toJson . }}
  privateKey: {algorithm: ECDSA, encoding: PKCS8, rotationPolicy: Always}
  usages: [digital signature, server auth]
  dnsNames: ["*.{{ $.Values.external.domain }}"]
{{- end }}
