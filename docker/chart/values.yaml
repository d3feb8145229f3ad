# docs/guides/kubernetes.md is the manual.

# The name of the cluster's objects, if not the release's. It cannot change after the install.
fullnameOverride: ""

# Build the image with docker/build, and push it to a registry of yours. It must be of the chart's release, or later.
# A whole reference works too: `image: registry.example/weir:0.5.0`.
image:
  repository: weir
  tag: latest
  # sha256:...
  digest: ""
imagePullPolicy: IfNotPresent
# Names of Secrets.
imagePullSecrets: []

# fixed: the cluster has `replicas` brokers. serverless: it adds more as the load asks, and removes them again.
mode: fixed
# The nodes that always run. Their ids begin at 1.
replicas: 3
# How many of them are controllers too, or the number of dedicated controllers: 1, 3 or 5. This cannot change after the install.
controllers: 3
# Lets an upgrade lower `replicas`. Set it once `weir cluster drain` has emptied the brokers that go.
drained: false

# Controllers in pods of their own, with ids from 1001. `enabled` and `storage` cannot change after the install.
# They have the brokers' nodeSelector, affinity and tolerations, unless you add those here.
dedicatedControllers:
  enabled: false
  # Also takes labels and annotations.
  storage: {size: 10Gi, className: ""}
  resources:
    requests: {cpu: 250m, memory: 512Mi}

serverless:
  # The fewest and the most brokers, `replicas` included.
  minBrokers: 1
  maxBrokers: 16

# Settings of every node by their keys, such as `log.retention.hours: 72`. A change restarts the brokers, one at a time.
# With `users`, the lists super.users, sasl.enabled.mechanisms and config.providers are added to those of the chart.
# A new fixed cluster balances itself, unless you set `balancer.enable: false`. An older one needs `balancer.enable: true`.
settings: {}
# Settings whose values lie in Secrets, such as `delegation.token.secret.key: {name: weir-tokens, key: secret}`.
secretSettings: {}

# The key that encrypts the stored passwords of links and deliveries, and signs console sessions. Keep a copy: no backup has it.
secretsKey:
  # A Secret with 32 random bytes in base64.
  secretName: ""
  key: secrets.key

# The volumes of each broker. An upgrade cannot change these values.
storage:
  # Each is a log directory.
  disks: 1
  # Of each volume.
  size: 20Gi
  # Empty: the default class.
  className: ""
  # Of the claims.
  labels: {}
  annotations: {}

# Of each broker. Brokers read through the page cache, which counts against a limit of memory.
resources:
  requests: {cpu: 500m, memory: 1Gi}

# Each broker takes the zone of its Kubernetes node. That needs a ClusterRole which may get nodes.
zoneFromNode: true
# Zones such as [eu-west-1a, eu-west-1b]. Clients that use port 9101 count as in the first, 9102 in the second, and so on.
# For topics with replication.path=bucket, they then stay in their zone. Add further zones only at the end.
clientZones: []
# What the scheduler does with a pod that cannot be spread evenly: ScheduleAnyway or DoNotSchedule.
spread:
  nodes: ScheduleAnyway
  zones: ScheduleAnyway

restarts:
  # The pause between a node that has caught up and the restart of the next.
  pauseSeconds: 5
  # The longest wait of a pod that is deleted while the cluster cannot spare it.
  waitSeconds: 30
  # The time that a broker then has to hand its partitions over and flush its logs.
  stopSeconds: 60

# A small pod that carries out upgrades: it replaces broken pods first, and stops no healthy pod that the cluster needs.
# It needs a Role. Without it, Kubernetes restarts the pods from the highest ordinal down, even while a lower one is down.
restarter:
  # true, false or auto. It runs the brokers' image, and an older one lacks its command. So with auto, a release that has no
  # restarter gets it with the next change of `image`.
  enabled: auto
  resources:
    requests: {cpu: 10m, memory: 32Mi}

# TLS on all listeners. Set one of the two.
tls:
  # A Secret with tls.crt, tls.key and ca.crt.
  secretName: ""
  # An issuer of cert-manager that writes ca.crt, such as {name: company-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # The DNS domain of Kubernetes. A certificate from the issuer also covers the names that end in it, and `web` answers to them.
  clusterDomain: cluster.local

# Logins by SCRAM-SHA-512, and ACLs.
users:
  # A Secret whose keys are names of users, and whose values are their passwords. Nodes log in as `node`.
  secretName: ""
  # The users that a new cluster gets. Administrators may do everything; the others need ACLs.
  admins: [admin]
  others: []

# The console, the schema registry and records over HTTP, at port 9080 of the bootstrap Service, with `tls` and `users`.
# Without `users`, only `kubectl port-forward` reaches them. Behind an Ingress, add `web.public.url` to `settings`.
web:
  enabled: true
  # Opens the port to every pod without `users`. The console is then off, unless `settings` has `console.mode`.
  allowUnsecured: false
  # Further names by which clients reach it, such as that of an Ingress. A certificate from the issuer covers them.
  hostNames: []

# A bucket turns on backups, which copy the records of every topic that does not set backup.enable=false.
bucket:
  # s3://name/prefix, gs://name/prefix or abfss://container@account.dfs.core.windows.net/prefix
  url: ""
  # Only for S3.
  region: ""
  # For a store other than the cloud's own.
  endpoint: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; for Azure with AZURE_STORAGE_KEY, for Google with key.json.
  # Without one, the service account needs a role. On GKE, also add the setting bucket.credentials: instance-role.
  secretName: ""

# The nodes of a new release, on empty volumes, restore the cluster from its bucket.
restore: false
restoreOptions:
  # A time such as "2026-03-02T10:15:00Z": the newest backup until then is restored. Empty: the newest of all.
  at: ""
  # A drill, which writes nothing to the bucket.
  readOnly: false
  # Takes the bucket from a cluster that still makes backups. Its later records are not restored.
  takeOver: false

# The account of the nodes. The chart binds its roles to it.
serviceAccount:
  # false: an account of yours, which `name` names.
  create: true
  # Empty: the cluster's name.
  name: ""
  # Such as eks.amazonaws.com/role-arn.
  annotations: {}

# Clients outside Kubernetes. Every broker gets a Service of its own.
external:
  # LoadBalancer or NodePort; empty for none.
  type: ""
  # Clients begin at NAME.DOMAIN, and find each broker at POD.DOMAIN. NodePort without a domain uses the nodes' addresses.
  domain: ""
  # NodePort: the bootstrap port. The nodes take the next ones, and added brokers those from 100 above it.
  firstPort: 31000
  # Of each of these Services.
  annotations: {}
  # LoadBalancer: the ranges of addresses that may connect; empty for all.
  sourceRanges: []
  # LoadBalancer: the implementation, such as service.k8s.aws/nlb.
  loadBalancerClass: ""
  # Cluster or Local. Local keeps the clients' addresses; only a node that runs the broker then answers for it.
  externalTrafficPolicy: ""
  # A certificate for *.DOMAIN, which these clients get instead of that of `tls`. Set one of the two. It needs no ca.crt.
  tls:
    secretName: ""
    issuerRef: {}
  # Allows such clients without `tls` or without `users`.
  allowUnsecured: false

# A ConfigMap with files for `weir apply`. The first broker applies them at each of its starts, unless `restore` is set.
apply:
  configMapName: ""

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

# The labels by which the sets and Services select their pods. This cannot change after the install.
# recommended: app.kubernetes.io/name=weir, with instance and component. legacy: app.kubernetes.io/name is the set's name.
# auto: those that the release has, or recommended for a new one, unless the namespace has a legacy release named weir.
# `helm template` (Argo CD) sees no cluster and takes legacy, so set recommended there for a new release, and for one that
# `helm install` made with this chart.
selectors: auto
# Of all objects and pods, but not of claims.
commonLabels: {}
# Of all objects, but not of pods or claims.
commonAnnotations: {}

# These go into the pod of every node as they are.
podAnnotations: {}
podLabels: {}
podSecurityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
priorityClassName: ""
nodeSelector: {}
affinity: {}
tolerations: []
initContainers: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
