{{- if .Values.tls.issuerRef }}
{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace -}}
# One certificate for all nodes. They load a renewed one without a restart.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ quote $name }}
  labels: {{ include "weir.labels" . }}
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
    - "*.{{ $name }}-nodes.{{ $namespace }}.svc"
    {{- if .Values.external.type }}
    - "*.{{ .Values.external.domain }}"
    {{- end }}
{{- end }}
