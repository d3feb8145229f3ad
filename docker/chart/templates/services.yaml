{{- $name := include "weir.name" . -}}
# The bootstrap address.
apiVersion: v1
kind: Service
{{ include "weir.metadata" (dict "root" . "name" $name) }}
spec:
  selector: {{- include "weir.podSelector" (dict "root" . "component" "broker") | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    {{- range include "weir.zoneListeners" . | fromYamlArray }}
    - {name: {{ lower .name }}, port: {{ .port }}, targetPort: {{ lower .name }}}
    {{- end }}
    {{- if include "weir.opensWeb" . }}
    # The target is a name, so that during an upgrade a pod without this port gets no request.
    - {name: web, port: 9080, targetPort: web}
    {{- end }}
---
# A name for each pod, also before it is ready: nodes need each other to become ready.
apiVersion: v1
kind: Service
{{ include "weir.metadata" (dict "root" . "name" (print $name "-nodes") "labels" (dict "app.kubernetes.io/component" "nodes")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "weir.clusterSelector" . | nindent 4 }}
  ports: [{name: kafka, port: 9092}, {name: metrics, port: 9644}]
