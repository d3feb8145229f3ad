{{/* Refuses values that contradict each other. values.schema.json checks each by itself. */}}
{{- define "weir.checkValues" -}}
{{- $name := include "weir.name" . }}
{{- $tls := include "weir.tlsSecret" . }}
{{- if or (not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name)) (regexMatch "-(added|nodes|external)$" $name) }}
{{- fail "The release's name, or fullnameOverride, must begin with a letter, have at most 40 small letters, digits and hyphens, and not end in -added, -nodes or -external" }}
{{- end }}
{{- with .Values }}
{{- if lt (int .replicas) (int .controllers) }}
{{- fail "replicas is below controllers: raise it, or set controllers=1 for a new cluster of one or two nodes" }}
{{- end }}
{{- if and (eq .mode "serverless") (lt (int .serverless.maxBrokers) (max .replicas .serverless.minBrokers)) }}
{{- fail "serverless.maxBrokers counts all brokers: raise it to at least replicas and serverless.minBrokers" }}
{{- end }}
{{- if and .tls.secretName .tls.issuerRef }}
{{- fail "Set either tls.secretName or tls.issuerRef" }}
{{- end }}
{{- if and .tls.issuerRef (not .tls.issuerRef.name) }}
{{- fail "tls.issuerRef needs the name of an issuer" }}
{{- end }}
{{- $users := concat .users.admins .users.others (list "node") }}
{{- if or (not .users.admins) (ne (len $users) (len (uniq $users))) }}
{{- fail "users.admins needs a user, no user may be named twice, and the name node is taken: the nodes log in with it" }}
{{- end }}
{{- if and (not .bucket.url) (or .bucket.region .bucket.endpoint .bucket.secretName) }}
{{- fail "The other values of bucket need bucket.url" }}
{{- end }}
{{- $restore := .restoreOptions | default dict }}
{{- if and .restore (not .bucket.url) }}
{{- fail "restore needs bucket.url" }}
{{- end }}
{{- if and (not .restore) (or $restore.at $restore.readOnly $restore.takeOver) }}
{{- fail "restoreOptions need restore=true: without it, the nodes would form an empty cluster" }}
{{- end }}
{{- if and $restore.readOnly (or $restore.takeOver (eq .mode "serverless")) }}
{{- fail "restoreOptions.readOnly leaves the bucket to its cluster: set mode=fixed, and remove restoreOptions.takeOver" }}
{{- end }}
{{- if and .external.type (not (and $tls .users.secretName)) (not .external.allowUnsecured) }}
{{- fail "Clients from outside need tls and users; on a network that you trust, set external.allowUnsecured=true" }}
{{- end }}
{{- if and .external.type (not .external.domain) (or $tls (eq .external.type "LoadBalancer")) }}
{{- fail "Load balancers and certificates need a name for each broker: set external.domain" }}
{{- end }}
{{- if or (hasKey .podLabels "app.kubernetes.io/name") (hasKey .podLabels "app.kubernetes.io/part-of") }}
{{- fail "podLabels must leave out app.kubernetes.io/name and app.kubernetes.io/part-of: the sets find their pods by them" }}
{{- end }}
{{- end }}

{{- $own := include "weir.ownSettings" . | fromYaml }}
{{- $lists := include "weir.lists" . | fromYaml }}
{{- $places := list "log.dir" "log.dirs" "metadata.log.dir" }}
{{- $ofPod := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "http.listener" "serverless.enable" "bucket.url" }}
{{- range concat (keys .Values.settings) (keys .Values.secretSettings) }}
{{- if has . $places }}
{{- fail (printf "Remove the setting %s: records outside the volume would be lost with the pod" .) }}
{{- else if regexMatch "^restore($|\\.)" . }}
{{- fail (printf "Remove the setting %s: use the values restore and restoreOptions" .) }}
{{- else if hasKey $lists . }}
{{- if hasKey $.Values.secretSettings . }}
{{- fail (printf "Move %s from secretSettings to settings: the chart must add its own items to that list" .) }}
{{- end }}
{{- else if or (hasKey $own .) (has . $ofPod) }}
{{- fail (printf "Remove the setting %s: the chart derives it from its other values" .) }}
{{- end }}
{{- end }}

{{- /* Of two variables with one name, Kubernetes takes the later. */}}
{{- range $key := concat (keys $lists) $places }}
{{- range $.Values.extraEnv }}
{{- if eq (toString .name) (include "weir.variable" $key) }}
{{- fail (printf "Remove %s from extraEnv: it would replace the chart's value of %s. `settings` can add to a list" .name $key) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Helm reads the numbers of a file as floats, which are exact only below 2^53. */}}
{{- range $key, $value := .Values.settings }}
{{- if and (kindIs "float64" $value) (ge (maxf $value (mulf $value -1)) 9007199254740992.0) }}
{{- fail (printf "Put the value of the setting %s in quotes: Helm rounds so large a number" $key) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses changes that a running cluster cannot follow. Only an install or upgrade can look at the cluster; `helm template` cannot. */}}
{{- define "weir.checkUpgrade" -}}
{{- $values := .Values }}
{{- $protocol := include "weir.protocol" . }}
{{- $name := include "weir.name" . }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (eq (dig "metadata" "annotations" "weir.owner" "" .) (include "weir.owner" $)) (ne .metadata.name $name) }}
{{- fail (printf "Another name would begin an empty cluster: set fullnameOverride=%s" .metadata.name) }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $controllers := dig "metadata" "annotations" "weir.controllers" "3" . }}
{{- if ne (int $controllers) (int $values.controllers) }}
{{- fail (printf "The number of controllers cannot change: set controllers=%s" $controllers) }}
{{- end }}
{{- $present := dig "metadata" "annotations" "weir.protocol" "PLAINTEXT" . }}
{{- if ne $present $protocol }}
{{- fail (printf "Nodes with %s cannot join those with %s. To change tls or users, uninstall and install again: the volumes stay" $protocol $present) }}
{{- end }}
{{- $restored := dig "metadata" "annotations" "weir.restore" "" . }}
{{- if and $values.restore (not $restored) }}
{{- fail "A restore needs empty volumes, and this release has nodes. Install a new release with restore=true; if its volumes are lost, uninstall this one first" }}
{{- end }}
{{- if and $restored (ne (eq $restored "read-only") (eq (include "weir.restoreKind" $) "read-only")) }}
{{- fail "restoreOptions.readOnly cannot change in a release. Install another release to restore in the other way" }}
{{- end }}
{{- if and (lt (int $values.replicas) (int .spec.replicas)) (not $values.drained) }}
{{- fail (printf "Brokers above %d may have replicas: empty them with `weir cluster drain`, then set drained=true" (int $values.replicas)) }}
{{- end }}
{{- /* The API server rewrites a size such as 1.5Gi, so the annotation has it as it was given. */}}
{{- $size := dig "metadata" "annotations" "weir.storage.size" $values.storage.size . }}
{{- if ne $size $values.storage.size }}
{{- fail (printf "Kubernetes cannot change the size in a set: set storage.size=%s, and grow each volume by editing its claim" $size) }}
{{- end }}
{{- $claim := (first .spec.volumeClaimTemplates).spec }}
{{- if ne ($claim.storageClassName | default "") $values.storage.className }}
{{- fail (printf "Kubernetes cannot change the class of a set's volumes: set storage.className=%s" ($claim.storageClassName | default "")) }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-added") }}
{{- if and (eq $values.mode "fixed") (gt (int .spec.replicas) 0) }}
{{- fail "Added brokers may have replicas: first lower serverless.minBrokers and serverless.maxBrokers to replicas, and wait until they are gone" }}
{{- end }}
{{- end }}
{{- end }}
