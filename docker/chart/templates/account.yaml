{{- $name := include "weir.name" . }}
{{- $account := include "weir.account" . }}
{{- if dig "create" true .Values.serviceAccount }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "weir.metadata" (dict "root" . "name" $account "annotations" .Values.serviceAccount.annotations) }}
{{- end }}
{{- if eq .Values.mode "serverless" }}
---
# The active controller scales the set of added brokers, restarts their pods, and deletes the claims of those that it has emptied.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "weir.metadata" (dict "root" . "name" (print $name "-scaler")) }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}, {{ $name }}-added], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ $name }}-added], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "weir.metadata" (dict "root" . "name" (print $name "-scaler")) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-scaler}
subjects: [{kind: ServiceAccount, name: {{ quote $account }}}]
{{- end }}
{{- if .Values.zoneFromNode }}
{{- $role := printf "weir:%s:%s" .Release.Namespace $name }}
---
# A broker reads the zone of its node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "weir.metadata" (dict "root" . "name" $role "isClusterWide" true) }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
{{ include "weir.metadata" (dict "root" . "name" $role "isClusterWide" true) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects: [{kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
