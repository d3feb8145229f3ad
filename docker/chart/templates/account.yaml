apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "weir.labels" . }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if eq .Values.mode "serverless" }}
---
# The active controller scales the set of added brokers, restarts their pods, and deletes the claims of those that it has emptied.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}-scaler
  labels: {{ include "weir.labels" . }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}, {{ .Release.Name }}-added], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ .Release.Name }}-added], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}-scaler
  labels: {{ include "weir.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-scaler}
subjects: [{kind: ServiceAccount, name: {{ quote .Release.Name }}}]
{{- end }}
{{- if .Values.zoneFromNode }}
{{- $name := printf "weir:%s:%s" .Release.Namespace .Release.Name }}
---
# A broker reads the zone of its node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $name }}
  labels: {{ include "weir.labels" . }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $name }}
  labels: {{ include "weir.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects: [{kind: ServiceAccount, name: {{ quote .Release.Name }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
