{{/* What the `spec` of every pod has. Takes `root`, and `placement`, a map of fields such as `tolerations`. */}}
{{- define "weir.pod" -}}
enableServiceLinks: false
securityContext:
  {{- $fixed := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- mergeOverwrite $fixed (.root.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- range $key, $value := .placement }}
{{- if $value }}{{ dict $key $value | toYaml | nindent 0 }}{{ end }}
{{- end }}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* What every container of the image has. Takes `root` and `resources`. */}}
{{- define "weir.container" -}}
image: {{ include "weir.image" .root | toJson }}
imagePullPolicy: {{ .root.Values.imagePullPolicy }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- with .resources }}
resources: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The image, from a whole reference or from its parts. */}}
{{- define "weir.image" -}}
{{- with .Values.image }}
{{- if kindIs "string" . }}{{ . }}
{{- else }}{{ .repository }}{{ with .tag }}:{{ . }}{{ end }}{{ with .digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The ConfigMap that the first pod of a set applies, if any. Takes `root` and `component`. */}}
{{- define "weir.applied" -}}
{{ if and (eq .component "broker") (not .root.Values.restore) }}{{ with (.root.Values.apply).configMapName }}{{ . }}{{ end }}{{ end }}
{{- end }}

{{/* The script that starts a node, whose id and listeners follow from its pod's ordinal. Takes `root` and `component`. */}}
{{- define "weir.script" -}}
{{- $added := eq .component "added-broker" }}
{{- $component := .component }}
{{- $applied := include "weir.applied" . }}
{{- with .root }}
{{- $protocol := include "weir.protocol" . -}}
ordinal=${POD_NAME##*-}
{{- if and .Values.users.secretName (not $added) }}
# The users are created once. A line end would become part of a password, and lock its user out.
for user in node {{ concat .Values.users.admins (.Values.users.others | default list) | join " " }}; do
  if [ ! -e /var/lib/weir/data ] && [ "$(tr -cd '\r\n' </etc/weir/users/$user | wc -c)" -gt 0 ]; then
    echo "weir: the password of $user has a line end: write it into the Secret without one" >&2
    exit 1
  fi
done
{{- end }}
{{- if eq $component "controller" }}
exec weir serve -o node.id=$(({{ include "weir.firstVoterId" . }} + ordinal)) -o process.roles=controller -o listeners=CONTROLLER://:9093
{{- else }}
roles=broker listeners={{ $protocol }}://:9092 advertised={{ $protocol }}://$POD_HOST:9092
{{- if eq $component (include "weir.voters" .) }}
if [ "$ordinal" -lt {{ int .Values.controllers }} ]; then roles=broker,controller listeners=$listeners,CONTROLLER://:9093; fi
{{- end }}
{{- range include "weir.zoneListeners" . | fromYamlArray }}
listeners=$listeners,{{ .name }}://:{{ .port }} advertised=$advertised,{{ .name }}://$POD_HOST:{{ .port }}
{{- end }}
{{- if eq .Values.external.type "NodePort" }}
case $EXTERNAL_HOST in *:*) EXTERNAL_HOST="[$EXTERNAL_HOST]" ;; esac
port=$(({{ add .Values.external.firstPort ($added | ternary 100 1) }} + ordinal))
listeners=$listeners,EXTERNAL://:9094 advertised=$advertised,EXTERNAL://$EXTERNAL_HOST:$port
{{- else if .Values.external.type }}
listeners=$listeners,EXTERNAL://:9094 advertised=$advertised,EXTERNAL://$EXTERNAL_HOST:9094
{{- end }}
{{- if $applied }}
if [ "$ordinal" -eq 0 ]; then set -- --apply /etc/weir/apply; fi
{{- end }}
exec weir serve -o node.id=$(({{ $added | ternary "WEIR_SERVERLESS_BROKER_ID_BASE" "1" }} + ordinal)) -o process.roles=$roles \
  -o "listeners=$listeners" -o "advertised.listeners=$advertised"{{ if $applied }} "$@"{{ end }}
{{- end }}
{{- end }}
{{- end }}
