{{- include "weir.checkValues" . }}
{{- include "weir.checkUpgrade" . -}}
# The nodes that always run. Kubernetes restarts one at a time, and the next once that one has caught up.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.name" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "weir.labels" . }}
  annotations:
    weir.controllers: {{ int .Values.controllers | quote }}
    weir.owner: {{ include "weir.owner" . }}
    weir.protocol: {{ include "weir.protocol" . }}
    {{- with include "weir.restoreKind" . }}
    weir.restore: {{ . }}
    {{- end }}
    weir.storage.size: {{ .Values.storage.size }}
spec:
  replicas: {{ int .Values.replicas }}
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: {{ int .Values.restarts.pauseSeconds }}
  {{- include "weir.set" (dict "root" . "added" false) | nindent 2 }}
{{- if eq .Values.mode "serverless" }}
---
# The brokers that the cluster adds. It restarts them itself, one at a time and after the first nodes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "weir.name" . }}-added
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "weir.labels" . }}
  annotations: {weir.restart.after: {{ include "weir.name" . | quote }}}
spec:
  # Do not name `replicas` here: applying a lower number stops added brokers until the cluster has put the scale back. Without
  # it the set begins with one pod, which the cluster removes.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- include "weir.set" (dict "root" . "added" true) | nindent 2 }}
{{- end }}
