{{- include "weir.checkValues" . }}
{{- include "weir.checkUpgrade" . }}
{{- $name := include "weir.name" . }}
{{- $restarts := dict "minReadySeconds" (int .Values.restarts.pauseSeconds) }}
{{- if include "weir.hasRestarter" . }}
{{- $_ := set $restarts "updateStrategy" (dict "type" "OnDelete" "rollingUpdate" nil) }}
{{- else }}
{{- /* Without a partition, a broken pod that is deleted by hand comes back with its old template. */}}
{{- $_ := set $restarts "updateStrategy" (dict "type" "RollingUpdate" "rollingUpdate" (dict "partition" 0)) }}
{{- end }}
{{- $annotations := dict "weir.controllers" (int .Values.controllers | toString) "weir.owner" (include "weir.owner" .) }}
{{- $_ := set $annotations "weir.protocol" (include "weir.protocol" .) }}
{{- $_ := set $annotations "weir.storage.size" .Values.storage.size }}
{{- with include "weir.restoreKind" . }}{{ $_ := set $annotations "weir.restore" . }}{{ end }}
{{- if (.Values.dedicatedControllers).enabled }}{{ $_ := set $annotations "weir.controllers.dedicated" "true" }}{{ end -}}
# The brokers that always run.
apiVersion: apps/v1
kind: StatefulSet
{{ include "weir.metadata" (dict "root" . "name" $name "annotations" $annotations) }}
spec:
  replicas: {{ int .Values.replicas }}
  {{- toYaml $restarts | nindent 2 }}
  {{- include "weir.set" (dict "root" . "component" "broker") | nindent 2 }}
{{- if (.Values.dedicatedControllers).enabled }}
{{- $annotations := dict "weir.storage.size" .Values.dedicatedControllers.storage.size }}
---
# The controllers, which are no brokers.
apiVersion: apps/v1
kind: StatefulSet
{{ include "weir.metadata" (dict "root" . "name" (print $name "-controller") "annotations" $annotations) }}
spec:
  replicas: {{ int .Values.controllers }}
  {{- toYaml $restarts | nindent 2 }}
  {{- include "weir.set" (dict "root" . "component" "controller") | nindent 2 }}
{{- end }}
{{- if eq .Values.mode "serverless" }}
---
# The brokers that the cluster adds. It restarts them itself, one at a time and after the first nodes.
apiVersion: apps/v1
kind: StatefulSet
{{ include "weir.metadata" (dict "root" . "name" (print $name "-added") "annotations" (dict "weir.restart.after" $name)) }}
spec:
  # Do not name `replicas` here: applying a lower number stops added brokers until the cluster has put the scale back. Without
  # it the set begins with one pod, which the cluster removes.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- include "weir.set" (dict "root" . "component" "added-broker") | nindent 2 }}
{{- end }}
