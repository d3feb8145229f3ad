{{- $name := include "weir.name" . -}}
# One budget for all nodes: any two brokers may share a partition.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "weir.metadata" (dict "root" . "name" $name) }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "weir.clusterSelector" . | nindent 6 }}
    {{- if eq (include "weir.selectors" .) "legacy" }}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ quote $name }}, {{ $name }}-added, {{ $name }}-controller]}
    {{- end }}
