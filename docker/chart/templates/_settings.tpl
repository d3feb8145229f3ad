{{/* The settings that follow from the values, as a map in YAML. Kubernetes expands $(NAME) in them. */}}
{{- define "weir.ownSettings" -}}
{{- $name := include "weir.name" . }}
{{- $protocol := include "weir.protocol" . }}
{{- $tls := include "weir.tlsSecret" . }}
{{- /* A wildcard certificate covers only the long name. The short one is that of clusters which began without the chart. */}}
{{- $domain := printf "%s-nodes%s" $name (empty $tls | ternary "" ".$(POD_NAMESPACE).svc") }}
{{- $voters := list }}
{{- $set := include "weir.setName" (dict "root" . "component" (include "weir.voters" .)) }}
{{- range until (int .Values.controllers) }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" (add (include "weir.firstVoterId" $) .) $set . $domain) }}
{{- end }}
controller.quorum.voters: {{ join "," $voters | quote }}
controller.listener.names: CONTROLLER
inter.broker.listener.name: {{ $protocol }}
listener.security.protocol.map: {{ $protocol }}:{{ $protocol }},CONTROLLER:{{ $protocol }}{{ if .Values.external.type }},EXTERNAL:{{ $protocol }}{{ end }}
{{- $zones := list }}
{{- range include "weir.zoneListeners" . | fromYamlArray }},{{ .name }}:{{ $protocol }}
{{- $zones = append $zones (print .name ":" .zone) }}
{{- end }}
{{- with $zones }}
listener.zone.map: {{ join "," . | quote }}
{{- end }}

{{- if include "weir.hasWeb" . }}
{{- $hosts := list }}
{{- range $host := list $name (printf "$(POD_NAME).%s-nodes" $name) }}
{{- range list "" ".$(POD_NAMESPACE)" ".$(POD_NAMESPACE).svc" (print ".$(POD_NAMESPACE).svc." $.Values.tls.clusterDomain) }}
{{- $hosts = append $hosts (print $host .) }}
{{- end }}
{{- end }}
web.listener: {{ if include "weir.opensWeb" . }}0.0.0.0{{ else }}127.0.0.1{{ end }}:9080
web.security.listener.name: {{ $protocol }}
web.host.names: {{ concat $hosts ((.Values.web).hostNames | default list) | join "," | quote }}
{{- else }}
web.listener: ""
{{- end }}

{{- $dirs := list }}
{{- range include "weir.disks" .Values.storage | fromYaml }}{{ $dirs = append $dirs (print . "/data") }}{{ end }}
{{- if gt (len $dirs) 1 }}
log.dirs: {{ join "," $dirs }}
{{- end }}

{{- with .Values.secretsKey }}
{{- if .secretName }}
secrets.key.file: /etc/weir/secrets-key/{{ .key | default "secrets.key" }}
{{- end }}
{{- end }}

{{- if .Values.zoneFromNode }}
broker.rack.kubernetes.node: $(NODE_NAME)
{{- end }}

{{- if eq .Values.mode "serverless" }}
serverless.enable: "true"
serverless.provisioner: kubernetes
serverless.kubernetes.statefulset: {{ $name }}-added
serverless.broker.id.base: "5000"
serverless.brokers.min: {{ int .Values.serverless.minBrokers | quote }}
serverless.brokers.max: {{ int .Values.serverless.maxBrokers | quote }}
{{- end }}

{{- if $tls }}
ssl.key.location: /etc/weir/tls/tls.key
ssl.certificate.location: /etc/weir/tls/tls.crt
ssl.truststore.location: /etc/weir/tls/ca.crt
{{- if not .Values.users.secretName }}
listener.name.controller.ssl.client.auth: required
{{- end }}
{{- end }}

{{- if include "weir.externalTlsSecret" . }}
listener.name.external.ssl.key.location: /etc/weir/external-tls/tls.key
listener.name.external.ssl.certificate.location: /etc/weir/external-tls/tls.crt
{{- end }}

{{- if .Values.users.secretName }}
{{- $credentials := list }}
{{- range concat .Values.users.admins (.Values.users.others | default list) }}
{{- $credentials = append $credentials (printf "SCRAM-SHA-512=[name=%s,password=\"${dir:/etc/weir/users:%s}\"]" . .) }}
{{- end }}
config.providers: dir
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
sasl.enabled.mechanisms: SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol: SCRAM-SHA-512
sasl.mechanism.controller.protocol: SCRAM-SHA-512
sasl.scram.first.credentials: {{ join ";" $credentials | quote }}
{{- range list (lower $protocol) "controller" }}
listener.name.{{ . }}.scram-sha-512.sasl.jaas.config: >-
  org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="${dir:/etc/weir/users:node}";
{{- end }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users: User:node;User:{{ join ";User:" .Values.users.admins }}
{{- end }}
{{- end }}

{{/* The lists to which `settings` adds, as a map in YAML: for each key, the separator and the items that the chart needs. */}}
{{- define "weir.lists" -}}
{{- if .Values.users.secretName }}
{{- $own := include "weir.ownSettings" . | fromYaml }}
super.users: {separator: ";", items: {{ get $own "super.users" | quote }}}
{{- range $key, $items := pick $own "config.providers" "sasl.enabled.mechanisms" }}
{{ $key }}: {separator: ",", items: {{ quote $items }}}
{{- end }}
{{- range list (include "weir.protocol" . | lower) "controller" }}
listener.name.{{ . }}.sasl.enabled.mechanisms: {separator: ",", items: {{ get $own "sasl.enabled.mechanisms" | quote }}}
{{- end }}
config.providers.dir.param.allowed.paths: {separator: ",", items: /etc/weir/users}
{{- end }}
{{- end }}

{{/* The settings of a restore, as a map in YAML. */}}
{{- define "weir.restoreSettings" -}}
{{- if .Values.restore }}
{{- $options := .Values.restoreOptions | default dict }}
restore: "true"
restore.brokers: {{ int .Values.replicas | quote }}
{{- with $options.at }}
restore.at: {{ quote . }}
{{- end }}
{{- if $options.readOnly }}
restore.read.only: "true"
{{- end }}
{{- if $options.takeOver }}
restore.take.over: "true"
{{- end }}
{{- end }}
{{- end }}

{{/*
The `env` of a node. Takes `root` and `component`, as weir.set does.
Settings stand in the pod itself: a change then restarts it, and cannot reach it before its turn.
*/}}
{{- define "weir.env" -}}
{{- $component := .component }}
{{- with $root := .root -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
{{- if .Values.zoneFromNode }}
- {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- end }}
- {name: POD_HOST, value: "$(POD_NAME).{{ include "weir.name" . }}-nodes.$(POD_NAMESPACE).svc"}
- {name: TMPDIR, value: "/var/lib/weir"}
{{- if and .Values.external.type .Values.external.domain }}
- {name: EXTERNAL_HOST, value: "$(POD_NAME).{{ .Values.external.domain }}"}
{{- else if .Values.external.type }}
- {name: EXTERNAL_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
{{- end }}

{{- $settings := include "weir.ownSettings" . | fromYaml }}
{{- if eq $component "controller" }}
{{- range $key, $_ := $settings }}
{{- if regexMatch "^(log\\.dirs$|web\\.|listener\\.name\\.external\\.)" $key }}{{ $_ := unset $settings $key }}{{ end }}
{{- end }}
{{- $_ := set $settings "web.listener" "" }}
{{- end }}
{{- /* An added broker starts on an empty disk, and joins a cluster that is restored already. */}}
{{- if ne $component "added-broker" }}
{{- $settings = merge $settings (include "weir.restoreSettings" . | fromYaml) }}
{{- end }}
{{- /* A default, which `settings` may replace. It changes nothing in a cluster that began without it. */}}
{{- if ne .Values.mode "serverless" }}{{ $_ := set $settings "balancer.enable" "if-new" }}{{ end }}
{{- /* Dedicated controllers cannot know how many brokers are still starting. */}}
{{- if and (.Values.dedicatedControllers).enabled (ge (int .Values.replicas) 3) (or (ne .Values.mode "serverless") (ge (int .Values.controllers) 3)) }}
{{- $_ := set $settings "default.replication.factor" "3" }}
{{- end }}
{{- $given := deepCopy (.Values.settings | default dict) }}
{{- range $key, $list := include "weir.lists" . | fromYaml }}
{{- if hasKey $given $key }}
{{- $items := list }}
{{- range splitList $list.separator (print $list.items $list.separator (get $given $key)) }}
{{- $items = append $items (trim .) }}
{{- end }}
{{- $_ := set $given $key (compact $items | uniq | join $list.separator) }}
{{- end }}
{{- end }}
{{- range $key, $value := pick .Values.bucket "url" "region" "endpoint" }}
{{- if $value }}{{ $_ := set $given (print "bucket." $key) $value }}{{ end }}
{{- end }}
{{- range $key, $value := $given }}
{{- /* JSON writes a large number without an exponent, and Kubernetes reads $$ as $. */}}
{{- $_ := set $settings $key (kindIs "string" $value | ternary (toString $value) (toJson $value) | replace "$" "$$") }}
{{- end }}
{{- range $key, $value := $settings }}
{{- if not (hasKey ($root.Values.secretSettings | default dict) $key) }}
- {name: {{ include "weir.variable" $key }}, value: {{ toJson $value }}}
{{- end }}
{{- end }}
{{- range $key, $source := .Values.secretSettings }}
- {name: {{ include "weir.variable" $key }}, valueFrom: {secretKeyRef: {{ toJson $source }}}}
{{- end }}

{{- with $secret := .Values.bucket.secretName }}
{{- if hasPrefix "gs://" $.root.Values.bucket.url }}
- {name: WEIR_BUCKET_GOOGLE_KEY, valueFrom: {secretKeyRef: {name: {{ toJson $secret }}, key: key.json}}}
{{- else if not (hasPrefix "s3://" $.root.Values.bucket.url) }}
- {name: WEIR_BUCKET_AZURE_KEY, valueFrom: {secretKeyRef: {name: {{ toJson $secret }}, key: AZURE_STORAGE_KEY}}}
{{- else }}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
- {name: {{ . }}, valueFrom: {secretKeyRef: {name: {{ toJson $secret }}, key: {{ . }}}}}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}
