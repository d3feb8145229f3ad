# One budget for all brokers: any two of them may share a partition.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "weir.labels" . }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/part-of: {{ include "weir.name" . | quote }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ include "weir.name" . | quote }}, {{ include "weir.name" . }}-added]}
