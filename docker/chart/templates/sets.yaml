{{- include "weir.checkValues" . }}
{{- include "weir.checkUpgrade" . -}}
# The nodes that always run. Kubernetes restarts one at a time, and the next once that one has caught up.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "weir.labels" . }}
  annotations: {weir.controllers: {{ int .Values.controllers | quote }}, weir.protocol: {{ include "weir.protocol" . }}}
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
  name: {{ .Release.Name }}-added
  labels: {{ include "weir.labels" . }}
  annotations: {weir.restart.after: {{ quote .Release.Name }}}
spec:
  # Do not name `replicas` here: applying a lower number stops added brokers until the cluster has put the scale back. Without
  # it the set begins with one pod, which the cluster removes.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- include "weir.set" (dict "root" . "added" true) | nindent 2 }}
{{- end }}
