{{/* Refuses values that contradict each other. values.schema.json checks each by itself. */}}
{{- define "weir.checkValues" -}}
{{- $name := include "weir.name" . }}
{{- $tls := include "weir.tlsSecret" . }}
{{- if or (not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name)) (regexMatch "-(added|nodes|external)$" $name) }}
{{- fail "The release's name, or fullnameOverride, must begin with a letter, have at most 40 small letters, digits and hyphens, and not end in -added, -nodes or -external" }}
{{- end }}
{{- with .Values }}
{{- if and (lt (int .replicas) (int .controllers)) (not (.dedicatedControllers).enabled) }}
{{- fail "replicas is below controllers: raise it, or set controllers=1 for a new cluster of one or two nodes" }}
{{- end }}
{{- if and (eq .mode "serverless") (lt (int .serverless.maxBrokers) (max .replicas .serverless.minBrokers)) }}
{{- fail "serverless.maxBrokers counts all brokers: raise it to at least replicas and serverless.minBrokers" }}
{{- end }}
{{- range $path, $it := dict "tls" .tls "external.tls" (.external.tls | default dict) }}
{{- if and $it.secretName $it.issuerRef }}
{{- fail (printf "Set either %s.secretName or %s.issuerRef" $path $path) }}
{{- end }}
{{- if and $it.issuerRef (not $it.issuerRef.name) }}
{{- fail (printf "%s.issuerRef needs the name of an issuer" $path) }}
{{- end }}
{{- end }}
{{- if and (include "weir.externalTlsSecret" $) (not (and $tls .external.type)) }}
{{- fail "external.tls replaces the certificate of tls for clients outside: set tls and external.type too" }}
{{- end }}
{{- if and .external.loadBalancerClass (ne .external.type "LoadBalancer") }}
{{- fail "external.loadBalancerClass needs external.type=LoadBalancer" }}
{{- end }}
{{- if and .external.externalTrafficPolicy (not .external.type) }}
{{- fail "external.externalTrafficPolicy needs external.type" }}
{{- end }}
{{- if and (not (dig "create" true .serviceAccount)) (or (not .serviceAccount.name) .serviceAccount.annotations) }}
{{- fail "serviceAccount.create=false needs serviceAccount.name, and no serviceAccount.annotations: annotate your own account" }}
{{- end }}
{{- if and (kindIs "map" .image) (regexMatch "@|:[^/]*$" .image.repository) }}
{{- fail "image.repository must not have a tag or digest: move it to image.tag or image.digest" }}
{{- end }}
{{- range $key, $value := .dedicatedControllers }}
{{- if and (has $key (list "affinity" "nodeSelector" "tolerations")) (not $.Values.dedicatedControllers.enabled) }}
{{- fail (printf "dedicatedControllers.%s needs dedicatedControllers.enabled=true" $key) }}
{{- end }}
{{- end }}
{{- $users := concat .users.admins (.users.others | default list) (list "node") }}
{{- if or (not .users.admins) (ne (len $users) (len (uniq $users))) }}
{{- fail "users.admins needs a user, no user may be named twice, and the name node is taken: the nodes log in with it" }}
{{- end }}
{{- if and (not .bucket.url) (or .bucket.region .bucket.endpoint .bucket.secretName) }}
{{- fail "The other values of bucket need bucket.url" }}
{{- end }}
{{- if and .bucket.region (not (hasPrefix "s3://" .bucket.url)) }}
{{- fail "Remove bucket.region: it applies only to S3" }}
{{- end }}
{{- if and (eq (get (.settings | default dict) "default.replication.path" | toString) "bucket") (not .bucket.url) }}
{{- fail "The setting default.replication.path=bucket needs bucket.url" }}
{{- end }}
{{- if and .clientZones (not .zoneFromNode) }}
{{- fail "clientZones needs brokers that know their zones: set zoneFromNode=true" }}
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
{{- if and (.web).hostNames (include "weir.hasWeb" $) (not (include "weir.opensWeb" $)) }}
{{- fail "web.hostNames needs users, without which port 9080 is closed to other pods; on a network that you trust, set web.allowUnsecured=true" }}
{{- end }}
{{- if and .external.type (not .external.domain) (or $tls (eq .external.type "LoadBalancer")) }}
{{- fail "Load balancers and certificates need a name for each broker: set external.domain" }}
{{- end }}
{{- $labels := dict "commonLabels" .commonLabels "podLabels" .podLabels "storage.labels" .storage.labels }}
{{- $_ := set $labels "dedicatedControllers.storage.labels" ((.dedicatedControllers).storage).labels }}
{{- range $path, $given := $labels }}
{{- range $key, $_ := $given }}
{{- /* Earlier charts let podLabels have the last two. */}}
{{- $isLegacy := and (eq $path "podLabels") (eq (include "weir.selectors" $) "legacy") }}
{{- if regexMatch (printf "^app\\.kubernetes\\.io/(name|part-of%s)$" ($isLegacy | ternary "" "|instance|component")) $key }}
{{- fail (printf "Remove %s from %s: the chart sets that label, and finds its objects by it" $key $path) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- $own := include "weir.ownSettings" . | fromYaml }}
{{- $lists := include "weir.lists" . | fromYaml }}
{{- $places := list "log.dir" "log.dirs" "metadata.log.dir" }}
{{- $ofPod := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "http.listener" "serverless.enable" "bucket.url" }}
{{- range concat (keys (.Values.settings | default dict)) (keys (.Values.secretSettings | default dict)) }}
{{- if has . $places }}
{{- fail (printf "Remove the setting %s: records outside the volume would be lost with the pod" .) }}
{{- else if regexMatch "^restore($|\\.)" . }}
{{- fail (printf "Remove the setting %s: use the values restore and restoreOptions" .) }}
{{- else if hasKey $lists . }}
{{- if hasKey ($.Values.secretSettings | default dict) . }}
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
{{- $selectors := include "weir.selectors" . }}
{{- $presentSelectors := include "weir.presentSelectors" (dict "root" . "name" $name) }}
{{- if and (eq $selectors "recommended") (ne $name "weir") }}
{{- if and (not $presentSelectors) (include "weir.hasLegacyWeir" .) }}
{{- fail "With an earlier chart, also after a rollback, the release weir would send its clients to this release's brokers too. Set selectors=legacy, or use another namespace" }}
{{- end }}
{{- if eq (dig "spec" "selector" dict (lookup "v1" "Service" .Release.Namespace "weir") | toJson) `{"app.kubernetes.io/name":"weir"}` }}
{{- fail "The Service weir of an earlier chart would send its clients to this release's brokers too. Upgrade that release first" }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if ne $presentSelectors $selectors }}
{{- fail (printf "Kubernetes cannot change the selector of a set: set selectors=%s" $presentSelectors) }}
{{- end }}
{{- $isDedicated := eq (dig "metadata" "annotations" "weir.controllers.dedicated" "" .) "true" }}
{{- if ne $isDedicated (eq (include "weir.voters" $) "controller") }}
{{- fail (printf "The controllers cannot move to other pods: set dedicatedControllers.enabled=%t" $isDedicated) }}
{{- end }}
{{- if $isDedicated }}
{{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $name "-controller") }}
{{- include "weir.checkStorage" (dict "set" . "storage" $values.dedicatedControllers.storage "path" "dedicatedControllers.storage") }}
{{- end }}
{{- end }}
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
{{- include "weir.checkStorage" (dict "set" . "storage" $values.storage "path" "storage") }}
{{- else }}
{{- $unused := printf "data-%d-%s-0" ($values.storage.disks | default 1 | int) $name }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace $unused }}
{{- fail (printf "The claim %s may have records, and no pod would mount it: raise storage.disks" $unused) }}
{{- end }}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) }}
{{- include "weir.checkKeptControllers" . }}
{{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-added") }}
{{- if and (eq $values.mode "fixed") (gt (int .spec.replicas) 0) }}
{{- fail "Added brokers may have replicas: first lower serverless.minBrokers and serverless.maxBrokers to replicas, and wait until they are gone" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses an install over kept claims whose voters would be other pods than before. */}}
{{- define "weir.checkKeptControllers" -}}
{{- $name := include "weir.name" . }}
{{- $isDedicated := eq (include "weir.voters" .) "controller" }}
{{- $wasDedicated := false }}
{{- range $ordinal := until 5 }}
{{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-controller-%d" $name $ordinal) }}
{{- /* Other charts have claims of these names too. */}}
{{- $program := dig "metadata" "labels" "app.kubernetes.io/name" "" . }}
{{- if or $isDedicated (has $program (list "weir" (print $name "-controller"))) }}{{ $wasDedicated = true }}{{ end }}
{{- end }}
{{- end }}
{{- if ne $isDedicated $wasDedicated }}
{{- fail (printf "The claim data-%s-0 is of a cluster whose controllers cannot move to other pods: set dedicatedControllers.enabled=%t, or delete that cluster's claims" $name $wasDedicated) }}
{{- end }}
{{- end }}

{{/* Refuses changes of a set's claim templates. Takes `set`, `storage`, and `path`, the name of that value. */}}
{{- define "weir.checkStorage" -}}
{{- /* The API server rewrites a size such as 1.5Gi, so the annotation has it as it was given. */}}
{{- $size := dig "metadata" "annotations" "weir.storage.size" .storage.size .set }}
{{- if ne $size .storage.size }}
{{- fail (printf "Kubernetes cannot change the size in a set: set %s.size=%s, and grow each volume by editing its claim" .path $size) }}
{{- end }}
{{- $claims := .set.spec.volumeClaimTemplates }}
{{- if ne (len $claims) (.storage.disks | default 1 | int) }}
{{- fail (printf "Kubernetes cannot change the volumes of a set: set %s.disks=%d. To add disks, uninstall and install again: the volumes stay" .path (len $claims)) }}
{{- end }}
{{- $class := (first $claims).spec.storageClassName | default "" }}
{{- if ne $class .storage.className }}
{{- fail (printf "Kubernetes cannot change the class of a set's volumes: set %s.className=%s" .path $class) }}
{{- end }}
{{- range $key := list "labels" "annotations" }}
{{- $present := get (first $claims).metadata $key | default dict | toJson }}
{{- if ne $present (get $.storage $key | default dict | toJson) }}
{{- fail (printf "Kubernetes cannot change the %s of a set's claims: keep %s.%s at %s, and edit each claim" $key $.path $key $present) }}
{{- end }}
{{- end }}
{{- end }}
