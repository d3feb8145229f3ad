{{- $name := include "weir.name" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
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
  name: {{ $name }}-scaler
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "weir.labels" . }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}, {{ $name }}-added], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}-added], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-scaler
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "weir.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-scaler}
subjects: [{kind: ServiceAccount, name: {{ quote $name }}}]
{{- end }}
{{- if .Values.zoneFromNode }}
{{- $role := printf "weir:%s:%s" .Release.Namespace $name }}
---
# A broker reads the zone of its node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
  labels: {{ include "weir.labels" . }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
  labels: {{ include "weir.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects: [{kind: ServiceAccount, name: {{ quote $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
