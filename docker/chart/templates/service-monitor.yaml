{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "weir.metadata" (dict "root" . "name" (include "weir.name" .) "labels" .Values.serviceMonitor.labels) }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/part-of: {{ include "weir.name" . | quote }}, app.kubernetes.io/component: nodes}
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The alert rules take each job whose name has "weir" for one cluster.
      relabelings: [{action: replace, targetLabel: job, replacement: weir/{{ .Release.Namespace }}/{{ include "weir.name" . }}}]
{{- end }}
