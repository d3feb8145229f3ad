# The bootstrap address.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "weir.labels" . }}
spec:
  selector: {app.kubernetes.io/name: {{ quote .Release.Name }}}
  ports: [{name: kafka, port: 9092}]
---
# A name for each pod, also before it is ready: nodes need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {app.kubernetes.io/part-of: {{ quote .Release.Name }}, app.kubernetes.io/component: nodes}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/part-of: {{ quote .Release.Name }}}
  ports: [{name: kafka, port: 9092}, {name: metrics, port: 9644}]
