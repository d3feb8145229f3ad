# One budget for all brokers: any two of them may share a partition.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "weir.labels" . }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/part-of: {{ quote .Release.Name }}}
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: [{{ quote .Release.Name }}, {{ .Release.Name }}-added]}
