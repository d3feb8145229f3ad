# Serverless mode in Kubernetes 1.27 or later. Name your image in all three places, then: kubectl apply -f docker/kubernetes.yaml
#
# This is the output of docker/chart with mode=serverless and zoneFromNode=false, and fits any namespace. Clients use
# weir.NAMESPACE.svc:9092. See docs/guides/kubernetes.md. After a change of the chart: python3 tests/kubernetes/chart.py --write
---
# One budget for all nodes: any two brokers may share a partition.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "weir"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/part-of: "weir"
    matchExpressions:
      - {key: app.kubernetes.io/name, operator: In, values: ["weir", weir-added, weir-controller]}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "weir"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "weir-restarter"
  labels:
    app.kubernetes.io/component: restarter
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
---
# The active controller scales the set of added brokers, restarts their pods, and deletes the claims of those that it has emptied.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "weir-scaler"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: ["weir", weir-added], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [weir-added], verbs: [update]}
  - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list, update, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "weir-restarter"
  labels:
    app.kubernetes.io/component: restarter
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: ["weir","weir-added"], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "weir-scaler"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: weir-scaler}
subjects: [{kind: ServiceAccount, name: "weir"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "weir-restarter"
  labels:
    app.kubernetes.io/component: restarter
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: weir-restarter}
subjects: [{kind: ServiceAccount, name: weir-restarter}]
---
# The bootstrap address.
apiVersion: v1
kind: Service
metadata:
  name: "weir"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
spec:
  selector:
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
  ports:
    - {name: kafka, port: 9092}
---
# A name for each pod, also before it is ready: nodes need each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: "weir-nodes"
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/part-of: "weir"
  ports: [{name: kafka, port: 9092}, {name: metrics, port: 9644}]
---
# Replaces outdated pods: broken ones first, then one at a time while no other is down. It is ready once that is done.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: "weir-restarter"
  labels:
    app.kubernetes.io/component: restarter
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
spec:
  replicas: 1
  # An image that cannot be pulled then leaves no restarter, and stops no broker.
  strategy: {type: Recreate}
  # A broker may take long to catch up.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels:
      app.kubernetes.io/instance: weir
      app.kubernetes.io/name: weir-restarter
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: weir
        app.kubernetes.io/name: weir-restarter
      # Each change of the sets makes a new restarter, for whose readiness Helm and Argo CD wait.
      annotations: {weir.sets.checksum: "242b4e3f40534252"}
    spec:
      serviceAccountName: weir-restarter
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restarter
          image: "weir:latest"
          imagePullPolicy: IfNotPresent
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
          command:
            - sh
            - -c
            - |
              if ! weir restart-pods --help >/dev/null; then
                echo "weir: this image is too old for the restarter, so no pod is upgraded: use a newer image, or set restarter.enabled=false" >&2
                exit 1
              fi
              exec weir restart-pods "$@"
            - restarter
          args: ["weir","weir-added"]
          terminationMessagePolicy: FallbackToLogsOnError
          ports: [{name: health, containerPort: 9644}]
          readinessProbe: {httpGet: {path: /health/caught-up, port: health}, periodSeconds: 2, timeoutSeconds: 2}
---
# The brokers that always run.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "weir"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
  annotations:
    weir.controllers: "3"
    weir.owner: weir/weir
    weir.protocol: PLAINTEXT
    weir.storage.size: 20Gi
spec:
  replicas: 3
  minReadySeconds: 5
  updateStrategy:
    rollingUpdate: null
    type: OnDelete
  serviceName: weir-nodes
  podManagementPolicy: Parallel
  # With Delete, a lower scale or an uninstall would take records.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "weir"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: broker
        app.kubernetes.io/instance: weir
        app.kubernetes.io/name: weir
        app.kubernetes.io/part-of: weir
    spec:
      serviceAccountName: "weir"
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 90
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: weir
              app.kubernetes.io/part-of: weir
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: weir
              app.kubernetes.io/part-of: weir
      containers:
        - name: weir
          image: "weir:latest"
          imagePullPolicy: IfNotPresent
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          command: [sh, -c]
          args:
            - |
              ordinal=${POD_NAME##*-}
              roles=broker listeners=PLAINTEXT://:9092 advertised=PLAINTEXT://$POD_HOST:9092
              if [ "$ordinal" -lt 3 ]; then roles=broker,controller listeners=$listeners,CONTROLLER://:9093; fi
              exec weir serve -o node.id=$((1 + ordinal)) -o process.roles=$roles \
                -o "listeners=$listeners" -o "advertised.listeners=$advertised"
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_HOST, value: "$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc"}
            - {name: TMPDIR, value: "/var/lib/weir"}
            - {name: WEIR_CONTROLLER_LISTENER_NAMES, value: "CONTROLLER"}
            - {name: WEIR_CONTROLLER_QUORUM_VOTERS, value: "1@weir-0.weir-nodes:9093,2@weir-1.weir-nodes:9093,3@weir-2.weir-nodes:9093"}
            - {name: WEIR_INTER_BROKER_LISTENER_NAME, value: "PLAINTEXT"}
            - {name: WEIR_LISTENER_SECURITY_PROTOCOL_MAP, value: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"}
            - {name: WEIR_SERVERLESS_BROKER_ID_BASE, value: "5000"}
            - {name: WEIR_SERVERLESS_BROKERS_MAX, value: "16"}
            - {name: WEIR_SERVERLESS_BROKERS_MIN, value: "1"}
            - {name: WEIR_SERVERLESS_ENABLE, value: "true"}
            - {name: WEIR_SERVERLESS_KUBERNETES_STATEFULSET, value: "weir-added"}
            - {name: WEIR_SERVERLESS_PROVISIONER, value: "kubernetes"}
            - {name: WEIR_WEB_HOST_NAMES, value: "weir,weir.$(POD_NAMESPACE),weir.$(POD_NAMESPACE).svc,weir.$(POD_NAMESPACE).svc.cluster.local,$(POD_NAME).weir-nodes,$(POD_NAME).weir-nodes.$(POD_NAMESPACE),$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc,$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc.cluster.local"}
            - {name: WEIR_WEB_LISTENER, value: "127.0.0.1:9080"}
            - {name: WEIR_WEB_SECURITY_LISTENER_NAME, value: "PLAINTEXT"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: metrics, containerPort: 9644}
          startupProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 1, failureThreshold: 1800}
          livenessProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /health/caught-up, port: metrics}, periodSeconds: 2, timeoutSeconds: 2}
          lifecycle:
            preStop: {httpGet: {path: "/health/stoppable?wait=30", port: metrics}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/weir}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
---
# The brokers that the cluster adds. It restarts them itself, one at a time and after the first nodes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "weir-added"
  labels:
    app.kubernetes.io/instance: weir
    app.kubernetes.io/name: weir
    app.kubernetes.io/part-of: weir
    app.kubernetes.io/version: 0.5.0
  annotations:
    weir.restart.after: weir
spec:
  # Do not name `replicas` here: applying a lower number stops added brokers until the cluster has put the scale back. Without
  # it the set begins with one pod, which the cluster removes.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  serviceName: weir-nodes
  podManagementPolicy: Parallel
  # With Delete, a lower scale or an uninstall would take records.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: "weir-added"
  template:
    metadata:
      labels:
        app.kubernetes.io/component: added-broker
        app.kubernetes.io/instance: weir
        app.kubernetes.io/name: weir-added
        app.kubernetes.io/part-of: weir
    spec:
      serviceAccountName: "weir"
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/part-of: "weir"
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/part-of: "weir"
      containers:
        - name: weir
          image: "weir:latest"
          imagePullPolicy: IfNotPresent
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          command: [sh, -c]
          args:
            - |
              ordinal=${POD_NAME##*-}
              roles=broker listeners=PLAINTEXT://:9092 advertised=PLAINTEXT://$POD_HOST:9092
              exec weir serve -o node.id=$((WEIR_SERVERLESS_BROKER_ID_BASE + ordinal)) -o process.roles=$roles \
                -o "listeners=$listeners" -o "advertised.listeners=$advertised"
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_HOST, value: "$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc"}
            - {name: TMPDIR, value: "/var/lib/weir"}
            - {name: WEIR_CONTROLLER_LISTENER_NAMES, value: "CONTROLLER"}
            - {name: WEIR_CONTROLLER_QUORUM_VOTERS, value: "1@weir-0.weir-nodes:9093,2@weir-1.weir-nodes:9093,3@weir-2.weir-nodes:9093"}
            - {name: WEIR_INTER_BROKER_LISTENER_NAME, value: "PLAINTEXT"}
            - {name: WEIR_LISTENER_SECURITY_PROTOCOL_MAP, value: "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"}
            - {name: WEIR_SERVERLESS_BROKER_ID_BASE, value: "5000"}
            - {name: WEIR_SERVERLESS_BROKERS_MAX, value: "16"}
            - {name: WEIR_SERVERLESS_BROKERS_MIN, value: "1"}
            - {name: WEIR_SERVERLESS_ENABLE, value: "true"}
            - {name: WEIR_SERVERLESS_KUBERNETES_STATEFULSET, value: "weir-added"}
            - {name: WEIR_SERVERLESS_PROVISIONER, value: "kubernetes"}
            - {name: WEIR_WEB_HOST_NAMES, value: "weir,weir.$(POD_NAMESPACE),weir.$(POD_NAMESPACE).svc,weir.$(POD_NAMESPACE).svc.cluster.local,$(POD_NAME).weir-nodes,$(POD_NAME).weir-nodes.$(POD_NAMESPACE),$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc,$(POD_NAME).weir-nodes.$(POD_NAMESPACE).svc.cluster.local"}
            - {name: WEIR_WEB_LISTENER, value: "127.0.0.1:9080"}
            - {name: WEIR_WEB_SECURITY_LISTENER_NAME, value: "PLAINTEXT"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: metrics, containerPort: 9644}
          startupProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 1, failureThreshold: 1800}
          livenessProbe: {httpGet: {path: /health/live, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /health/caught-up, port: metrics}, periodSeconds: 2, timeoutSeconds: 2}
          lifecycle:
            preStop: {httpGet: {path: "/health/stoppable?wait=30", port: metrics}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/weir}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
