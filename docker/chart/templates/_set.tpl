{{/* What the `spec` of both StatefulSets has. Takes `root`, the chart's context, and `added`, whether the set is that of added brokers. */}}
{{- define "weir.set" -}}
{{- $added := .added }}
{{- with .root }}
{{- $name := printf "%s%s" (include "weir.name" .) ($added | ternary "-added" "") }}
{{- $protocol := include "weir.protocol" . }}
{{- $tls := include "weir.tlsSecret" . -}}
serviceName: {{ include "weir.name" . }}-nodes
podManagementPolicy: Parallel
# With Delete, a lower scale or an uninstall would take records.
persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
selector:
  matchLabels: {app.kubernetes.io/name: {{ quote $name }}}
template:
  metadata:
    labels:
      app.kubernetes.io/name: {{ quote $name }}
      app.kubernetes.io/part-of: {{ include "weir.name" . | quote }}
      {{- with .Values.podLabels }}{{ toYaml . | nindent 6 }}{{ end }}
    {{- with .Values.podAnnotations }}
    annotations: {{- toYaml . | nindent 6 }}
    {{- end }}
  spec:
    serviceAccountName: {{ include "weir.name" . | quote }}
    automountServiceAccountToken: {{ or .Values.zoneFromNode (and (not $added) (eq .Values.mode "serverless")) }}
    enableServiceLinks: false
    terminationGracePeriodSeconds: {{ add .Values.restarts.waitSeconds .Values.restarts.stopSeconds }}
    securityContext:
      {{- $fixed := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
      {{- mergeOverwrite $fixed (.Values.podSecurityContext | default dict) | toYaml | nindent 6 }}
    topologySpreadConstraints:
      {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.nodes "topology.kubernetes.io/zone" .Values.spread.zones }}
      - topologyKey: {{ $key }}
        maxSkew: 1
        whenUnsatisfiable: {{ $rule }}
        {{- /* The first nodes are spread among themselves, because they have the votes. Added brokers fill the gaps. */}}
        labelSelector: {matchLabels: {app.kubernetes.io/{{ $added | ternary "part-of" "name" }}: {{ include "weir.name" $.root | quote }}}}
      {{- end }}
    {{- range $key, $value := pick .Values "affinity" "nodeSelector" "priorityClassName" "tolerations" }}
    {{- if $value }}{{ dict $key $value | toYaml | nindent 4 }}{{ end }}
    {{- end }}
    {{- with .Values.imagePullSecrets }}
    imagePullSecrets:
      {{- range . }}
      - name: {{ toJson . }}
      {{- end }}
    {{- end }}
    containers:
      - name: weir
        image: {{ toJson .Values.image }}
        imagePullPolicy: {{ .Values.imagePullPolicy }}
        command: [sh, -c]
        args:
          - |
            ordinal=${POD_NAME##*-} roles=broker listeners={{ $protocol }}://:9092 advertised={{ $protocol }}://$POD_HOST:9092
            {{- if not $added }}
            if [ "$ordinal" -lt {{ int .Values.controllers }} ]; then roles=broker,controller listeners=$listeners,CONTROLLER://:9093; fi
            {{- if .Values.users.secretName }}
            # The users are created once. A line end would become part of a password, and lock its user out.
            for user in node {{ concat .Values.users.admins .Values.users.others | join " " }}; do
              if [ ! -e /var/lib/weir/data ] && [ "$(tr -cd '\r\n' </etc/weir/users/$user | wc -c)" -gt 0 ]; then
                echo "weir: the password of $user has a line end: write it into the Secret without one" >&2
                exit 1
              fi
            done
            {{- end }}
            {{- end }}
            {{- if eq .Values.external.type "NodePort" }}
            case $EXTERNAL_HOST in *:*) EXTERNAL_HOST="[$EXTERNAL_HOST]" ;; esac
            port=$(({{ add .Values.external.firstPort ($added | ternary 100 1) }} + ordinal))
            listeners=$listeners,EXTERNAL://:9094 advertised=$advertised,EXTERNAL://$EXTERNAL_HOST:$port
            {{- else if .Values.external.type }}
            listeners=$listeners,EXTERNAL://:9094 advertised=$advertised,EXTERNAL://$EXTERNAL_HOST:9094
            {{- end }}
            exec weir serve -o node.id=$(({{ $added | ternary "WEIR_SERVERLESS_BROKER_ID_BASE" "1" }} + ordinal)) -o process.roles=$roles \
              -o "listeners=$listeners" -o "advertised.listeners=$advertised"
        env: {{- include "weir.env" (dict "root" . "added" $added) | nindent 10 }}
        ports:
          - {name: kafka, containerPort: 9092}
          {{- if not $added }}
          - {name: controller, containerPort: 9093}
          {{- end }}
          {{- if .Values.external.type }}
          - {name: external, containerPort: 9094}
          {{- end }}
          {{- if include "weir.hasWeb" . }}
          - {name: web, containerPort: 9080}
          {{- end }}
          - {name: metrics, containerPort: 9644}
        startupProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 1, failureThreshold: 1800}
        livenessProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
        readinessProbe: {httpGet: {path: /health/caught-up, port: metrics}, periodSeconds: 2, timeoutSeconds: 2}
        lifecycle:
          preStop: {httpGet: {path: "/health/stoppable?wait={{ int .Values.restarts.waitSeconds }}", port: metrics}}
        {{- with .Values.resources }}
        resources: {{- toYaml . | nindent 10 }}
        {{- end }}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
          - {name: data, mountPath: /var/lib/weir}
          {{- if $tls }}
          - {name: tls, mountPath: /etc/weir/tls, readOnly: true}
          {{- end }}
          {{- if .Values.users.secretName }}
          - {name: users, mountPath: /etc/weir/users, readOnly: true}
          {{- end }}
          {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 10 }}{{ end }}
    {{- /* No emptyDir: `kubectl drain` refuses to evict a pod that has one. */}}
    {{- if or $tls .Values.users.secretName .Values.extraVolumes }}
    volumes:
      {{- with $tls }}
      - {name: tls, secret: {secretName: {{ toJson . }}, defaultMode: 288}}
      {{- end }}
      {{- with .Values.users.secretName }}
      - {name: users, secret: {secretName: {{ toJson . }}, defaultMode: 288}}
      {{- end }}
      {{- with .Values.extraVolumes }}{{ toYaml . | nindent 6 }}{{ end }}
    {{- end }}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ .Values.storage.size }}}}
      {{- with .Values.storage.className }}
      storageClassName: {{ toJson . }}
      {{- end }}
{{- end }}
{{- end }}
