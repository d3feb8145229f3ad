{{/* What the `spec` of every StatefulSet has. Takes `root`, the chart's context, and `component`: see weir.components. */}}
{{- define "weir.set" -}}
{{- $set := . }}
{{- $isBroker := ne .component "controller" }}
{{- $hasVoters := eq .component (include "weir.voters" .root) }}
{{- $selector := include "weir.setSelector" . }}
{{- $applied := include "weir.applied" . }}
{{- with .root }}
{{- $own := $isBroker | ternary (pick .Values "storage" "resources") .Values.dedicatedControllers }}
{{- $disks := include "weir.disks" $own.storage | fromYaml }}
{{- $secrets := dict "tls" (include "weir.tlsSecret" .) "users" .Values.users.secretName "secrets-key" (.Values.secretsKey).secretName }}
{{- if $isBroker }}{{ $_ := set $secrets "external-tls" (include "weir.externalTlsSecret" .) }}{{ end }}
{{- range $volume, $secret := $secrets }}{{ if not $secret }}{{ $_ := unset $secrets $volume }}{{ end }}{{ end -}}
serviceName: {{ include "weir.name" . }}-nodes
podManagementPolicy: Parallel
# With Delete, a lower scale or an uninstall would take records.
persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
selector:
  matchLabels: {{- $selector | nindent 4 }}
template:
  metadata:
    {{- $labels := set (include "weir.labels" . | fromYaml) "app.kubernetes.io/component" $set.component }}
    {{- if hasKey (.Values.serviceAccount.annotations | default dict) "azure.workload.identity/client-id" }}
    {{- $_ := set $labels "azure.workload.identity/use" "true" }}
    {{- end }}
    labels: {{- mergeOverwrite $labels (.Values.podLabels | default dict) (fromYaml $selector) | toYaml | nindent 6 }}
    {{- with .Values.podAnnotations }}
    annotations: {{- toYaml . | nindent 6 }}
    {{- end }}
  spec:
    serviceAccountName: {{ include "weir.account" . | quote }}
    automountServiceAccountToken: {{ or .Values.zoneFromNode (and $hasVoters (eq .Values.mode "serverless")) }}
    terminationGracePeriodSeconds: {{ add .Values.restarts.waitSeconds .Values.restarts.stopSeconds }}
    {{- $placement := pick .Values "affinity" "nodeSelector" "priorityClassName" "tolerations" }}
    {{- range $key, $value := pick $own "affinity" "nodeSelector" "tolerations" }}{{ $_ := set $placement $key $value }}{{ end }}
    {{- include "weir.pod" (dict "root" . "placement" $placement) | nindent 4 }}
    {{- /* The nodes of a fixed set are spread among themselves, because they may have the votes. Added brokers fill the gaps. */}}
    {{- $peers := eq $set.component "added-broker" | ternary (include "weir.clusterSelector" .) (include "weir.podSelector" $set) }}
    topologySpreadConstraints:
      {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.nodes "topology.kubernetes.io/zone" .Values.spread.zones }}
      - topologyKey: {{ $key }}
        maxSkew: 1
        whenUnsatisfiable: {{ $rule }}
        labelSelector:
          matchLabels: {{- $peers | nindent 12 }}
      {{- end }}
    {{- with .Values.initContainers }}
    initContainers: {{- toYaml . | nindent 6 }}
    {{- end }}
    containers:
      - name: weir
        {{- include "weir.container" (dict "root" . "resources" $own.resources) | nindent 8 }}
        command: [sh, -c]
        args:
          - | {{- include "weir.script" $set | nindent 12 }}
        env: {{- include "weir.env" $set | nindent 10 }}
        ports:
          {{- if $isBroker }}
          - {name: kafka, containerPort: 9092}
          {{- range include "weir.zoneListeners" . | fromYamlArray }}
          - {name: {{ lower .name }}, containerPort: {{ .port }}}
          {{- end }}
          {{- end }}
          {{- if $hasVoters }}
          - {name: controller, containerPort: 9093}
          {{- end }}
          {{- if and $isBroker .Values.external.type }}
          - {name: external, containerPort: 9094}
          {{- end }}
          {{- if and $isBroker (include "weir.opensWeb" .) }}
          - {name: web, containerPort: 9080}
          {{- end }}
          - {name: metrics, containerPort: 9644}
        startupProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 1, failureThreshold: 1800}
        livenessProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
        readinessProbe: {httpGet: {path: /health/caught-up, port: metrics}, periodSeconds: 2, timeoutSeconds: 2}
        lifecycle:
          preStop: {httpGet: {path: "/health/stoppable?wait={{ int .Values.restarts.waitSeconds }}", port: metrics}}
        volumeMounts:
          {{- range $volume, $path := $disks }}
          - {name: {{ $volume }}, mountPath: {{ $path }}}
          {{- end }}
          {{- range $volume, $_ := $secrets }}
          - {name: {{ $volume }}, mountPath: /etc/weir/{{ $volume }}, readOnly: true}
          {{- end }}
          {{- if $applied }}
          - {name: apply, mountPath: /etc/weir/apply, readOnly: true}
          {{- end }}
          {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 10 }}{{ end }}
    {{- /* No emptyDir: `kubectl drain` refuses to evict a pod that has one. */}}
    {{- if or $secrets $applied .Values.extraVolumes }}
    volumes:
      {{- range $volume, $secret := $secrets }}
      - {name: {{ $volume }}, secret: {secretName: {{ toJson $secret }}, defaultMode: 288}}
      {{- end }}
      {{- with $applied }}
      - {name: apply, configMap: {name: {{ toJson . }}, optional: true}}
      {{- end }}
      {{- with .Values.extraVolumes }}{{ toYaml . | nindent 6 }}{{ end }}
    {{- end }}
volumeClaimTemplates:
  {{- range $volume, $_ := $disks }}
  - metadata:
      name: {{ $volume }}
      {{- range $key, $value := pick $own.storage "labels" "annotations" }}
      {{- if $value }}{{ dict $key $value | toYaml | nindent 6 }}{{ end }}
      {{- end }}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ $own.storage.size }}}}
      {{- with $own.storage.className }}
      storageClassName: {{ toJson . }}
      {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The mount path of each volume of a pod, as a map in YAML. Takes a `storage` of the values. The first has the metadata log. */}}
{{- define "weir.disks" -}}
data: /var/lib/weir
{{- range untilStep 1 (.disks | default 1 | int) 1 }}
data-{{ . }}: /mnt/data-{{ . }}
{{- end }}
{{- end }}
